import java.io.FileReader;
import java.io.IOException;
import java.util.Properties;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.kstream.Repartitioned;

/** TwoStages PROPERTIES: Kafka Streams copies topic "in" through a repartition topic to topic "out". The second stage is slow. */
public final class TwoStages {
    public static void main(String[] args) throws IOException {
        Properties settings = new Properties();
        settings.load(new FileReader(args[0]));
        long pauseNanos = 1_000_000 * Long.parseLong(settings.getProperty("second.stage.pause.ms"));
        StreamsBuilder job = new StreamsBuilder();
        job.stream("in", Consumed.with(Serdes.String(), Serdes.String()))
                .selectKey((key, value) -> value)
                .repartition(Repartitioned.with(Serdes.String(), Serdes.String()).withName("middle"))
                .peek((key, value) -> LockSupport.parkNanos(pauseNanos))
                .to("out", Produced.with(Serdes.String(), Serdes.String()));
        KafkaStreams streams = new KafkaStreams(job.build(), settings);
        streams.setUncaughtExceptionHandler(e -> {
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
            return null;
        });
        streams.start();
    }
}
