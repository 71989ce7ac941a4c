import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * The load of Kafka's Java clients with their default settings, for tests/bench.
 *
 * <p>One JVM takes all samples, so that its code stays compiled. Each line of its input is one sample:
 * BOOTSTRAP TOPIC MODE VALUE_BYTES RATE WARM_UP_S SECONDS [KEY=VALUE...], where the last words say how to connect or compress.
 * The modes "plain" and "keyed" write at full speed. The mode
 * "followed" writes RATE records a second to the partitions in turn, and one consumer reads them. The program prints
 * "counting", then the figures as JSON, and then "closed".
 */
public final class DefaultLoad {
    /** One thread adds, and another reads. */
    private static final class Latencies {
        private final int[] micros = new int[1 << 16];
        private volatile int count;

        void add(long sentNanos) {
            micros[count % micros.length] = (int) ((System.nanoTime() - sentNanos) / 1000);
            count++;
        }

        double millisAt(int percentile) {
            int[] kept = Arrays.copyOf(micros, Math.min(count, micros.length));
            Arrays.sort(kept);
            return kept.length == 0 ? 0 : kept[kept.length * percentile / 100] / 1000.0;
        }
    }

    private final Map<String, Object> config = new HashMap<>();
    private final String topic;
    private final String mode;
    private final byte[] value;
    private final byte[] text; // From it the values are cut if they are compressed; otherwise null.
    private final int rate;
    private final Latencies acknowledged = new Latencies();
    private final Latencies received = new Latencies();
    private volatile boolean isCounting;
    private volatile boolean isOver;
    private int partitions;
    private long sent;

    private DefaultLoad(String[] words) {
        config.put("bootstrap.servers", words[0]);
        for (String setting : Arrays.copyOfRange(words, 7, words.length)) {
            String[] pair = setting.split("=", 2);
            config.put(pair[0], pair[1]);
        }
        topic = words[1];
        mode = words[2];
        value = new byte[Integer.parseInt(words[3])];
        text = config.containsKey("compression.type") ? jsonFields() : null;
        rate = Integer.parseInt(words[4]);
    }

    private static void fail(Throwable error) {
        error.printStackTrace();
        Runtime.getRuntime().halt(2);
    }

    private Thread startConsumer() {
        var consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer());
        List<TopicPartition> all = IntStream.range(0, partitions).mapToObj(p -> new TopicPartition(topic, p)).toList();
        consumer.assign(all);
        all.forEach(consumer::position);
        Thread thread = new Thread(() -> {
            try (consumer) {
                while (!isOver) {
                    for (var record : consumer.poll(Duration.ofMillis(100))) {
                        if (isCounting) received.add(ByteBuffer.wrap(record.value()).getLong());
                    }
                }
            }
        });
        thread.start();
        return thread;
    }

    /** The same kind of text as in tests/bench/load.c. */
    private static byte[] jsonFields() {
        String[] names = {"customer", "order_id", "amount", "warehouse", "status"};
        var random = new java.util.Random(1);
        var fields = new StringBuilder();
        for (int i = 0; fields.length() < 16 << 20; i++)
            fields.append('"').append(names[i % names.length]).append("\": ").append(random.nextInt(10000)).append(", ");
        return fields.toString().getBytes();
    }

    private void send(KafkaProducer<byte[], byte[]> producer, long now) {
        byte[] key = mode.equals("keyed") ? ByteBuffer.allocate(Long.BYTES).putLong(sent).array() : null;
        Integer partition = mode.equals("followed") ? Integer.valueOf((int) (sent % partitions)) : null;
        if (text != null)
            System.arraycopy(text, (int) (sent % (text.length / value.length)) * value.length, value, 0, value.length);
        ByteBuffer.wrap(value).putLong(now);
        producer.send(new ProducerRecord<>(topic, partition, key, value), (metadata, error) -> {
            if (error != null && !isOver) fail(error);
            if (isCounting) acknowledged.add(now);
        });
        sent++;
    }

    /** Returns how many seconds it really took. */
    private double write(KafkaProducer<byte[], byte[]> producer, double seconds) {
        long began = System.nanoTime();
        long sentBefore = sent;
        long now = began;
        for (; now - began < seconds * 1e9; now = System.nanoTime()) {
            long early = rate == 0 ? 0 : began + (sent - sentBefore) * 1_000_000_000L / rate - now;
            if (early > 0) {
                LockSupport.parkNanos(early);
            } else {
                send(producer, now);
            }
        }
        return (now - began) / 1e9;
    }

    private void sample(double warmUpSeconds, double seconds) throws InterruptedException {
        var producer = new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer());
        partitions = producer.partitionsFor(topic).size();
        Thread consumer = mode.equals("followed") ? startConsumer() : null;
        for (int i = 0; i < partitions; i++) send(producer, System.nanoTime());
        producer.flush();
        write(producer, warmUpSeconds);
        isCounting = true;
        System.out.println("counting");
        double took = 0;
        do {
            took += write(producer, seconds);
        } while (acknowledged.count == 0);
        isCounting = false;
        System.out.printf(Locale.ROOT, "{\"records_per_s\": %.1f, \"received_per_s\": %.1f, \"p50_ms\": %.3f, "
                + "\"p99_ms\": %.3f, \"end_to_end_p50_ms\": %.3f}%n", acknowledged.count / took, received.count / took,
                acknowledged.millisAt(50), acknowledged.millisAt(99), received.millisAt(50));
        isOver = true;
        producer.close(Duration.ZERO);
        if (consumer != null) consumer.join();
        System.out.println("closed");
    }

    public static void main(String[] arguments) throws Exception {
        System.setProperty("org.slf4j.simpleLogger.defaultLogLevel", "error");
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null;) {
            String[] words = line.split(" ");
            new DefaultLoad(words).sample(Double.parseDouble(words[5]), Double.parseDouble(words[6]));
        }
    }
}
