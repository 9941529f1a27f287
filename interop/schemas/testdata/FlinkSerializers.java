import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.rest.exceptions.RestClientException;
import org.apache.flink.avro.shaded.org.apache.avro.Schema;
import org.apache.flink.avro.shaded.org.apache.avro.generic.GenericDatumReader;
import org.apache.flink.avro.shaded.org.apache.avro.generic.GenericRecord;
import org.apache.flink.avro.shaded.org.apache.avro.io.DecoderFactory;
import org.apache.flink.formats.avro.registry.confluent.ConfluentRegistryAvroDeserializationSchema;
import org.apache.flink.formats.avro.registry.confluent.ConfluentRegistryAvroSerializationSchema;
import org.apache.flink.shaded.jackson2.com.fasterxml.jackson.databind.JsonNode;
import org.apache.flink.shaded.jackson2.com.fasterxml.jackson.databind.ObjectMapper;
import org.apache.flink.shaded.jackson2.com.fasterxml.jackson.databind.node.ObjectNode;

/**
 * Writes and reads Avro with the serializers of Apache Flink, which contain Confluent's client for Java.
 * serializers_test.go describes the requests.
 */
public final class FlinkSerializers {
    private static final ObjectMapper JSON = new ObjectMapper();

    private FlinkSerializers() {}

    public static void main(String[] args) throws IOException {
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            System.out.write(JSON.writeValueAsBytes(answer(JSON.readTree(line))));
            System.out.flush();
        }
    }

    private static ObjectNode answer(JsonNode request) throws IOException {
        Schema.Parser parser = new Schema.Parser();
        parser.parse(request.get("reference").asText());
        Schema schema = parser.parse(request.get("schema").asText());
        String registry = request.get("registry").asText();
        ObjectNode answer = JSON.createObjectNode();
        if (request.has("data")) {
            GenericRecord record = ConfluentRegistryAvroDeserializationSchema.forGeneric(schema, registry)
                .deserialize(request.get("data").binaryValue());
            return answer.set("record", JSON.readTree(record.toString()));
        }
        GenericRecord record = new GenericDatumReader<GenericRecord>(schema)
            .read(null, DecoderFactory.get().jsonDecoder(schema, request.get("record").toString()));
        String subject = request.get("topic").asText() + "-value";
        try {
            return answer.put("data",
                ConfluentRegistryAvroSerializationSchema.forGeneric(subject, schema, registry).serialize(record));
        } catch (RuntimeException e) {
            for (Throwable cause = e; cause != null; cause = cause.getCause()) {
                if (cause instanceof RestClientException refusal) {
                    return answer.put("status", refusal.getStatus()).put("error", refusal.getMessage());
                }
            }
            throw e;
        }
    }
}
