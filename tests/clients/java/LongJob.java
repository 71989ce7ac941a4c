import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** The worker of tests/clients/durable-locks. Arguments: BOOTSTRAP TOPIC. */
public final class LongJob {
    public static void main(String[] args) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", args[0], "group.id", args[1]);
        try (var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(args[1]));
            while (true) {
                for (var record : consumer.poll(Duration.ofMillis(500))) {
                    System.out.println("got " + record.deliveryCount().orElseThrow());
                    System.in.readAllBytes();
                    System.out.println("commit " + consumer.commitSync());
                }
            }
        }
    }
}
