import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Base64;
import java.util.HashMap;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Writes records with Kafka's client. Its argument is a file of properties; writers_test.go describes the rest. */
public class Writer {
    public static void main(String[] args) throws Exception {
        Properties settings = new Properties();
        try (var file = Files.newBufferedReader(Path.of(args[0]))) {
            settings.load(file);
        }
        settings.put("delivery.timeout.ms", "600000");
        Map<String, KafkaProducer<byte[], byte[]>> producers = new HashMap<>();
        new BufferedReader(new InputStreamReader(System.in, UTF_8)).lines().forEach(line -> {
            String[] f = line.split(" ");
            var producer = producers.computeIfAbsent(f[0], codec -> {
                settings.put("compression.type", codec);
                return new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
            });
            byte[] value = f.length > 6 ? Base64.getDecoder().decode(f[6]) : null;
            var record = new ProducerRecord<>(f[1], Integer.valueOf(f[2]), f[3].getBytes(UTF_8), value);
            record.headers().add("id", f[4].getBytes(UTF_8)).add("content-type", f[5].getBytes(UTF_8));
            producer.send(record, (written, error) -> System.out.println(error == null ? "ok" : f[4] + ": " + error));
        });
    }
}
