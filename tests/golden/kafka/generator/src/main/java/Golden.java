import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.io.PrintStream;
import java.lang.reflect.Method;
import java.lang.reflect.ParameterizedType;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.header.Header;
import org.apache.kafka.common.header.internals.RecordHeader;
import org.apache.kafka.common.message.RequestHeaderData;
import org.apache.kafka.common.message.ResponseHeaderData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.MessageUtil;
import org.apache.kafka.common.protocol.types.BoundField;
import org.apache.kafka.common.protocol.types.Field;
import org.apache.kafka.common.protocol.types.Schema;
import org.apache.kafka.common.protocol.types.TaggedFields;
import org.apache.kafka.common.protocol.types.Type;
import org.apache.kafka.common.record.TimestampType;
import org.apache.kafka.common.record.internal.BaseRecords;
import org.apache.kafka.common.record.internal.ControlRecordType;
import org.apache.kafka.common.record.internal.EndTransactionMarker;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.MemoryRecordsBuilder;
import org.apache.kafka.common.record.internal.Record;
import org.apache.kafka.common.record.internal.RecordBatch;
import org.apache.kafka.common.record.internal.SimpleRecord;

/**
 * Messages as Kafka's own classes write them, two of each (API, version, request or response): "full",
 * with no field at its default, and "empty", with every field at it and null where null may be. A line
 * has name, version, variant and the bytes in hexadecimal; the next one the values, as
 * proto/dump writes them without names.
 */
public final class Golden {
    private static final int[] KEYS = {
        0, 1, 2, 3, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23, 24, 25, 26, 27, 28,
        29, 30, 31, 32, 33, 34, 35, 36, 37, 38, 39, 40, 41, 42, 43, 44, 45, 46, 47, 48, 49, 50, 51,
        55, 57, 60, 61, 64, 65, 66, 68, 69, 74, 75, 76, 77, 78, 79, 88, 89, 90, 91, 92, 93
    };
    /* Records of __consumer_offsets: a key's type, its class, and the class and our name of the value. */
    private static final String[][] RECORDS = {
        {"1", "OffsetCommitKey", "OffsetCommitValue", "offset_commit_value"},
        {"2", "GroupMetadataKey", "GroupMetadataValue", "group_metadata_value"},
        {"3", "ConsumerGroupMetadataKey", "ConsumerGroupMetadataValue", "consumer_group_value"},
        {"5", "ConsumerGroupMemberMetadataKey", "ConsumerGroupMemberMetadataValue",
            "consumer_member_value"},
        {"6", "ConsumerGroupTargetAssignmentMetadataKey",
            "ConsumerGroupTargetAssignmentMetadataValue", "target_assignment_value"},
        {"7", "ConsumerGroupTargetAssignmentMemberKey", "ConsumerGroupTargetAssignmentMemberValue",
            "target_member_value"},
        {"8", "ConsumerGroupCurrentMemberAssignmentKey",
            "ConsumerGroupCurrentMemberAssignmentValue", "current_assignment_value"},
        {"10", "ShareGroupMemberMetadataKey", "ShareGroupMemberMetadataValue", "share_member_value"},
        {"11", "ShareGroupMetadataKey", "ShareGroupMetadataValue", "share_group_value"},
        {"14", "ShareGroupCurrentMemberAssignmentKey", "ShareGroupCurrentMemberAssignmentValue",
            "share_assignment_value"},
        {"15", "ShareGroupStatePartitionMetadataKey", "ShareGroupStatePartitionMetadataValue",
            "share_topics_value"},
        {"16", "ConsumerGroupRegularExpressionKey", "ConsumerGroupRegularExpressionValue",
            "regular_expression_value"},
        {"19", "StreamsGroupMemberMetadataKey",
            "StreamsGroupMemberMetadataValue", "streams_member_value"},
        {"21", "StreamsGroupTargetAssignmentMemberKey",
            "StreamsGroupTargetAssignmentMemberValue", "streams_tasks"},
        {"22", "StreamsGroupCurrentMemberAssignmentKey",
            "StreamsGroupCurrentMemberAssignmentValue", "streams_assignment_value"},
        {"23", "StreamsGroupTopologyKey",
            "StreamsGroupTopologyValue", "streams_topology"},
    };
    private static long counter;

    public static void main(String[] args) throws Exception {
        Path out = Path.of(args[0]);
        Files.createDirectories(out);
        for (int key : KEYS) writeApi(out, ApiKeys.forId(key));
        writeRecords(out);
        writeHeaders(out);
        writeBatches(out);
    }

    // ---- messages

