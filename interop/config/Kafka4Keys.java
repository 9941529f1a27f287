import java.util.Map;
import org.apache.kafka.common.config.ConfigDef;

/** Prints the keys of brokers, topics and groups that Kafka 4 declares, one a line. */
public class Kafka4Keys {
    public static void main(String[] args) {
        print("broker", kafka.server.KafkaConfig.configDef().configKeys());
        print("topic", org.apache.kafka.storage.internals.log.LogConfig.configKeys());
        print("group", org.apache.kafka.coordinator.group.GroupConfig.CONFIG_DEF.configKeys());
    }

    static void print(String kind, Map<String, ConfigDef.ConfigKey> keys) {
        for (ConfigDef.ConfigKey k : keys.values()) {
            String usual = k.hasDefault() && k.defaultValue != null ? ConfigDef.convertToString(k.defaultValue, k.type) : "\\N";
            System.out.println(String.join("\t", kind, k.name, k.type.name(), usual, k.importance.name(), String.valueOf(k.internalConfig)));
        }
    }
}
