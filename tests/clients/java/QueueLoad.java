import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.IntToLongFunction;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * The load of tests/bench/suite/queues.py. Arguments: BOOTSTRAP TOPIC RECORDS, and one of
 *
 * <pre>
 * share GROUP...        writes the records, lets each group finish them, and prints the last group's records per second
 * backlog TARGET        stages full batches that become due in random order within 100 ms, and prints the deliveries per second
 * pending               stages small messages that are due in a day
 * </pre>
 */
public final class QueueLoad {
    private static final int MEMBERS = 8, KEYS = 10_000, RECORD_BYTES = 1024, SPREAD_MS = 100;
    private static final Duration POLL = Duration.ofMillis(100), PASS_MAX = Duration.ofSeconds(6);
    private static String bootstrap, topic;
    private static int records;

    private static KafkaProducer<byte[], byte[]> producer(int batchBytes) {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "batch.size", batchBytes);
        return new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
    }

    /** The first records are not timed, because the members are still joining. A slow group stops early. */
    private static double shareRate(String group) throws InterruptedException {
        AtomicLong count = new AtomicLong(), begun = new AtomicLong(), ended = new AtomicLong();
        int untimed = records / 10;
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "group.id", group);
        Thread[] members = new Thread[MEMBERS];
        Arrays.setAll(members, i -> new Thread(() -> {
            try (var member = new KafkaShareConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
                member.subscribe(List.of(topic));
                while (ended.get() == 0) {
                    long total = count.addAndGet(member.poll(POLL).count());
                    long now = System.nanoTime();
                    if (total >= untimed) begun.compareAndSet(0, now);
                    if (total >= records || (total >= untimed && now - begun.get() > PASS_MAX.toNanos()))
                        ended.compareAndSet(0, now);
                }
            }
        }));
        for (Thread member : members) member.start();
        for (Thread member : members) member.join();
        return (count.get() - untimed) * 1e9 / (ended.get() - begun.get());
    }

    private static double share(List<String> groups) throws InterruptedException {
        try (var producer = producer(128 << 10)) {
            byte[] value = new byte[RECORD_BYTES];
            for (int i = 0; i < records; i++) producer.send(new ProducerRecord<>(topic, ("k" + i % KEYS).getBytes(), value));
        }
        double rate = 0;
        for (String group : groups) rate = shareRate(group);
        return rate;
    }

    private static void stage(int valueBytes, int batchBytes, IntToLongFunction dueMs) {
        try (var producer = producer(batchBytes)) {
            for (int i = 0; i < records; i++) {
                long due = dueMs.applyAsLong(i);
                var record = new ProducerRecord<byte[], byte[]>(topic, new byte[valueBytes]);
                record.headers().add("flotilla-deliver-at", Long.toString(due).getBytes());
                producer.send(record);
            }
        }
    }

    private static double backlog(String target) {
        try (var producer = producer(RECORD_BYTES)) {
            producer.partitionsFor(topic); // Loading the client must not use up the delay.
        }
        long firstDue = System.currentTimeMillis() + 4000 + records / 10;
        Random random = new Random(1);
        stage(RECORD_BYTES, 512 << 10, i -> firstDue + random.nextInt(SPREAD_MS + 1));
        if (System.currentTimeMillis() > firstDue) throw new IllegalStateException("staging took longer than the delay");
        awaitDelivery(new TopicPartition(target, 0));
        return records * 1000.0 / (System.currentTimeMillis() - firstDue);
    }

    /** Watches the end offset, because a cold JVM consumes more slowly than the brokers deliver. */
    private static void awaitDelivery(TopicPartition target) {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap);
        try (var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            while (consumer.endOffsets(List.of(target)).get(target) < records)
                java.util.concurrent.locks.LockSupport.parkNanos(10_000_000);
        }
    }

    private static double pending() {
        long due = System.currentTimeMillis() + Duration.ofDays(1).toMillis();
        Random random = new Random(1);
        stage(Long.BYTES, 256 << 10, i -> due + random.nextInt(3_600_000));
        return records;
    }

    public static void main(String[] args) throws InterruptedException {
        bootstrap = args[0];
        topic = args[1];
        records = Integer.parseInt(args[2]);
        System.out.println(switch (args[3]) {
            case "share" -> share(List.of(args).subList(4, args.length));
            case "backlog" -> backlog(args[4]);
            case "pending" -> pending();
            default -> throw new IllegalArgumentException(args[3]);
        });
    }
}
