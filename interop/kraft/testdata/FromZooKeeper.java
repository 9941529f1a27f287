import java.nio.ByteBuffer;
import java.util.*;
import kafka.zk.*;
import org.apache.kafka.common.metadata.*;
import org.apache.kafka.common.protocol.*;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.metadata.MetadataRecordSerde;
import org.apache.kafka.security.PasswordEncoder;
import org.apache.kafka.server.common.ApiMessageAndVersion;
import org.apache.zookeeper.client.ZKClientConfig;

// FromZooKeeper prints the records that the migration of Kafka 3.9 makes of the tree in a ZooKeeper.
public class FromZooKeeper {
    public static void main(String[] address) {
        try (var zk = KafkaZkClient.apply(address[0], false, 30000, 30000, 10, Time.SYSTEM, "test", new ZKClientConfig(), "test", "test", false, false)) {
            ZkMigrationClient.apply(zk, PasswordEncoder.NOOP).readAllMetadata(Print::records, broker -> {});
        }
    }
}
