import java.io.FileReader;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StoreQueryParameters;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.InvalidStateStoreException;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.QueryableStoreTypes;

/**
 * Tables PROPERTIES: Kafka Streams keeps topic "prices" in a table and topic "rates" in a global table, and keeps printing their values
 * of the key "k". Neither has a changelog of its own. The program exits if Streams fails.
 */
public final class Tables {
    public static void main(String[] args) throws Exception {
        Properties settings = new Properties();
        settings.load(new FileReader(args[0]));
        settings.put("topology.optimization", "all");
        StreamsBuilder job = new StreamsBuilder();
        job.table("prices", Consumed.with(Serdes.String(), Serdes.String()), Materialized.as("prices"));
        job.globalTable("rates", Consumed.with(Serdes.String(), Serdes.String()), Materialized.as("rates"));
        KafkaStreams streams = new KafkaStreams(job.build(settings), settings);
        Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
        try {
            streams.start();
            while (streams.state() != KafkaStreams.State.ERROR) {
                System.out.println(value(streams, "prices") + " " + value(streams, "rates"));
                Thread.sleep(200);
            }
        } finally {
            System.exit(1);
        }
    }

    private static Object value(KafkaStreams streams, String store) {
        try {
            return streams.store(StoreQueryParameters.fromNameAndType(store, QueryableStoreTypes.keyValueStore())).get("k");
        } catch (InvalidStateStoreException e) {
            return "unavailable";
        }
    }
}
