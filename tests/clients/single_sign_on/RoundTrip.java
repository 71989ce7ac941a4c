import java.io.FileReader;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.errors.TopicAuthorizationException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** RoundTrip PROPERTIES NEW_TOPIC FORBIDDEN_TOPIC: creates, writes and reads the first, and tries to read the second. */
public class RoundTrip {
    public static void main(String[] args) throws Exception {
        Properties settings = new Properties();
        settings.load(new FileReader(args[0]));
        String topic = args[1];
        try (Admin admin = Admin.create(settings);
             var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            admin.createTopics(List.of(new NewTopic(topic, 1, (short) 1))).all().get();
            producer.send(new ProducerRecord<>(topic, "from Java")).get();
            settings.put("group.id", topic);
            settings.put("group.protocol", "consumer");
            settings.put("auto.offset.reset", "earliest");
            for (String name : List.of(topic, args[2])) {
                System.out.println(name + ": " + readOne(settings, name));
            }
        }
    }

    private static String readOne(Properties settings, String topic) {
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (true) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) return record.value();
            }
        } catch (TopicAuthorizationException denied) {
            return "denied";
        }
    }
}
