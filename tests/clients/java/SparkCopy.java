import org.apache.spark.sql.SparkSession;
import org.apache.spark.sql.streaming.Trigger;

/**
 * SparkCopy BOOTSTRAP DIRECTORY: a local Spark copies the topic "in" to "out" with Structured Streaming, and keeps its
 * checkpoints in DIRECTORY. Any failure of the query is final, including one for offsets that seem lost.
 */
public final class SparkCopy {
    public static void main(String[] args) throws Exception {
        SparkSession spark = SparkSession.builder()
                .master("local[2]")
                .config("spark.driver.host", "127.0.0.1")
                .config("spark.ui.enabled", false)
                .config("spark.log.level", "WARN")
                .getOrCreate();
        spark.readStream()
                .format("kafka")
                .option("kafka.bootstrap.servers", args[0])
                .option("subscribe", "in")
                .option("startingOffsets", "earliest")
                .option("failOnDataLoss", true)
                .load()
                .select("value")
                .writeStream()
                .format("kafka")
                .option("kafka.bootstrap.servers", args[0])
                .option("topic", "out")
                .option("checkpointLocation", args[1])
                .trigger(Trigger.ProcessingTime("2 seconds"))
                .start()
                .awaitTermination();
    }
}
