import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;

/**
 * Asks Apache Avro. Each line of the input has a "reader" and may have a "writer". Each line of the output has the
 * reader's "text" and whether it is "compatible" with the writer, or the "error" that Avro has thrown.
 */
public final class AvroJudge {
    private AvroJudge() {}

    public static void main(String[] args) throws IOException {
        ObjectMapper json = new ObjectMapper();
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            JsonNode question = json.readTree(line);
            ObjectNode answer = json.createObjectNode();
            try {
                Schema reader = new Schema.Parser().parse(question.get("reader").asText());
                answer.put("text", reader.toString());
                if (question.has("writer")) {
                    Schema writer = new Schema.Parser().parse(question.get("writer").asText());
                    answer.put("compatible", SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getType()
                        == SchemaCompatibility.SchemaCompatibilityType.COMPATIBLE);
                }
            } catch (RuntimeException | AssertionError | StackOverflowError e) {
                answer.put("error", e.toString());
            }
            System.out.write(json.writeValueAsBytes(answer));
        }
        System.out.flush();
    }
}
