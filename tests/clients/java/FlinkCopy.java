import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.configuration.RestartStrategyOptions;
import org.apache.flink.configuration.StateRecoveryOptions;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.core.execution.JobClient;
import org.apache.flink.core.execution.SavepointFormatType;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/**
 * FlinkCopy BOOTSTRAP SINK_UID DIRECTORY [SAVEPOINT]: a local Flink cluster copies the topic "in" to "out", exactly
 * once. When its standard input ends, it stops with a savepoint in DIRECTORY, and prints its path. Any failure of the
 * job is final.
 */
public final class FlinkCopy {
    public static void main(String[] args) throws Exception {
        Configuration settings = new Configuration();
        settings.set(RestartStrategyOptions.RESTART_STRATEGY, "none");
        if (args.length > 3) {
            settings.set(StateRecoveryOptions.SAVEPOINT_PATH, args[3]);
            settings.set(StateRecoveryOptions.SAVEPOINT_IGNORE_UNCLAIMED_STATE, true); // --allowNonRestoredState
        }
        StreamExecutionEnvironment flink = StreamExecutionEnvironment.createLocalEnvironment(1, settings);
        flink.enableCheckpointing(2000);
        var source = KafkaSource.<String>builder()
                .setBootstrapServers(args[0])
                .setTopics("in")
                .setGroupId("flink")
                .setValueOnlyDeserializer(new SimpleStringSchema())
                .build();
        var sink = KafkaSink.<String>builder()
                .setBootstrapServers(args[0])
                .setRecordSerializer(KafkaRecordSerializationSchema.<String>builder()
                        .setTopic("out")
                        .setValueSerializationSchema(new SimpleStringSchema())
                        .build())
                .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
                .setTransactionalIdPrefix("flink")
                .setProperty("transaction.timeout.ms", "600000")
                .build();
        flink.fromSource(source, WatermarkStrategy.noWatermarks(), "in").uid("source").sinkTo(sink).uid(args[1]);
        JobClient job = flink.executeAsync();
        job.getJobExecutionResult().whenComplete((result, failure) -> {
            if (failure != null) {
                failure.printStackTrace();
                Runtime.getRuntime().halt(1);
            }
        });
        System.in.readAllBytes();
        System.out.println(job.stopWithSavepoint(false, "file://" + args[2], SavepointFormatType.CANONICAL).get());
        System.exit(0);
    }
}