    private static void writeApi(Path out, ApiKeys api) throws Exception {
        String stem = snake(api.name);
        try (PrintStream to = open(out.resolve(stem + ".txt"))) {
            short last = api.messageType.highestSupportedVersion(false);
            for (short v = api.messageType.lowestSupportedVersion(); v <= last; v++) {
                writeBoth(to, stem + "_request", v, () -> api.messageType.newRequest());
                writeBoth(to, stem + "_response", v, () -> api.messageType.newResponse());
            }
        }
    }

    private interface Maker {
        ApiMessage make() throws Exception;
    }

    private static void writeBoth(PrintStream to, String name, short version, Maker maker)
            throws Exception {
        counter = 0;
        ApiMessage full = maker.make();
        fill(full, version);
        write(to, name, version, "full", full);
        ApiMessage empty = maker.make();
        nullify(empty, version);
        write(to, name, version, "empty", empty);
    }

    private static void write(PrintStream to, String name, short version, String variant,
            ApiMessage message) throws Exception {
        ByteBuffer bytes = MessageUtil.toByteBufferAccessor(message, version).buffer();
        to.println(name + " v" + version + " " + variant + " " + hex(bytes));
        to.println("    " + text(message, version));
    }

    private static String text(ApiMessage message, short version) throws Exception {
        Class<?> converter = Class.forName(message.getClass().getName() + "JsonConverter");
        Method write = converter.getMethod("write", message.getClass(), short.class, boolean.class);
        JsonNode json = (JsonNode) write.invoke(null, message, version, false);
        StringBuilder text = new StringBuilder();
        dump(text, json, message);
        return text.toString();
    }

    // ---- records of __consumer_offsets

    private static void writeRecords(Path out) throws Exception {
        String generated = "org.apache.kafka.coordinator.group.generated.";
        try (PrintStream to = open(out.resolve("coordinator_records.txt"))) {
            for (String[] row : RECORDS) {
                writeKey(to, Short.parseShort(row[0]), Class.forName(generated + row[1]));
                Class<?> value = Class.forName(generated + row[2]);
                Maker maker = () -> (ApiMessage) value.getConstructor().newInstance();
                for (short v = 0; v <= maker.make().highestSupportedVersion(); v++)
                    writeBoth(to, row[3], v, maker);
            }
        }
    }

    /** The type stands in front of a key: together they are one message of ours. */
    private static void writeKey(PrintStream to, short type, Class<?> key) throws Exception {
        ApiMessage message = (ApiMessage) key.getConstructor().newInstance();
        counter = 0;
        fill(message, (short) 0);
        to.println("coordinator_key v0 " + key.getSimpleName() + " "
                + hex(MessageUtil.toCoordinatorTypePrefixedByteBuffer(message)));
        to.println("    {" + text(message, (short) 0) + "}");
    }

    private static Schema schemaOf(Object data, short version) throws Exception {
        Schema[] schemas = (Schema[]) data.getClass().getField("SCHEMAS").get(null);
        return schemas[version];
    }

    private static List<Field> fieldsOf(Object data, short version) throws Exception {
        List<Field> fields = new ArrayList<>();
        for (BoundField f : schemaOf(data, version).fields()) {
            if (f.def.type instanceof TaggedFields)
                fields.addAll(((TaggedFields) f.def.type).fields().values());
            else
                fields.add(f.def);
        }
        return fields;
    }

    private static Method setterOf(Object data, String field) {
        String name = "set" + camel(field, true);
        for (Method m : data.getClass().getMethods())
            if (m.getName().equals(name) && m.getParameterCount() == 1) return m;
        throw new IllegalStateException(data.getClass() + " has no " + name);
    }

    private static Object get(Object data, String field) throws Exception {
        return data.getClass().getMethod(camel(field, false)).invoke(data);
    }

    private static void fill(Object data, short version) throws Exception {
        for (Field f : fieldsOf(data, version)) {
            Method setter = setterOf(data, f.name);
            setter.invoke(data, valueFor(setter, f, get(data, f.name), version));
        }
    }

    private static void nullify(Object data, short version) throws Exception {
        for (Field f : fieldsOf(data, version)) {
            Method setter = setterOf(data, f.name);
            if (f.type.isNullable() && !setter.getParameterTypes()[0].isPrimitive())
                setter.invoke(data, (Object) null);
        }
    }

