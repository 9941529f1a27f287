import org.apache.kafka.common.message.ApiMessageType.ListenerType;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.resource.ResourceType;
import org.apache.kafka.security.authorizer.AclEntry;

/** Prints the requests that Kafka's brokers serve, and the ACL operations of each type of resource. */
public class Surface {
    public static void main(String[] args) {
        ListenerType broker = ListenerType.values()[0]; // in Kafka 3, one on ZooKeeper
        for (ApiKeys key : ApiKeys.apisForListener(broker)) {
            System.out.printf("request %s %d %d %d%n", key.name, key.id, key.oldestVersion(), key.latestVersion(false));
        }
        for (ResourceType type : ResourceType.values()) {
            if (type != ResourceType.UNKNOWN && type != ResourceType.ANY) {
                for (var operation : AclEntry.supportedOperations(type)) {
                    System.out.printf("operation %s %d %d 0%n", operation, type.code(), operation.code());
                }
            }
        }
    }
}
