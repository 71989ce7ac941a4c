import java.io.FileReader;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** GroupReader PROPERTIES TOPIC...: prints the topic, partition and offset of each record. On SIGTERM it commits and leaves its group. */
public final class GroupReader {
    private static volatile boolean isStopping;

    public static void main(String[] args) throws Exception {
        Properties settings = new Properties();
        settings.load(new FileReader(args[0]));
        Thread main = Thread.currentThread();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            isStopping = true;
            try {
                main.join();
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        }));
        try (KafkaConsumer<byte[], byte[]> consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.subscribe(List.of(args).subList(1, args.length));
            while (!isStopping) {
                StringBuilder lines = new StringBuilder();
                for (ConsumerRecord<byte[], byte[]> r : consumer.poll(Duration.ofMillis(200)))
                    lines.append(r.topic()).append(' ').append(r.partition()).append(' ').append(r.offset()).append('\n');
                System.out.print(lines);
            }
            consumer.commitSync(Duration.ofMinutes(3));
        }
    }
}
