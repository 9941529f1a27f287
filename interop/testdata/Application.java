import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** An application that never replaces its client. applications_test.go describes its arguments and its output. */
public class Application {
    public static void main(String[] args) throws Exception {
        String role = args[1], name = args[2];
        List<String> topics = List.of(args).subList(3, args.length);
        Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", args[0]));
        switch (role) {
            case "idempotent" -> writeIdempotently(settings, topics.get(0));
            case "transactional" -> writeInTransactions(settings, name, topics.get(0));
            default -> read(settings, role, name, topics);
        }
    }

    static void writeIdempotently(Map<String, Object> settings, String topic) throws Exception {
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        for (int n = 1; ; n++, Thread.sleep(50)) {
            producer.send(new ProducerRecord<>(topic, "" + n)).get();
            System.out.println("wrote " + topic + " " + n);
        }
    }

    static void writeInTransactions(Map<String, Object> settings, String id, String topic) throws Exception {
        settings.put("transactional.id", id);
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        producer.initTransactions();
        for (int n = 1; ; n++, Thread.sleep(50)) {
            producer.beginTransaction();
            try {
                producer.send(new ProducerRecord<>(topic, "" + n));
                producer.commitTransaction();
                System.out.println("wrote " + topic + " " + n);
            } catch (KafkaException e) {
                producer.abortTransaction(); // throws after a fatal error
            }
        }
    }

    static void read(Map<String, Object> settings, String role, String group, List<String> topics) throws Exception {
        settings.put("group.id", group);
        settings.putAll(switch (role) {
            case "eager" -> Map.of();
            case "cooperative" -> Map.of("partition.assignment.strategy", CooperativeStickyAssignor.class.getName());
            case "consumer" -> Map.of("group.protocol", "consumer");
            case "committed" -> Map.of("auto.offset.reset", "earliest", "isolation.level", "read_committed");
            default -> throw new IllegalArgumentException(role);
        });
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(topics);
        while (true) {
            try {
                for (var r : consumer.poll(Duration.ofSeconds(1))) {
                    String[] words = r.value().split(" ");
                    System.out.println("read " + r.topic() + " " + words[0]);
                    if (words.length > 1) {
                        Thread.sleep(10);
                    }
                }
            } catch (RuntimeException e) {
                System.out.println("error " + e);
                Thread.sleep(1000);
            }
        }
    }
}
