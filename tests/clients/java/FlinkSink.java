import java.time.Duration;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.MapFunction;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.api.common.state.CheckpointListener;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.api.connector.source.util.ratelimit.RateLimiterStrategy;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.configuration.RestartStrategyOptions;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.datagen.source.DataGeneratorSource;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.sink.TransactionNamingStrategy;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/**
 * FlinkSink BOOTSTRAP TOPIC COUNT NAMING: a local Flink cluster writes the numbers below COUNT with the exactly-once
 * sink. The job fails twice, with an open transaction, and recovers from its last checkpoint. NAMING is INCREMENTING
 * (recovery fences the old transactions) or POOLING (it finds them with ListTransactions and DescribeProducers).
 */
public final class FlinkSink {
    private static final int FAILURES = 2;
    private static final AtomicInteger failures = new AtomicInteger();

    private static final class Fail implements MapFunction<String, String>, CheckpointListener {
        private int checkpoints;
        private int recordsSinceCheckpoint;

        @Override
        public String map(String value) {
            if (checkpoints >= 2 && ++recordsSinceCheckpoint == 20 && failures.get() < FAILURES) {
                throw new IllegalStateException("planned failure " + failures.incrementAndGet());
            }
            return value;
        }

        @Override
        public void notifyCheckpointComplete(long id) {
            checkpoints++;
        }
    }

    public static void main(String[] args) throws Exception {
        Configuration settings = new Configuration();
        settings.set(RestartStrategyOptions.RESTART_STRATEGY, "fixed-delay");
        settings.set(RestartStrategyOptions.RESTART_STRATEGY_FIXED_DELAY_ATTEMPTS, FAILURES); // any other one is final
        settings.set(RestartStrategyOptions.RESTART_STRATEGY_FIXED_DELAY_DELAY, Duration.ofMillis(100));
        StreamExecutionEnvironment flink = StreamExecutionEnvironment.createLocalEnvironment(1, settings);
        flink.enableCheckpointing(1000);
        var numbers = new DataGeneratorSource<>(
                String::valueOf, Long.parseLong(args[2]), RateLimiterStrategy.perSecond(200), Types.STRING);
        var records = KafkaRecordSerializationSchema.<String>builder()
                .setTopic(args[1])
                .setValueSerializationSchema(new SimpleStringSchema())
                .build();
        flink.fromSource(numbers, WatermarkStrategy.noWatermarks(), "numbers")
                .map(new Fail())
                .sinkTo(KafkaSink.<String>builder()
                        .setBootstrapServers(args[0])
                        .setRecordSerializer(records)
                        .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
                        .setTransactionalIdPrefix(args[1])
                        .setTransactionNamingStrategy(TransactionNamingStrategy.valueOf(args[3]))
                        .build());
        flink.execute();
        System.out.println("recovered " + failures + " times");
    }
}
