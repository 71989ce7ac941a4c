import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Future;
import java.util.stream.Collectors;
import javax.security.auth.callback.Callback;
import javax.security.auth.login.AppConfigurationEntry;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ConsumerGroupDescription;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.RecordsToDelete;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.security.auth.AuthenticateCallbackHandler;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerToken;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerTokenCallback;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Kafka's own client, from 2.8 on, as a client of the matrix; docs/development/testing.md says what the lines mean. */
public final class Client {
    private static final int KEYS = 24;
    private static final Duration PATIENCE = Duration.ofSeconds(30), PAUSE = Duration.ofMillis(100);
    private final String bootstrap;
    private final Admin admin;
    private KafkaProducer<String, String> writer; // of one codec
    private String codec;
    private KafkaConsumer<String, String> member;

    private Client(String bootstrap) {
        this.bootstrap = bootstrap;
        this.admin = Admin.create(with());
    }

    public static void main(String[] args) throws Exception {
        Client client = new Client(args[0]);
        BufferedReader commands = new BufferedReader(new InputStreamReader(System.in));
        while (true) {
            if (client.member != null && !commands.ready()) {
                client.read();
                continue;
            }
            String line = commands.readLine();
            if (line == null) break;
            System.out.println(client.obey(line.split(" ")));
        }
        if (client.member != null) client.member.close();
        if (client.writer != null) client.writer.close();
        client.admin.close();
    }

    private String obey(String[] words) {
        try {
            Object answer = switch (words[0]) {
                case "create" -> create(words[1], Integer.parseInt(words[2]), Short.parseShort(words[3]));
                case "produce" -> produce(words[1], words[2], Integer.parseInt(words[3]), Integer.parseInt(words[4]));
                case "consume" -> consume(words[1], words[2]);
                case "leave" -> leave();
                case "seek" -> seek(new TopicPartition(words[1], Integer.parseInt(words[2])), Long.parseLong(words[3]));
                case "delete" -> delete(new TopicPartition(words[1], Integer.parseInt(words[2])), Long.parseLong(words[3]));
                case "describe" -> describe(words[1], words[2]);
                default -> null;
            };
            return answer == null ? "no" : "ok " + answer;
        } catch (Exception e) {
            return "error " + e.toString().replace('\n', ' ');
        }
    }

    private Map<String, Object> with(Object... more) {
        Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", bootstrap));
        for (int i = 0; i < more.length; i += 2) settings.put((String) more[i], more[i + 1]);
        System.getenv().getOrDefault("SECURITY_JAVA", "").lines() // from tests/clients/security
                .map(line -> line.split("=", 2)).forEach(pair -> settings.put(pair[0], pair[1]));
        return settings;
    }

    /** Supplies the token of OAUTHBEARER. The handler for token endpoints exists only from version 3.1. */
    public static final class FixedToken implements AuthenticateCallbackHandler, OAuthBearerToken {
        private final long startMs = System.currentTimeMillis();

        public void configure(Map<String, ?> settings, String mechanism, List<AppConfigurationEntry> jaas) {}
        public void handle(Callback[] callbacks) {
            for (Callback callback : callbacks) if (callback instanceof OAuthBearerTokenCallback c) c.token(this);
        }
        public void close() {}
        public String value() { return System.getenv("SECURITY_SECRET"); }
        public Set<String> scope() { return Set.of(); }
        public long lifetimeMs() { return startMs + 3_600_000; }
        public String principalName() { return System.getenv("SECURITY_USER"); }
        public Long startTimeMs() { return startMs; }
    }

    private String create(String topic, int partitions, short replicas) throws Exception {
        admin.createTopics(List.of(new NewTopic(topic, partitions, replicas))).all().get();
        return "";
    }

    private String produce(String topic, String wanted, int first, int count) throws Exception {
        if (!wanted.equals(codec)) {
            if (writer != null) writer.close();
            writer = new KafkaProducer<>(with("compression.type", wanted, "linger.ms", 5, "enable.idempotence", true, "acks", "all"),
                    new StringSerializer(), new StringSerializer());
            codec = wanted;
        }
        List<Future<?>> sent = new ArrayList<>();
        for (int n = first; n < first + count; n++) {
            ProducerRecord<String, String> record = new ProducerRecord<>(topic, "k" + n % KEYS, "v" + n);
            record.headers().add("first", Integer.toString(first).getBytes());
            sent.add(writer.send(record));
        }
        for (Future<?> answer : sent) answer.get();
        return "";
    }

    private KafkaConsumer<String, String> reader(Object... more) {
        return new KafkaConsumer<>(with(more), new StringDeserializer(), new StringDeserializer());
    }

    private String consume(String group, String topic) {
        boolean isNext = "consumer".equals(System.getenv("GROUP_PROTOCOL")); // its timeouts are the broker's
        member = isNext
                ? reader("group.id", group, "enable.auto.commit", false, "auto.offset.reset", "earliest", "group.protocol", "consumer")
                : reader("group.id", group, "enable.auto.commit", false, "auto.offset.reset", "earliest",
                        "session.timeout.ms", 6000, "heartbeat.interval.ms", 500);
        member.subscribe(List.of(topic));
        return "";
    }

    private void read() {
        Map<TopicPartition, OffsetAndMetadata> places = new HashMap<>();
        for (ConsumerRecord<String, String> r : member.poll(PAUSE)) {
            System.out.println("got " + r.partition() + " " + r.offset() + " " + r.timestamp() + " " + r.key() + " " + r.value() + " "
                    + new String(r.headers().lastHeader("first").value()));
            places.put(new TopicPartition(r.topic(), r.partition()), new OffsetAndMetadata(r.offset() + 1));
        }
        if (places.isEmpty()) return;
        try {
            member.commitSync(places);
            places.forEach((place, to) -> System.out.println("committed " + place.partition() + " " + to.offset()));
        } catch (KafkaException e) { // while the consumer group rebalances: its next reader gets them, too
            System.err.println(e);
        }
    }

    private String leave() {
        member.close();
        member = null;
        return "";
    }

    private Object seek(TopicPartition place, long time) {
        try (KafkaConsumer<String, String> reader = reader()) {
            reader.assign(List.of(place));
            reader.seek(place, reader.offsetsForTimes(Map.of(place, time)).get(place).offset());
            return reader.poll(PATIENCE).iterator().next().offset();
        }
    }

    private Object delete(TopicPartition place, long offset) throws Exception {
        return admin.deleteRecords(Map.of(place, RecordsToDelete.beforeOffset(offset))).lowWatermarks().get(place).get().lowWatermark();
    }

    private String describe(String topic, String group) throws Exception {
        ConsumerGroupDescription found = admin.describeConsumerGroups(List.of(group)).all().get().get(group);
        long committed = admin.listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata().get().values().stream()
                .collect(Collectors.summingLong(OffsetAndMetadata::offset));
        try (KafkaConsumer<String, String> reader = reader()) {
            return "brokers=" + admin.describeCluster().nodes().get().size() + " partitions=" + reader.partitionsFor(topic).size()
                    + " replicas=" + reader.partitionsFor(topic).get(0).replicas().length + " state=" + state(found)
                    + " members=" + found.members().size() + " committed=" + committed;
        }
    }

    /** Its type changed in 4.0, its words did not. */
    private static Object state(ConsumerGroupDescription found) throws ReflectiveOperationException {
        try {
            return ConsumerGroupDescription.class.getMethod("groupState").invoke(found);
        } catch (NoSuchMethodException e) {
            return ConsumerGroupDescription.class.getMethod("state").invoke(found);
        }
    }
}
