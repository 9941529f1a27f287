import com.fasterxml.jackson.databind.JsonNode;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.CachedSchemaRegistryClient;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.rest.RestService;

/** A line of the input. clients_test.go describes the fields. */
record Request(String action, String registry, String authority, String user, String password, String topic,
        String subject, String type, String message, String file, String generated, String schema,
        List<Reference> references, boolean normalize, boolean lookUp, boolean useLatest, boolean withFlink,
        JsonNode record, byte[] data) {
    record Reference(String name, String schema) {}

    /** Returns the settings of Confluent's client. */
    Map<String, String> settings() {
        if (user == null) {
            return Map.of();
        }
        return Map.of("basic.auth.credentials.source", "USER_INFO", "basic.auth.user.info", user + ":" + password,
            "schema.registry.ssl.truststore.type", "PEM", "schema.registry.ssl.truststore.location", authority);
    }

    /** Returns the layer of Confluent's client that takes and returns schemas as texts. */
    RestService rest() {
        RestService rest = new RestService(registry);
        new CachedSchemaRegistryClient(rest, 1, settings()); // gives it the login and the trust store
        return rest;
    }

    /** Returns the folder with the generated sources of the request's format. */
    Path sources() {
        return Path.of(generated, type.equals("AVRO") ? "avro" : "java");
    }
}
