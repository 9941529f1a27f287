import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.coordinator.common.runtime.CoordinatorRecord;
import org.apache.kafka.coordinator.group.GroupCoordinatorRecordHelpers;
import org.apache.kafka.coordinator.group.GroupCoordinatorRecordSerde;
import org.apache.kafka.coordinator.group.generated.ConsumerGroupMemberMetadataValue.ClassicMemberMetadata;
import org.apache.kafka.coordinator.group.generated.ConsumerGroupMemberMetadataValue.ClassicProtocol;
import org.apache.kafka.coordinator.group.modern.MemberState;
import org.apache.kafka.coordinator.group.modern.consumer.ConsumerGroupMember;
import org.apache.kafka.coordinator.group.modern.consumer.ResolvedRegularExpression;

/**
 * Reads records of __consumer_offsets with Kafka's classes, and prints them as these classes write them. Then it prints
 * the records of a group as Kafka's coordinator makes them. A line is a key and a value in hex, with "-" for null.
 */
public class GroupRecords {
    static final GroupCoordinatorRecordSerde serde = new GroupCoordinatorRecordSerde();
    static final HexFormat hex = HexFormat.of();

    static void print(CoordinatorRecord r) {
        byte[] value = serde.serializeValue(r);
        System.out.println(hex.formatHex(serde.serializeKey(r)) + " " + (value == null ? "-" : hex.formatHex(value)));
    }

    public static void main(String[] args) throws Exception {
        var in = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = in.readLine()) != null; ) {
            String[] parts = line.split(" ");
            print(serde.deserialize(ByteBuffer.wrap(hex.parseHex(parts[0])), parts[1].equals("-") ? null : ByteBuffer.wrap(hex.parseHex(parts[1]))));
        }

        Uuid topic = new Uuid(0, 9);
        var modern = new ConsumerGroupMember.Builder("new").setInstanceId("i").setRackId("r").setClientId("c").setClientHost("/h")
            .setSubscribedTopicNames(List.of("u", "t")).setSubscribedTopicRegex("p.*").setRebalanceTimeoutMs(1000).setServerAssignorName("range")
            .setMemberEpoch(6).setPreviousMemberEpoch(4).setState(MemberState.UNREVOKED_PARTITIONS)
            .setAssignedPartitions(Map.of(topic, Map.of(0, 4, 1, 6))).setPartitionsPendingRevocation(Map.of(topic, Map.of(2, 3))).build();
        var classic = new ConsumerGroupMember.Builder("old").setClientId("d").setClientHost("/h").setSubscribedTopicNames(List.of("t"))
            .setRebalanceTimeoutMs(2000).setMemberEpoch(7).setState(MemberState.UNRELEASED_PARTITIONS).setClassicMemberMetadata(new ClassicMemberMetadata()
                .setSessionTimeoutMs(9000).setSupportedProtocols(List.of(new ClassicProtocol().setName("range").setMetadata(new byte[] {1})))).build();
        for (var m : List.of(modern, classic)) {
            print(GroupCoordinatorRecordHelpers.newConsumerGroupMemberSubscriptionRecord("g", m));
            print(GroupCoordinatorRecordHelpers.newConsumerGroupTargetAssignmentRecord("g", m.memberId(), Map.of(topic, m == modern ? Set.of(0, 1) : Set.of(2))));
            print(GroupCoordinatorRecordHelpers.newConsumerGroupCurrentAssignmentRecord("g", m));
        }
        print(GroupCoordinatorRecordHelpers.newConsumerGroupRegularExpressionRecord("g", "p.*", new ResolvedRegularExpression(Set.of("p1"), 5, 1000)));
        print(GroupCoordinatorRecordHelpers.newConsumerGroupEpochRecord("g", 8, 12345));
        print(GroupCoordinatorRecordHelpers.newConsumerGroupTargetAssignmentMetadataRecord("g", 7, 1000));
    }
}
