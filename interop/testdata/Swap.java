import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Writes numbers to two topics and reads them, until it is killed. It never replaces a client. Arguments: the broker, the
 * topic of the idempotent producer, and that of the transactional one.
 */
public class Swap {
    interface Work {
        void run() throws Exception;
    }

    static void start(Work work) {
        new Thread(() -> {
            try {
                work.run();
            } catch (Exception e) {
                System.out.println("fatal " + e + ", caused by " + e.getCause());
            }
        }).start();
    }

    static KafkaProducer<String, String> producer(String broker, Map<String, Object> more) {
        Map<String, Object> settings = new HashMap<>(more);
        settings.put("bootstrap.servers", broker);
        return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    }

    public static void main(String[] args) {
        start(() -> {
            var producer = producer(args[0], Map.of("enable.idempotence", true));
            for (int n = 1; ; n++, Thread.sleep(50)) {
                producer.send(new ProducerRecord<>(args[1], "" + n)).get();
                System.out.println("wrote " + args[1] + " " + n);
            }
        });
        start(() -> {
            var producer = producer(args[0], Map.of("transactional.id", args[2]));
            producer.initTransactions();
            for (int n = 1; ; n++, Thread.sleep(50)) {
                producer.beginTransaction();
                try {
                    producer.send(new ProducerRecord<>(args[2], "" + n));
                    producer.commitTransaction();
                    System.out.println("wrote " + args[2] + " " + n);
                } catch (KafkaException e) {
                    producer.abortTransaction(); // throws after a fatal error
                }
            }
        });
        start(() -> {
            var consumer = new KafkaConsumer<>(Map.<String, Object>of("bootstrap.servers", args[0], "group.id", args[1], "auto.offset.reset", "earliest",
                "isolation.level", "read_committed"), new StringDeserializer(), new StringDeserializer());
            consumer.subscribe(List.of(args[1], args[2]));
            while (true) {
                consumer.poll(Duration.ofSeconds(1)).forEach(r -> System.out.println("read " + r.topic() + " " + r.value()));
            }
        });
    }
}
