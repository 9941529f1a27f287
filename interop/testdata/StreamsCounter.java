import java.util.Properties;
import java.util.TreeSet;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StoreQueryParameters;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.QueryableStoreTypes;

/**
 * Counts the values of the topic "words", and writes each new count to "counts". The arguments are settings. For each of
 * the words "w0" to "w7" that it can query locally, it keeps printing "knows WORD COUNT STANDBY_HOSTS".
 */
public class StreamsCounter {
    public static void main(String[] args) throws InterruptedException {
        var settings = new Properties();
        settings.put("application.id", "counter");
        settings.put("group.protocol", "streams");
        settings.put("processing.guarantee", "exactly_once_v2");
        settings.put("state.dir", "state");
        settings.put("statestore.cache.max.bytes", 0);
        settings.put("default.key.serde", Serdes.StringSerde.class);
        settings.put("default.value.serde", Serdes.StringSerde.class);
        for (String arg : args) {
            String[] parts = arg.split("=", 2);
            settings.put(parts[0], parts[1]);
        }
        var builder = new StreamsBuilder();
        builder.<String, String>stream("words").groupBy((key, word) -> word).count(Materialized.as("store"))
            .toStream().mapValues(count -> count.toString()).to("counts");
        var streams = new KafkaStreams(builder.build(), settings);
        streams.setUncaughtExceptionHandler(e -> {
            System.out.println("error " + e + ", caused by " + e.getCause());
            return StreamThreadExceptionResponse.SHUTDOWN_CLIENT; // the default
        });
        streams.setStateListener((state, before) -> {
            if (state == KafkaStreams.State.ERROR) {
                Runtime.getRuntime().halt(1);
            }
        });
        Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
        streams.start();
        String host = settings.getProperty("application.server").split(":")[0];
        while (true) {
            Thread.sleep(500);
            for (int i = 0; i < 8 && streams.state() == KafkaStreams.State.RUNNING; i++) {
                query(streams, host, "w" + i);
            }
        }
    }

    static void query(KafkaStreams streams, String host, String word) {
        try {
            var where = streams.queryMetadataForKey("store", word, Serdes.String().serializer());
            if (where == null || !where.activeHost().host().equals(host)) {
                return;
            }
            var standbys = new TreeSet<String>();
            where.standbyHosts().forEach(standby -> standbys.add(standby.host()));
            var store = streams.store(StoreQueryParameters.fromNameAndType("store", QueryableStoreTypes.<String, Long>keyValueStore()));
            System.out.println("knows " + word + " " + store.get(word) + " " + standbys);
        } catch (RuntimeException e) {
            System.out.println("cannot query " + word + ": " + e); // as in any rebalance
        }
    }
}
