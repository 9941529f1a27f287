import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.coordinator.common.runtime.CoordinatorRecord;
import org.apache.kafka.coordinator.share.ShareCoordinatorRecordSerde;
import org.apache.kafka.coordinator.share.generated.ShareSnapshotKey;
import org.apache.kafka.coordinator.share.generated.ShareSnapshotValue;
import org.apache.kafka.coordinator.share.generated.ShareUpdateKey;
import org.apache.kafka.coordinator.share.generated.ShareUpdateValue;
import org.apache.kafka.server.common.ApiMessageAndVersion;

/**
 * Works off a topic with Kafka's share consumer, and then reads __share_group_state with Kafka's classes.
 *
 * <p>Usage: Queue host:port topic deliveries. The value of a record says what to do with it. Prints "value count" for
 * each delivery, and "record key value fields" for each record of the state and for some of Kafka's own making.
 */
public final class Queue {
    private static final ShareCoordinatorRecordSerde SERDE = new ShareCoordinatorRecordSerde();

    public static void main(String[] args) {
        work(args[0], args[1], "batch_optimized", Integer.parseInt(args[2]));
        work(args[0], args[1], "record_limit", Integer.parseInt(args[2]));
        readState(args[0]);
        makeRecords();
    }

    private static void work(String address, String topic, String mode, int deliveries) {
        Map<String, Object> config = Map.of("bootstrap.servers", address, "group.id", mode, "share.acknowledgement.mode", "explicit",
                "share.acquire.mode", mode, "max.poll.records", "3");
        Map<String, Integer> renewals = new TreeMap<>();
        try (var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (deliveries > 0) {
                var records = consumer.poll(Duration.ofMillis(200));
                if (mode.equals("record_limit") && records.count() > 3) {
                    throw new IllegalStateException(records.count() + " records in one poll");
                }
                for (ConsumerRecord<String, String> r : records) {
                    if (r.value().startsWith("slow") && renewals.merge(r.value(), 1, Integer::sum) == 1) {
                        consumer.acknowledge(r, AcknowledgeType.RENEW);
                        continue;
                    }
                    short count = r.deliveryCount().orElseThrow();
                    System.out.println(mode + " " + r.value() + " " + count);
                    deliveries--;
                    boolean releases = r.value().startsWith("poison") || r.value().startsWith("retry") && count == 1;
                    consumer.acknowledge(r, releases ? AcknowledgeType.RELEASE : r.value().startsWith("bad") ? AcknowledgeType.REJECT : AcknowledgeType.ACCEPT);
                }
                for (Optional<KafkaException> error : consumer.commitSync().values()) {
                    if (error.isPresent()) {
                        throw error.get();
                    }
                }
            }
        }
    }

    private static void readState(String address) {
        try (var consumer = new KafkaConsumer<>(Map.<String, Object>of("bootstrap.servers", address), new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            List<TopicPartition> all = consumer.partitionsFor("__share_group_state").stream().map(p -> new TopicPartition(p.topic(), p.partition())).toList();
            consumer.assign(all);
            consumer.seekToBeginning(all);
            Map<TopicPartition, Long> ends = consumer.endOffsets(all);
            while (all.stream().anyMatch(p -> consumer.position(p) < ends.get(p))) {
                for (ConsumerRecord<byte[], byte[]> r : consumer.poll(Duration.ofMillis(200))) {
                    CoordinatorRecord read = SERDE.deserialize(ByteBuffer.wrap(r.key()), r.value() == null ? null : ByteBuffer.wrap(r.value()));
                    if (!Arrays.equals(SERDE.serializeKey(read), r.key()) || !Arrays.equals(SERDE.serializeValue(read), r.value())) {
                        throw new IllegalStateException("Kafka writes other bytes for " + read);
                    }
                    print(read);
                }
            }
        }
    }

    private static void makeRecords() {
        Uuid id = new Uuid(1, 2);
        ShareSnapshotKey key = new ShareSnapshotKey().setGroupId("gr\u00fc\u00dfe").setTopicId(id).setPartition(3);
        List<ShareSnapshotValue.StateBatch> batches = new ArrayList<>();
        for (int i = 0; i < 200; i++) {
            batches.add(new ShareSnapshotValue.StateBatch().setFirstOffset(10 + 3 * i).setLastOffset(11 + 3 * i).setDeliveryState((byte) (i % 5)).setDeliveryCount((short) i));
        }
        print(key, new ShareSnapshotValue().setSnapshotEpoch(4).setStateEpoch(5).setLeaderEpoch(6).setStartOffset(7).setDeliveryCompleteCount(8)
                .setCreateTimestamp(9).setWriteTimestamp(10).setStateBatches(batches));
        print(key, new ShareSnapshotValue().setLeaderEpoch(-1).setStartOffset(-1));
        print(new ShareUpdateKey().setGroupId("g").setTopicId(id), new ShareUpdateValue().setSnapshotEpoch(1).setLeaderEpoch(2).setStartOffset(1L << 40));
        print(CoordinatorRecord.tombstone(key));
    }

    private static void print(ApiMessage key, ApiMessage value) {
        print(CoordinatorRecord.record(key, new ApiMessageAndVersion(value, (short) 0)));
    }

    private static void print(CoordinatorRecord r) {
        byte[] value = SERDE.serializeValue(r);
        String fields = r.key() + " " + (value == null ? "" : r.value().message());
        System.out.println("record " + HexFormat.of().formatHex(SERDE.serializeKey(r)) + " " + (value == null ? "" : HexFormat.of().formatHex(value)) + " " + fields);
    }
}