    private static Object valueFor(Method setter, Field f, Object before, short version)
            throws Exception {
        Class<?> type = setter.getParameterTypes()[0];
        if (type == boolean.class) return !(Boolean) before;
        if (List.class == type) {
            Class<?> element = (Class<?>) ((ParameterizedType) setter.getGenericParameterTypes()[0])
                    .getActualTypeArguments()[0];
            List<Object> list = new ArrayList<>();
            for (int i = 0; i < 2; i++) list.add(elementFor(element, f.name, version));
            return list;
        }
        if (Collection.class.isAssignableFrom(type)) {
            Class<?> element = (Class<?>) ((ParameterizedType) type.getGenericSuperclass())
                    .getActualTypeArguments()[0];
            @SuppressWarnings("unchecked")
            Collection<Object> list = (Collection<Object>) type.getConstructor().newInstance();
            for (int i = 0; i < 2; i++) list.add(elementFor(element, f.name, version));
            return list;
        }
        Object value = elementFor(type, f.name, version);
        return f.type == Type.UINT16 ? (Object) (int) (60_000 + counter) : value;
    }

    private static Object elementFor(Class<?> type, String name, short version) throws Exception {
        counter++;
        if (type == byte.class || type == Byte.class) return (byte) (counter % 100 + 1);
        if (type == short.class || type == Short.class) return (short) (1000 + counter);
        if (type == int.class || type == Integer.class) return (int) (100_000_000 + counter);
        if (type == long.class || type == Long.class) return (1L << 60) + counter;
        if (type == double.class) return 1024.5 + counter;
        if (type == String.class) return name.replace('_', '-') + "-\u00e9\"" + counter;
        if (type == Uuid.class) return new Uuid(0x0123456789ab4cdeL + counter, -counter);
        if (type == byte[].class) return new byte[] {0, (byte) counter, (byte) 0xff};
        if (BaseRecords.class.isAssignableFrom(type)) return plainBatch();
        Object nested = type.getConstructor().newInstance();
        fill(nested, version);
        return nested;
    }

    // ---- values as text, as proto/dump writes them

    private static void dump(StringBuilder out, JsonNode json, Object data) throws Exception {
        separate(out);
        out.append('{');
        for (Iterator<Map.Entry<String, JsonNode>> it = json.fields(); it.hasNext();) {
            Map.Entry<String, JsonNode> entry = it.next();
            String key = entry.getKey();
            if (data instanceof BaseRecords) continue;
            String getter = key.equals("recordsSizeInBytes") ? "records" : key;
            dumpValue(out, entry.getValue(), data.getClass().getMethod(getter).invoke(data));
        }
        out.append('}');
    }

    private static void dumpValue(StringBuilder out, JsonNode json, Object value) throws Exception {
        if (value instanceof Collection) {
            separate(out);
            out.append('[');
            Iterator<?> elements = ((Collection<?>) value).iterator();
            for (JsonNode element : json) dumpValue(out, element, elements.next());
            out.append(']');
        } else if (value == null) {
            word(out, "null");
        } else if (value instanceof BaseRecords) {
            word(out, ((BaseRecords) value).sizeInBytes() + " bytes");
        } else if (value instanceof byte[]) {
            word(out, of(ByteBuffer.wrap((byte[]) value)));
        } else if (value instanceof String) {
            word(out, quoted((String) value));
        } else if (json.isObject()) {
            dump(out, json, value);
        } else {
            word(out, value.toString());
        }
    }

    private static void separate(StringBuilder out) {
        if (out.length() > 0 && "{[".indexOf(out.charAt(out.length() - 1)) < 0) out.append(' ');
    }

    private static void word(StringBuilder out, String word) {
        separate(out);
        out.append(word);
    }

    private static String quoted(String text) {
        StringBuilder out = new StringBuilder("\"");
        for (byte b : text.getBytes(StandardCharsets.UTF_8)) {
            if (b >= ' ' && b <= '~' && b != '"' && b != '\\')
                out.append((char) b);
            else
                out.append(String.format("\\x%02x", b & 0xff));
        }
        return out.append('"').toString();
    }

    // ---- headers

    private static void writeHeaders(Path out) throws Exception {
        try (PrintStream to = open(out.resolve("header.txt"))) {
            for (int key : KEYS) {
                ApiKeys api = ApiKeys.forId(key);
                short last = api.messageType.highestSupportedVersion(false);
                for (short v = api.messageType.lowestSupportedVersion(); v <= last; v++) {
                    RequestHeaderData request = new RequestHeaderData().setRequestApiKey((short) key)
                            .setRequestApiVersion(v).setCorrelationId(1000 + key)
                            .setClientId(v % 2 == 0 ? "client-" + v : null);
                    header(to, "request_header", key, v, request, api.requestHeaderVersion(v));
                    ResponseHeaderData response =
                            new ResponseHeaderData().setCorrelationId(1000 + key);
                    header(to, "response_header", key, v, response, api.responseHeaderVersion(v));
                }
            }
        }
    }

    private static void header(PrintStream to, String name, int key, short version,
            ApiMessage header, short headerVersion) {
        ByteBuffer bytes = MessageUtil.toByteBufferAccessor(header, headerVersion).buffer();
        to.println(name + " " + key + " v" + version + " " + hex(bytes));
    }

