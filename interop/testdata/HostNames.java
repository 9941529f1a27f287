import java.io.FileInputStream;
import java.lang.reflect.InvocationTargetException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;

/** HostNames HOST FILE... prints for each certificate of a private CA whether Java's TLS accepts it for the host. */
public class HostNames {
    public static void main(String[] args) throws Exception {
        var type = Class.forName("sun.security.util.HostnameChecker");
        var checker = type.getMethod("getInstance", byte.class).invoke(null, type.getField("TYPE_TLS").get(null));
        var match = type.getMethod("match", String.class, X509Certificate.class, boolean.class);
        for (int i = 1; i < args.length; i++) {
            try (var file = new FileInputStream(args[i])) {
                match.invoke(checker, args[0], CertificateFactory.getInstance("X.509").generateCertificate(file), false);
                System.out.println(true);
            } catch (InvocationTargetException e) {
                System.out.println(false);
            }
        }
    }
}
