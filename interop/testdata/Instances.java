import com.fasterxml.jackson.core.type.TypeReference;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Runs many clients in one JVM. clients_instances_test.go describes the input and the output. */
public class Instances {
    record Order(int id, boolean stop, Map<String, Object> settings,
        String topic, String key, int bytes, long aheadMs, long pauseMs) {}

    public static void main(String[] args) throws Exception {
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        var json = new ObjectMapper();
        var threads = new HashMap<Integer, Thread>();
        for (String line; (line = input.readLine()) != null; ) {
            Order order = json.readValue(line, new TypeReference<Order>() {});
            if (order.stop) {
                threads.remove(order.id).interrupt();
                continue;
            }
            threads.put(order.id, new Thread(() -> run(order)));
            threads.get(order.id).start();
        }
        System.exit(0);
    }

    static void run(Order order) {
        var settings = order.settings;
        Object ca = settings.remove("ssl.ca.location");
        if (ca != null) {
            settings.putAll(Map.of("ssl.truststore.type", "PEM", "ssl.truststore.location", ca));
        }
        settings.put("sasl.jaas.config",
            "org.apache.kafka.common.security.scram.ScramLoginModule required username=\"%s\" password=\"%s\";"
            .formatted(settings.remove("sasl.username"), settings.remove("sasl.password")));
        try {
            if (settings.containsKey("group.id")) {
                read(order);
            } else {
                write(order);
            }
        } catch (Exception e) {
            System.out.println(order.id + " ended " + (e + ": " + e.getCause()).replace('\n', ' '));
        }
    }

    static void write(Order order) throws Exception {
        boolean transacts = order.settings.containsKey("transactional.id");
        order.settings.put("buffer.memory", 1 << 20);
        var producer = new KafkaProducer<>(order.settings, new StringSerializer(), new StringSerializer());
        try {
            if (transacts) {
                producer.initTransactions();
            }
            for (; ; Thread.sleep(order.pauseMs)) {
                if (transacts) {
                    producer.beginTransaction();
                }
                long time = System.currentTimeMillis() + order.aheadMs;
                String key = order.key.isEmpty() ? null : order.key;
                producer.send(new ProducerRecord<>(order.topic, null, time, key, "x".repeat(order.bytes))).get();
                if (transacts) {
                    producer.commitTransaction();
                }
                System.out.println(order.id + " works");
            }
        } finally {
            Thread.interrupted(); // close would end at once
            producer.close(Duration.ofSeconds(2));
        }
    }

    static void read(Order order) throws Exception {
        order.settings.put("auto.offset.reset", "earliest");
        var consumer = new KafkaConsumer<>(order.settings, new StringDeserializer(), new StringDeserializer());
        try {
            consumer.subscribe(List.of(order.topic));
            while (true) {
                if (!consumer.poll(Duration.ofSeconds(1)).isEmpty()) {
                    System.out.println(order.id + " works");
                    Thread.sleep(order.pauseMs);
                }
            }
        } finally {
            Thread.interrupted();
            consumer.close();
        }
    }
}
