import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.util.RawValue;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.stream.Stream;
import javax.tools.ToolProvider;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.rest.exceptions.RestClientException;

/** Writes and reads records in Java. clients_test.go describes the requests. */
public final class Serializers {
    private static final ObjectMapper JSON =
        new ObjectMapper().disable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES);
    private static final Map<Path, ClassLoader> LOADERS = new HashMap<>();

    private Serializers() {}

    public static void main(String[] args) throws IOException {
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            Request request = JSON.readValue(line, Request.class);
            Map<String, ?> response;
            try {
                response = answer(request);
            } catch (Exception e) {
                response = failure(e);
            }
            System.out.write(JSON.writeValueAsBytes(response));
            System.out.flush();
        }
    }

    private static Map<String, ?> answer(Request r) throws Exception {
        boolean avro = "AVRO".equals(r.type());
        return switch (r.action()) {
            case "generate" -> {
                AvroClasses.generate(r);
                yield Map.of();
            }
            case "parse" -> Map.of("text", ProtobufClasses.parse(r.schema()).toSchema());
            case "write" -> Map.of("data",
                r.withFlink() ? FlinkSerializers.write(r) : avro ? AvroClasses.write(r) : ProtobufClasses.write(r));
            case "read" -> r.withFlink() ? FlinkSerializers.read(r) : avro ? AvroClasses.read(r) : ProtobufClasses.read(r);
            default -> throw new IllegalArgumentException(r.action());
        };
    }

    private static Map<String, ?> failure(Exception e) {
        Throwable cause = e;
        while (cause.getCause() != null) {
            cause = cause.getCause();
        }
        if (cause instanceof RestClientException refusal) {
            return Map.of("code", refusal.getErrorCode(), "error", refusal.getMessage());
        }
        return Map.of("error", cause + " at " + cause.getStackTrace()[0]);
    }

    /** Returns the response for a record that has been read. */
    static Map<String, ?> found(String message, String json) {
        return Map.of("message", message, "record", new RawValue(json));
    }

    /** Returns a loader of the request's generated classes, and compiles them at the first call. */
    static ClassLoader classes(Request r) throws IOException {
        Path folder = r.sources();
        if (!LOADERS.containsKey(folder)) {
            try (Stream<Path> files = Files.walk(folder)) {
                Stream<String> sources = files.map(Path::toString).filter(name -> name.endsWith(".java"));
                String[] arguments = Stream.concat(Stream.of("-proc:none", "-nowarn"), sources).toArray(String[]::new);
                if (ToolProvider.getSystemJavaCompiler().run(null, System.err, System.err, arguments) != 0) {
                    throw new IOException("javac has refused the generated code in " + folder);
                }
            }
            LOADERS.put(folder, new URLClassLoader(new URL[] {folder.toUri().toURL()}));
        }
        return LOADERS.get(folder);
    }
}
