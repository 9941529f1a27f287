import java.io.FileInputStream;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import sun.security.util.HostnameChecker;

/** HostNames HOST FILE... prints for each certificate of a private CA whether Java's TLS accepts it for the host. */
public class HostNames {
    public static void main(String[] args) throws Exception {
        for (int i = 1; i < args.length; i++) {
            var certificate = (X509Certificate) CertificateFactory.getInstance("X.509").generateCertificate(new FileInputStream(args[i]));
            try {
                HostnameChecker.getInstance(HostnameChecker.TYPE_TLS).match(args[0], certificate, false);
                System.out.println(true);
            } catch (CertificateException e) {
                System.out.println(false);
            }
        }
    }
}
