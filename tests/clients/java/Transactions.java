import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Transactions BOOTSTRAP TOPIC: the script of tests/clients/transactions, with Kafka's own client. */
public final class Transactions {
    private static KafkaProducer<String, String> open(String bootstrap, String topic) {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "transactional.id", topic);
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        producer.initTransactions();
        return producer;
    }

    private static void write(KafkaProducer<String, String> producer, String topic, String value) throws Exception {
        producer.beginTransaction();
        producer.send(new ProducerRecord<>(topic, value)).get();
    }

    private static void read(String bootstrap, String topic) {
        Map<String, Object> settings =
                Map.of("bootstrap.servers", bootstrap, "auto.offset.reset", "earliest", "isolation.level", "read_committed");
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.assign(List.of(new TopicPartition(topic, 0)));
            while (true) {
                for (ConsumerRecord<String, String> record : consumer.poll(Duration.ofSeconds(1))) {
                    System.out.println("read " + record.value());
                    if (record.value().equals("last")) return;
                }
            }
        }
    }

    public static void main(String[] args) throws Exception {
        String bootstrap = args[0], topic = args[1];
        var zombie = open(bootstrap, topic);
        write(zombie, topic, "committed");
        zombie.commitTransaction();
        write(zombie, topic, "aborted");
        zombie.abortTransaction();
        write(zombie, topic, "fenced");
        var successor = open(bootstrap, topic);
        try {
            zombie.commitTransaction();
        } catch (KafkaException e) {
            System.out.println("rejected " + e);
        }
        write(successor, topic, "last");
        successor.commitTransaction();
        read(bootstrap, topic);
    }
}
