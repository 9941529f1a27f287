import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.consumer.RangeAssignor;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.RebalanceInProgressException;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Runs members of groups until its input ends. The argument is the brokers. foreign_members_test.go describes the lines
 * that it reads and prints.
 */
public class Members {
    static final Set<String> running = ConcurrentHashMap.newKeySet();

    public static void main(String[] args) throws Exception {
        var in = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = in.readLine()) != null; ) {
            String[] words = line.split(" ");
            if (words[0].equals("leave")) {
                running.remove(words[1]);
                continue;
            }
            running.add(words[1]);
            new Thread(() -> {
                try {
                    run(args[0], words[1], words[2], words[3], words[4]);
                    System.out.println("left " + words[1]);
                } catch (RuntimeException e) {
                    System.out.println("fatal " + words[1] + " " + e + ", caused by " + e.getCause());
                }
            }).start();
        }
        System.exit(0);
    }

    static void run(String brokers, String name, String group, String topic, String protocol) {
        Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", brokers, "group.id", group, "client.id", name,
            "auto.offset.reset", "earliest", "enable.auto.commit", false, "fetch.max.wait.ms", 100));
        if (protocol.equals("consumer")) {
            settings.put("group.protocol", protocol);
        } else {
            settings.put("heartbeat.interval.ms", 200);
            settings.put("partition.assignment.strategy", List.of(protocol.equals("range") ? RangeAssignor.class : CooperativeStickyAssignor.class));
        }
        if (name.contains("static")) {
            settings.put("group.instance.id", name);
        }
        Map<String, Object> transactional = Map.of("bootstrap.servers", brokers, "transactional.id", group + name);
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
             var producer = name.contains("txn") ? new KafkaProducer<>(transactional, new StringSerializer(), new StringSerializer()) : null) {
            if (producer != null) {
                producer.initTransactions();
            }
            if (name.contains("pattern")) {
                consumer.subscribe(new SubscriptionPattern(topic + ".*"));
            } else {
                consumer.subscribe(List.of(topic));
            }
            consume(name, consumer, producer);
        }
    }

    static void consume(String name, KafkaConsumer<String, String> consumer, KafkaProducer<String, String> producer) {
        Map<TopicPartition, OffsetAndMetadata> uncommitted = new HashMap<>();
        Set<TopicPartition> reported = null;
        while (running.contains(name)) {
            var records = consumer.poll(Duration.ofMillis(100));
            if (!consumer.assignment().equals(reported)) {
                reported = Set.copyOf(consumer.assignment());
                System.out.println("has " + name + reported.stream().map(p -> " " + p.partition()).collect(Collectors.joining()));
            }
            for (var r : records) {
                System.out.println("read " + name + " " + r.partition() + " " + r.offset());
                uncommitted.put(new TopicPartition(r.topic(), r.partition()), new OffsetAndMetadata(r.offset() + 1));
            }
            uncommitted.keySet().retainAll(reported);
            if (uncommitted.isEmpty()) {
                continue;
            }
            if (producer != null) {
                producer.beginTransaction();
                producer.sendOffsetsToTransaction(uncommitted, consumer.groupMetadata());
                producer.commitTransaction();
                uncommitted.clear();
                continue;
            }
            try {
                consumer.commitSync(uncommitted);
                uncommitted.clear();
            } catch (CommitFailedException | RebalanceInProgressException | RetriableException e) {
                System.err.println(name + " commits again after " + e);
            }
        }
    }
}
