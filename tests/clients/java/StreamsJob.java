import java.io.BufferedReader;
import java.io.FileReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.KeyQueryMetadata;
import org.apache.kafka.streams.StoreQueryParameters;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.KTable;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.QueryableStoreTypes;

/**
 * StreamsJob PROPERTIES: counts the words of ID-in, joins each count with the table ID-labels, and writes "COUNT LABEL" to
 * ID-out. ID is job.topics, or the application.id. The word "poison" shuts the application down. With job.joined.topic, the
 * topology also joins that topic with the labels, and drops the result.
 *
 * A word on standard input is an interactive query, and the end of the input closes the process.
 */
public final class StreamsJob {
    public static void main(String[] args) throws IOException {
        Properties settings = new Properties();
        settings.load(new FileReader(args[0]));
        settings.put("default.key.serde", Serdes.StringSerde.class);
        settings.put("default.value.serde", Serdes.StringSerde.class);
        String id = settings.getProperty("job.topics", settings.getProperty("application.id"));

        StreamsBuilder job = new StreamsBuilder();
        KTable<String, String> labels = job.table(id + "-labels", Materialized.as("labels"));
        job.<String, String>stream(id + "-in")
                .groupBy((key, word) -> checked(word), Grouped.as("words"))
                .count(Materialized.as("counts"))
                .toStream()
                .leftJoin(labels, (count, label) -> count + " " + label)
                .to(id + "-out");
        String joined = settings.getProperty("job.joined.topic");
        if (joined != null) job.<String, String>stream(joined).join(labels, (value, label) -> label);

        try (KafkaStreams streams = new KafkaStreams(job.build(), settings)) {
            streams.setUncaughtExceptionHandler(e -> StreamThreadExceptionResponse.SHUTDOWN_APPLICATION);
            streams.setStateListener((state, before) -> {
                if (state == KafkaStreams.State.ERROR) Runtime.getRuntime().halt(3);
            });
            streams.start();
            new BufferedReader(new InputStreamReader(System.in)).lines().forEach(word -> System.out.println(query(streams, word)));
        }
    }

    private static String checked(String word) {
        if (word.equals("poison")) throw new IllegalArgumentException(word);
        return word;
    }

    /** The host of the word's active task, the number of its standbys, and its count in this process. */
    private static String query(KafkaStreams streams, String word) {
        try {
            KeyQueryMetadata place = streams.queryMetadataForKey("counts", word, Serdes.String().serializer());
            Object count = streams.store(StoreQueryParameters.fromNameAndType("counts", QueryableStoreTypes.keyValueStore())).get(word);
            return place.activeHost().host() + " " + place.standbyHosts().size() + " " + count;
        } catch (RuntimeException e) {
            return e.getClass().getSimpleName();
        }
    }
}
