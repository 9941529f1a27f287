import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;

/** Restores a deleted topic. Arguments: the broker, the name, and the value of trash.restore. */
public class Restore {
    public static void main(String[] args) throws Exception {
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", args[0]))) {
            NewTopic topic = new NewTopic(args[1], Optional.empty(), Optional.empty()).configs(Map.of("trash.restore", args[2]));
            admin.createTopics(List.of(topic)).all().get();
        }
    }
}
