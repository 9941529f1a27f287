import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Writes and reads a topic without a pause. Its arguments are the topic and a file of properties; see applications_test.go. */
public class Application {
    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> System.out.println("fatal " + error));
        Properties settings = new Properties();
        try (var file = Files.newBufferedReader(Path.of(args[1]))) {
            settings.load(file);
        }
        for (String protocol : List.of("classic", "consumer")) {
            Properties own = new Properties();
            own.putAll(settings);
            own.put("group.id", "shop.java-" + protocol);
            own.put("group.protocol", protocol);
            new Thread(() -> read(args[0], own)).start();
        }
        settings.put("compression.type", "lz4");
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            for (int n = 0; ; n++) {
                String value = "java/" + n;
                producer.send(new ProducerRecord<>(args[0], "java-" + n % 47, value),
                    (written, error) -> System.out.println(error == null ? "acked " + value : "refused java " + error));
                Thread.sleep(10);
            }
        }
    }

    static void read(String topic, Properties settings) {
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (true) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    System.out.println("read " + settings.get("group.id") + " " + record.value());
                }
            }
        }
    }
}
