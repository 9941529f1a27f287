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
import org.apache.kafka.coordinator.group.generated.StreamsGroupMemberMetadataValue.Endpoint;
import org.apache.kafka.coordinator.group.generated.StreamsGroupTopologyValue;
import org.apache.kafka.coordinator.group.generated.StreamsGroupTopologyValue.CopartitionGroup;
import org.apache.kafka.coordinator.group.generated.StreamsGroupTopologyValue.Subtopology;
import org.apache.kafka.coordinator.group.generated.StreamsGroupTopologyValue.TopicConfig;
import org.apache.kafka.coordinator.group.generated.StreamsGroupTopologyValue.TopicInfo;
import org.apache.kafka.coordinator.group.modern.MemberState;
import org.apache.kafka.coordinator.group.modern.consumer.ConsumerGroupMember;
import org.apache.kafka.coordinator.group.modern.consumer.ResolvedRegularExpression;
import org.apache.kafka.coordinator.group.streams.StreamsCoordinatorRecordHelpers;
import org.apache.kafka.coordinator.group.streams.StreamsGroupMember;
import org.apache.kafka.coordinator.group.streams.TasksTuple;
import org.apache.kafka.coordinator.group.streams.TasksTupleWithEpochs;

/**
 * Reads records of __consumer_offsets with Kafka's classes, and prints them as these classes write them. Then it prints
 * the records of a group as Kafka's coordinator makes them. The argument is its type. A line is a key and a value in hex,
 * with "-" for null.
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
        if (args[0].equals("streams")) {
            printStreamsGroup();
        } else {
            printConsumerGroup();
        }
    }

    static void printStreamsGroup() {
        var member = new StreamsGroupMember.Builder("m").setInstanceId("i").setRackId("r").setClientId("c").setClientHost("/h")
            .setRebalanceTimeoutMs(1000).setTopologyEpoch(3).setProcessId("p").setClientTags(Map.of("zone", "z"))
            .setUserEndpoint(new Endpoint().setHost("host").setPort(40000)).setMemberEpoch(6).setPreviousMemberEpoch(4)
            .setState(org.apache.kafka.coordinator.group.streams.MemberState.UNREVOKED_TASKS)
            .setAssignedTasks(new TasksTupleWithEpochs(Map.of("0", Map.of(0, 4, 1, 6)), Map.of("0", Set.of(3)), Map.of("0", Set.of(4))))
            .setTasksPendingRevocation(new TasksTupleWithEpochs(Map.of("0", Map.of(2, 3)), Map.of(), Map.of())).build();
        var changelog = new TopicInfo().setName("log").setReplicationFactor((short) 2)
            .setTopicConfigs(List.of(new TopicConfig().setKey("cleanup.policy").setValue("compact")));
        var subtopology = new Subtopology().setSubtopologyId("0").setSourceTopics(List.of("t")).setStateChangelogTopics(List.of(changelog))
            .setRepartitionSinkTopics(List.of("r")).setRepartitionSourceTopics(List.of(new TopicInfo().setName("r").setPartitions(3)))
            .setCopartitionGroups(List.of(new CopartitionGroup().setSourceTopics(List.of((short) 0)).setRepartitionSourceTopics(List.of((short) 0))));
        var target = new TasksTuple(Map.of("0", Set.of(0, 1)), Map.of("0", Set.of(2)), Map.of());
        print(StreamsCoordinatorRecordHelpers.newStreamsGroupMemberRecord("g", member));
        print(StreamsCoordinatorRecordHelpers.newStreamsGroupTopologyRecord("g", new StreamsGroupTopologyValue().setEpoch(3).setSubtopologies(List.of(subtopology))));
        print(StreamsCoordinatorRecordHelpers.newStreamsGroupMetadataRecord("g", 8, 12345, 3, Map.of("num.standby.replicas", "1"), 3, 2));
        print(StreamsCoordinatorRecordHelpers.newStreamsGroupTargetAssignmentRecord("g", "m", target));
        print(StreamsCoordinatorRecordHelpers.newStreamsGroupTargetAssignmentMetadataRecord("g", 7, 1000));
        print(StreamsCoordinatorRecordHelpers.newStreamsGroupCurrentAssignmentRecord("g", member));
    }

    static void printConsumerGroup() {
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
