import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** The worker of tests/clients/default-queues. Arguments: BOOTSTRAP TOPIC JOB_MS OUTAGE_MS. */
public final class DefaultWorker {
    public static void main(String[] args) throws InterruptedException {
        Map<String, Object> settings = Map.of(
            "bootstrap.servers", args[0], "group.id", args[1], "share.acknowledgement.mode", "explicit");
        Instant outageEnd = null;
        try (var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(args[1]));
            while (true) {
                for (ConsumerRecord<String, String> record : consumer.poll(Duration.ofMillis(500))) {
                    if (outageEnd == null) outageEnd = Instant.now().plusMillis(Long.parseLong(args[3]));
                    Thread.sleep(Long.parseLong(args[2]));
                    boolean succeeds = !Instant.now().isBefore(outageEnd);
                    if (succeeds) System.out.println("ran " + record.value());
                    consumer.acknowledge(record, succeeds ? AcknowledgeType.ACCEPT : AcknowledgeType.RELEASE);
                }
                consumer.commitSync();
            }
        }
    }
}
