import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** The worker of tests/clients/share-groups. Arguments: BOOTSTRAP TOPIC DELIVERIES. */
public final class ShareWorker {
    private static AcknowledgeType outcome(String value, int attempt) {
        if (value.equals("poison")) return AcknowledgeType.REJECT;
        if (value.equals("stuck") || value.equals("flaky") && attempt == 1) return AcknowledgeType.RELEASE;
        return AcknowledgeType.ACCEPT;
    }

    public static void main(String[] args) {
        Map<String, Object> settings = Map.of(
            "bootstrap.servers", args[0], "group.id", args[1], "share.acknowledgement.mode", "explicit");
        boolean hasRenewed = false;
        try (var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(args[1]));
            for (int left = Integer.parseInt(args[2]); left > 0; ) {
                boolean renews = false;
                for (ConsumerRecord<String, String> record : consumer.poll(Duration.ofMillis(500))) {
                    if (record.value().equals("slow") && !hasRenewed) {
                        hasRenewed = renews = true; // a later poll returns the record again, in the same attempt
                        consumer.acknowledge(record, AcknowledgeType.RENEW);
                        continue;
                    }
                    int attempt = record.deliveryCount().orElseThrow();
                    System.out.println("got " + record.value() + " " + attempt);
                    consumer.acknowledge(record, outcome(record.value(), attempt));
                    left--;
                }
                // With several leaders, commitSync of kafka-clients 4.4.0 notices a renewal only if its
                // response is the last to arrive. Otherwise poll never returns a record again.
                if (renews) {
                    consumer.commitAsync();
                    continue;
                }
                consumer.commitSync().values().forEach(error -> error.ifPresent(e -> {
                    throw e;
                }));
            }
        }
    }
}
