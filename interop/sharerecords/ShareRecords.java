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
import org.apache.kafka.coordinator.group.modern.share.ShareGroup.InitMapValue;
import org.apache.kafka.coordinator.group.modern.share.ShareGroupMember;

/**
 * Reads lines with the key and the value of a record in hexadecimal digits, "-" for none. For each it prints "read", the record as Kafka writes
 * it again, and its fields. Then it prints "own" and each record of a group that Kafka's coordinator has made.
 */
public class ShareRecords {
    static final HexFormat hex = HexFormat.of();
    static final GroupCoordinatorRecordSerde serde = new GroupCoordinatorRecordSerde();

    public static void main(String[] args) throws Exception {
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = in.readLine()) != null; ) {
            String[] parts = line.split(" ");
            ByteBuffer value = parts[1].equals("-") ? null : ByteBuffer.wrap(hex.parseHex(parts[1]));
            print("read", serde.deserialize(ByteBuffer.wrap(hex.parseHex(parts[0])), value));
        }
        Uuid t = new Uuid(1L << 56, 0), u = new Uuid(2L << 56, 0);
        Map<Uuid, Set<Integer>> partitions = Map.of(t, Set.of(1, 0));
        ShareGroupMember member = new ShareGroupMember.Builder("m").setRackId("r").setClientId("c").setClientHost("/h")
            .setSubscribedTopicNames(List.of("u", "t")).setMemberEpoch(6).setPreviousMemberEpoch(5).setAssignedPartitions(partitions).build();
        print("own", GroupCoordinatorRecordHelpers.newShareGroupMemberSubscriptionRecord("g", member));
        print("own", GroupCoordinatorRecordHelpers.newShareGroupEpochRecord("g", 7, 99));
        print("own", GroupCoordinatorRecordHelpers.newShareGroupTargetAssignmentRecord("g", "m", partitions));
        print("own", GroupCoordinatorRecordHelpers.newShareGroupTargetAssignmentMetadataRecord("g", 6, 12345));
        print("own", GroupCoordinatorRecordHelpers.newShareGroupCurrentAssignmentRecord("g", member));
        print("own", GroupCoordinatorRecordHelpers.newShareGroupStatePartitionMetadataRecord("g", Map.of(u, new InitMapValue("u", Set.of(0), 1)),
            Map.of(t, new InitMapValue("t", Set.of(1, 0), 1)), Map.of(new Uuid(3L << 56, 0), "gone")));
    }

    static void print(String what, CoordinatorRecord r) {
        byte[] value = serde.serializeValue(r);
        System.out.println(String.join("\t", what, hex.formatHex(serde.serializeKey(r)) + " " + (value == null ? "-" : hex.formatHex(value)),
            r.key() + " " + (value == null ? "null" : r.value().message())));
    }
}
