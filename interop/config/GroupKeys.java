import org.apache.kafka.common.config.ConfigDef;

/** Prints the keys of brokers and groups that Kafka 4 declares, one a line. */
public class GroupKeys {
    public static void main(String[] args) {
        print("broker", kafka.server.KafkaConfig.configDef());
        print("group", org.apache.kafka.coordinator.group.GroupConfig.CONFIG_DEF);
    }

    static void print(String kind, ConfigDef keys) {
        for (ConfigDef.ConfigKey k : keys.configKeys().values()) {
            String usual = k.hasDefault() && k.defaultValue != null ? ConfigDef.convertToString(k.defaultValue, k.type) : "\\N";
            System.out.println(String.join("\t", kind, k.name, k.type.name(), usual, k.importance.name(), String.valueOf(k.internalConfig)));
        }
    }
}
