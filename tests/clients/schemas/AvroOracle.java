import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;

/** Reads a reader's and a writer's schema from each line, and prints Apache Avro's verdict. */
public class AvroOracle {
    static String verdict(Schema reader, Schema writer) {
        return SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getType().name();
    }

    public static void main(String[] arguments) throws IOException {
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            String[] pair = line.split("\t");
            System.out.println(verdict(new Schema.Parser().parse(pair[0]), new Schema.Parser().parse(pair[1])));
        }
    }
}
