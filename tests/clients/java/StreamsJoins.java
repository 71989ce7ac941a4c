import java.io.FileReader;
import java.io.IOException;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.KTable;

/**
 * StreamsJoins PROPERTIES: two joins of topics with unequal partition counts, each followed by a count that goes to "totals".
 *
 * The values of "clicks" are keys of the table "pages", and those of the table "orders" are foreign keys of "customers". The
 * joined values are counted. The end of standard input closes the process.
 *
 * job.orders.first changes the ids of the subtopologies, on which the counts that the classic client derives depend.
 */
public final class StreamsJoins {
    public static void main(String[] args) throws IOException {
        Properties settings = new Properties();
        settings.load(new FileReader(args[0]));
        settings.put("default.key.serde", Serdes.StringSerde.class);
        settings.put("default.value.serde", Serdes.StringSerde.class);

        StreamsBuilder job = new StreamsBuilder();
        boolean ordersFirst = settings.containsKey("job.orders.first");
        if (ordersFirst) countOrders(job);
        countClicks(job);
        if (!ordersFirst) countOrders(job);

        try (KafkaStreams streams = new KafkaStreams(job.build(), settings)) {
            streams.setStateListener((state, before) -> {
                if (state == KafkaStreams.State.ERROR) Runtime.getRuntime().halt(3);
            });
            streams.start();
            System.in.readAllBytes();
        }
    }

    private static void countClicks(StreamsBuilder job) {
        KTable<String, String> pages = job.table("pages");
        job.<String, String>stream("clicks")
                .selectKey((key, page) -> page)
                .join(pages, (page, title) -> title)
                .groupBy((page, title) -> title)
                .count()
                .toStream()
                .mapValues(count -> count.toString())
                .to("totals");
    }

    private static void countOrders(StreamsBuilder job) {
        KTable<String, String> orders = job.table("orders"), customers = job.table("customers");
        orders.join(customers, customer -> customer, (customer, name) -> name)
                .groupBy((order, name) -> KeyValue.pair(name, order))
                .count()
                .toStream()
                .mapValues(count -> count.toString())
                .to("totals");
    }
}