    // ---- record batches

    private static SimpleRecord[] records() {
        Header[] headers = {new RecordHeader("trace", new byte[] {1, 2, 3}),
            new RecordHeader("empty", null)};
        return new SimpleRecord[] {
            new SimpleRecord(1_700_000_000_000L, bytes("key-1"), bytes("value-1"), headers),
            new SimpleRecord(1_700_000_000_700L, null, bytes("value-2")),
            new SimpleRecord(1_700_000_000_300L, bytes("key-3"), null),
            new SimpleRecord(1_700_000_000_400L, bytes(""), bytes("x".repeat(200))),
        };
    }

    private static byte[] bytes(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }

    private static MemoryRecords plainBatch() {
        return MemoryRecords.withIdempotentRecords(0L, Compression.NONE, 4711L, (short) 3, 17, -1,
                records());
    }

    private static void writeBatches(Path out) throws Exception {
        try (PrintStream to = open(out.resolve("batches.txt"))) {
            batch(to, "plain", plainBatch());
            batch(to, "plain-at-offset",
                    MemoryRecords.withRecords(1_000_000L, Compression.NONE, 42, records()));
            batch(to, "gzip", MemoryRecords.withRecords(7L, Compression.gzip().build(), records()));
            batch(to, "snappy", MemoryRecords.withRecords(7L, Compression.snappy().build(), records()));
            batch(to, "lz4", MemoryRecords.withRecords(7L, Compression.lz4().build(), records()));
            batch(to, "zstd", MemoryRecords.withRecords(7L, Compression.zstd().build(), records()));
            batch(to, "transactional", MemoryRecords.withTransactionalRecords(9L, Compression.NONE,
                    4711L, (short) 3, 21, 5, records()));
            batch(to, "append-time", appendTimeBatch());
            batch(to, "control", MemoryRecords.withEndTransactionMarker(11L, 1_700_000_000_999L, 6,
                    4711L, (short) 3, new EndTransactionMarker(ControlRecordType.COMMIT, 8)));
        }
    }

    private static MemoryRecords appendTimeBatch() {
        ByteBuffer buffer = ByteBuffer.allocate(2048);
        MemoryRecordsBuilder builder = MemoryRecords.builder(buffer, RecordBatch.CURRENT_MAGIC_VALUE,
                Compression.NONE, TimestampType.LOG_APPEND_TIME, 5L, 1_700_000_001_234L);
        for (SimpleRecord record : records()) builder.append(record);
        return builder.build();
    }

    private static void batch(PrintStream to, String name, MemoryRecords records) {
        to.println(name + " " + hex(records.buffer().duplicate()));
        StringBuilder text = new StringBuilder();
        for (RecordBatch b : records.batches()) {
            word(text, String.format("{%d %d %d %d %d %d %d %d %d %d}", b.baseOffset(),
                    b.partitionLeaderEpoch(), b.compressionType().id,
                    b.timestampType() == TimestampType.LOG_APPEND_TIME ? 1 : 0,
                    b.isTransactional() ? 1 : 0, b.isControlBatch() ? 1 : 0, b.maxTimestamp(),
                    b.producerId(), b.producerEpoch(), b.baseSequence()));
            for (Record r : b) {
                word(text, String.format("{%d %d %s %s", r.offset(), r.timestamp(), of(r.key()),
                        of(r.value())));
                for (Header h : r.headers())
                    text.append(' ').append(quoted(h.key())).append('=')
                            .append(h.value() == null ? "null" : of(ByteBuffer.wrap(h.value())));
                text.append('}');
            }
        }
        to.println("    " + text);
    }

    private static String of(ByteBuffer bytes) {
        return bytes == null ? "null" : "0x" + hex(bytes.duplicate());
    }

    // ---- text

    private static PrintStream open(Path path) throws IOException {
        return new PrintStream(Files.newOutputStream(path), false, StandardCharsets.UTF_8);
    }

    private static String hex(ByteBuffer bytes) {
        StringBuilder out = new StringBuilder();
        for (ByteBuffer b = bytes.duplicate(); b.hasRemaining();)
            out.append(String.format("%02x", b.get() & 0xff));
        return out.toString();
    }

    private static String snake(String name) {
        return name.replaceAll("(?<=[a-z0-9])(?=[A-Z])", "_").toLowerCase();
    }

    private static String camel(String name, boolean upperFirst) {
        StringBuilder out = new StringBuilder();
        boolean upper = upperFirst;
        for (char c : name.toCharArray()) {
            if (c == '_') {
                upper = true;
            } else {
                out.append(upper ? Character.toUpperCase(c) : c);
                upper = false;
            }
        }
        return out.toString();
    }
}
