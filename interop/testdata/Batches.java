import java.time.Duration;
import java.util.Map;
import java.util.Scanner;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

// The producer of clients_order_test.go and clients_metrics_test.go.
public class Batches {
    public static void main(String[] args) throws InterruptedException {
        Map<String, Object> settings = Map.of("bootstrap.servers", args[0], "batch.size", 0, "linger.ms", 0,
            "metadata.max.age.ms", 200, "delivery.timeout.ms", args[2], "request.timeout.ms", args[2]);
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        for (var in = new Scanner(System.in); in.hasNextLine(); ) {
            String value = in.nextLine();
            if (value.startsWith("await-leader ")) {
                while (!value.endsWith(" " + producer.partitionsFor(args[1]).get(0).leader().id())) {
                    Thread.sleep(10);
                }
                continue;
            }
            if (value.equals("instance-id")) {
                System.out.println("instance " + producer.clientInstanceId(Duration.ofSeconds(30)));
                continue;
            }
            if (value.startsWith("connect ")) {
                producer.send(new ProducerRecord<>(value.substring("connect ".length()), ""),
                    (at, e) -> System.out.println(e == null ? "connected" : "failed " + value + " " + e));
                continue;
            }
            producer.send(new ProducerRecord<>(args[1], value),
                (at, e) -> System.out.println(e == null ? "wrote " + value : "failed " + value + " " + e));
        }
    }
}
