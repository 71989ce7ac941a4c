import static org.junit.jupiter.api.Assertions.assertEquals;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

class OrdersTest {
    static final FlotillaContainer flotilla =
            new FlotillaContainer("flotilla:latest").withInit("flotilla topic create orders --partitions 3");

    @BeforeAll
    static void start() {
        flotilla.start();
    }

    @AfterAll
    static void stop() {
        flotilla.stop();
    }

    @Test
    void anOrderComesBack() throws Exception {
        String bootstrap = flotilla.getBootstrapServers();
        Map<String, Object> producing = Map.of("bootstrap.servers", bootstrap);
        try (var producer = new KafkaProducer<>(producing, new StringSerializer(), new StringSerializer())) {
            assertEquals(3, producer.partitionsFor("orders").size());
            producer.send(new ProducerRecord<>("orders", "first order")).get();
        }

        Map<String, Object> consuming =
                Map.of("bootstrap.servers", bootstrap, "group.id", "billing", "auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(consuming, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("orders"));
            assertEquals("first order", consumer.poll(Duration.ofSeconds(60)).iterator().next().value());
        }
    }
}
