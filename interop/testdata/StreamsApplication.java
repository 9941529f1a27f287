import java.util.Properties;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Consumed;

/** An application of Kafka Streams. applications_test.go describes its arguments and its output. */
public class StreamsApplication {
    public static void main(String[] args) {
        String topic = args[3];
        var settings = new Properties();
        settings.put("bootstrap.servers", args[0]);
        settings.put("application.id", args[2]);
        settings.put("group.protocol", args[1].equals("streams") ? "streams" : "classic");
        settings.put("state.dir", "state");
        settings.put("commit.interval.ms", 5000); // each step of the test would wait for the default of 30 s
        var builder = new StreamsBuilder();
        builder.stream(topic, Consumed.with(Serdes.String(), Serdes.String())).foreach((key, value) -> {
            String[] words = value.split(" ");
            System.out.println("read " + topic + " " + words[0]);
            if (words.length > 1) {
                LockSupport.parkNanos(10_000_000);
            }
        });
        var streams = new KafkaStreams(builder.build(), settings);
        streams.setUncaughtExceptionHandler(e -> {
            System.out.println("error " + e);
            return StreamThreadExceptionResponse.SHUTDOWN_CLIENT; // the default
        });
        streams.setStateListener((state, before) -> {
            if (state == KafkaStreams.State.ERROR) {
                Runtime.getRuntime().halt(1);
            }
        });
        streams.start();
    }
}
