import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Writes to a topic and reads it in a group, with the client's defaults. defaults_test.go describes the rest. */
public class Shop {
    public static void main(String[] args) throws Exception {
        String brokers = args[0], topic = args[1];
        var producer = new KafkaProducer<>(Map.<String, Object>of("bootstrap.servers", brokers),
            new StringSerializer(), new StringSerializer());
        var consumer = new KafkaConsumer<>(Map.<String, Object>of("bootstrap.servers", brokers, "group.id", topic),
            new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic));
        for (int n = 0; ; n++) {
            String value = args[2] + n;
            var at = producer.send(new ProducerRecord<>(topic, value)).get();
            System.out.println("wrote " + at.partition() + " " + at.offset() + " " + value);
            var next = consumer.poll(Duration.ofMillis(10)).nextOffsets();
            if (!next.isEmpty()) {
                consumer.commitSync(next);
                next.forEach((p, o) -> System.out.println("committed " + p.partition() + " " + o.offset()));
            }
        }
    }
}
