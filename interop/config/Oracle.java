import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.InputStreamReader;
import java.nio.file.Path;
import java.security.KeyStore;
import java.security.URIParameter;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;
import javax.net.ssl.SSLEngine;
import javax.security.auth.login.AppConfigurationEntry;
import javax.security.auth.login.Configuration;
import org.apache.kafka.common.config.AbstractConfig;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.config.types.Password;
import org.apache.kafka.common.security.JaasContext;
import org.apache.kafka.common.security.ssl.DefaultSslEngineFactory;
import org.apache.kafka.common.security.ssl.SslPrincipalMapper;

/**
 * Answers questions with Kafka's classes. A line of the input has a kind and arguments in Base64. A line of the output
 * has "ok" or "refused", and texts in Base64.
 */
public class Oracle {
    static Properties properties(byte[] text) throws Exception {
        Properties p = new Properties();
        p.load(new ByteArrayInputStream(text));
        return p;
    }

    static List<String> pairs(Map<?, ?> map) {
        List<String> out = new ArrayList<>();
        new TreeMap<Object, Object>(map).forEach((k, v) -> Collections.addAll(out, (String) k, (String) v));
        return out;
    }

    static List<String> modules(List<AppConfigurationEntry> entries) {
        List<String> out = new ArrayList<>();
        for (AppConfigurationEntry e : entries) {
            out.add(e.getLoginModuleName().toString()); // a module or an option without a name cannot be used
            out.addAll(pairs(e.getOptions()));
        }
        return out;
    }

    static String subject(Certificate c) {
        return ((X509Certificate) c).getSubjectX500Principal().getName();
    }

    /** Returns the chains of the keys, the trusted certificates and the protocols of a client. */
    static List<String> tls(Properties p) throws Exception {
        try (DefaultSslEngineFactory f = new DefaultSslEngineFactory()) {
            f.configure(new AbstractConfig(new ConfigDef().withClientSslSupport(), p, false).values());
            SSLEngine engine = f.createClientSslEngine("localhost", 1, "https");
            TreeSet<String> out = new TreeSet<>();
            KeyStore keys = f.keystore();
            KeyStore trusted = f.truststore();
            for (String alias : keys == null ? List.<String>of() : Collections.list(keys.aliases())) {
                if (keys.getCertificateChain(alias) != null) {
                    out.add("key " + Arrays.stream(keys.getCertificateChain(alias)).map(Oracle::subject).collect(Collectors.joining(" < ")));
                }
            }
            for (String alias : trusted == null ? List.<String>of() : Collections.list(trusted.aliases())) {
                if (trusted.getCertificate(alias) != null) {
                    out.add("trust " + subject(trusted.getCertificate(alias)));
                }
            }
            for (String protocol : engine.getEnabledProtocols()) {
                out.add("protocol " + protocol);
            }
            for (String suite : p.containsKey("ssl.cipher.suites") ? engine.getEnabledCipherSuites() : new String[0]) {
                out.add("suite " + suite);
            }
            return new ArrayList<>(out);
        }
    }

    static List<String> answer(String kind, byte[] first, String second) throws Exception {
        String text = new String(first, UTF_8);
        switch (kind) {
            case "properties":
                return pairs(properties(first));
            case "entry":
                return modules(JaasContext.loadClientContext(Map.of("sasl.jaas.config", new Password(text))).configurationEntries());
            case "file":
                AppConfigurationEntry[] section =
                        Configuration.getInstance("JavaLoginConfig", new URIParameter(Path.of(text).toUri())).getAppConfigurationEntry(second);
                return section == null ? List.of() : modules(Arrays.asList(section));
            case "rules":
                return List.of(SslPrincipalMapper.fromRules(text).getName(second));
            case "subject":
                return List.of(subject(CertificateFactory.getInstance("X.509").generateCertificate(new ByteArrayInputStream(first))));
            case "tls":
                return tls(properties(first));
            case "providers":
                Map<Object, Object> given = new HashMap<>(properties(first));
                return List.of(((String) new AbstractConfig(new ConfigDef(), given, false).originals().get(second)).trim());
            default:
                throw new AssertionError(kind);
        }
    }

    public static void main(String[] args) throws Exception {
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, UTF_8));
        for (String line; (line = in.readLine()) != null; ) {
            String[] f = line.split("\t", -1);
            String outcome = "ok";
            List<String> texts;
            try {
                texts = answer(f[0], Base64.getDecoder().decode(f[1]), new String(Base64.getDecoder().decode(f[2]), UTF_8));
            } catch (Exception e) {
                outcome = "refused";
                texts = List.of(e + " " + e.getCause());
            }
            for (String text : texts) {
                outcome += "\t" + Base64.getEncoder().encodeToString(text.getBytes(UTF_8));
            }
            System.out.println(outcome);
        }
    }
}
