import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.Future;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Writes records with the encoders of Kafka's client. encoders_test.go describes its arguments and its input. */
public class Encoders {
    public static void main(String[] args) throws Exception {
        List<String> lines = new String(System.in.readAllBytes(), UTF_8).lines().toList();
        for (String topic : List.of(args).subList(1, args.length)) {
            write(args[0], topic, lines);
        }
    }

    static void write(String broker, String topic, List<String> lines) throws Exception {
        String[] options = topic.split("-");
        Properties p = new Properties();
        p.put("bootstrap.servers", broker);
        p.put("compression.type", options[0]);
        if (!options[1].equals("0")) {
            p.put("compression." + options[0] + ".level", options[1]);
        }
        p.put("batch.size", options[2]);
        p.put("linger.ms", "10000");
        p.put("retries", "0");
        List<Future<?>> results = new ArrayList<>();
        try (var producer = new KafkaProducer<>(p, new ByteArraySerializer(), new ByteArraySerializer())) {
            for (String line : lines) {
                String[] fields = line.split(" ");
                byte[] key = fields[1].getBytes(UTF_8);
                byte[] value = fields.length > 2 ? Base64.getDecoder().decode(fields[2]) : null;
                var record = new ProducerRecord<>(topic, 0, Long.valueOf(fields[0]), key, value);
                record.headers().add("key", key);
                results.add(producer.send(record));
            }
        }
        for (Future<?> result : results) {
            result.get();
        }
    }
}
