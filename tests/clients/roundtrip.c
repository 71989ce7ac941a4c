/* links: rdkafka */
/* roundtrip -- writes records with librdkafka (idempotent, acks=all) and reads them back: every
 * byte of key, value and headers, the timestamp, the order, and offsets dense from 0.
 *
 * The records follow from their number: empty ones and ones without value among them, lengths from 0
 * to some KiB, all byte values. Exit: 0 as written; 1 says what is not. */
#include <inttypes.h>

#include "tests/lib/c/kafka_client.h"

enum { VALUE_MAX = 4096, HEADERS_MAX = 3, TIMESTAMP_FIRST = 1600000000 };

struct roundtrip {
    const char *bootstrap, *topic_name, *codec;
    int64_t records, partitions;

    uint64_t delivered;
    int64_t *next; /* by partition: the offset that the next acknowledgement must have */
    bool is_wrong;
};

/* What record n holds. */
struct record {
    char key[32];
    size_t key_n;
    bool has_key, has_value;
    uint8_t value[VALUE_MAX];
    size_t value_n;
    size_t headers_n;
    int64_t timestamp;
};

static uint64_t scrambled(uint64_t n)
{
    n = (n ^ (n >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
    n = (n ^ (n >> 27)) * UINT64_C(0x94d049bb133111eb);
    return n ^ (n >> 31);
}

static void record_make(uint64_t n, struct record *r)
{
    uint64_t dice = scrambled(n + 1);
    *r =
        (struct record){ .has_key = dice % 5 != 0,
                         .has_value = dice % 97 != 0,
                         .headers_n = dice % 7 == 0 ? dice / 7 % (HEADERS_MAX + 1) : 0,
                         .timestamp = (TIMESTAMP_FIRST + (int64_t)n) * 1000 + (int64_t)(n % 1000) };
    r->key_n = (size_t)snprintf(r->key, sizeof r->key, "key-%" PRIu64, n % 1000);
    r->value_n = dice % 1000 == 7 ? VALUE_MAX : dice % 11 == 0 ? 0 : dice / 11 % 200;
    for (size_t i = 0; i < r->value_n; i++) /* compressible, and of every byte value */
        r->value[i] = (uint8_t)(i < 16 ? scrambled(n * 16 + i) : (n + i / 8) % 256);
    if (!r->has_value) r->value_n = 0;
}

static void wrong(struct roundtrip *t, int32_t partition, int64_t offset, const char *what)
{
    if (!t->is_wrong)
        fprintf(stderr, "%s-%" PRId32 " at %" PRId64 ": %s\n", t->topic_name, partition, offset,
                what);
    t->is_wrong = true;
}

/* ---- writing ---- */

static void on_delivery(rd_kafka_t *client, const rd_kafka_message_t *m, void *arg)
{
    struct roundtrip *t = arg;
    if (m->err != RD_KAFKA_RESP_ERR_NO_ERROR)
        wrong(t, m->partition, m->offset, rd_kafka_err2str(m->err));
    else if (m->offset != t->next[m->partition])
        wrong(t, m->partition, m->offset, "acknowledged out of turn");
    t->next[m->partition]++;
    t->delivered++;
}

static rd_kafka_headers_t *headers_of(const struct record *r)
{
    if (r->headers_n == 0) return NULL;
    rd_kafka_headers_t *headers = rd_kafka_headers_new(r->headers_n);
    for (size_t i = 0; i < r->headers_n; i++) {
        char name[32];
        snprintf(name, sizeof name, "h%zu", i);
        rd_kafka_header_add(headers, name, -1, i == 1 ? NULL : r->value,
                            i == 1 ? -1 : (ssize_t)i * 3);
    }
    return headers;
}

static rd_kafka_resp_err_t write_one(struct roundtrip *t, rd_kafka_t *client, uint64_t n)
{
    struct record r;
    record_make(n, &r);
    rd_kafka_headers_t *headers = headers_of(&r);
    rd_kafka_vu_t args[] = {
        { .vtype = RD_KAFKA_VTYPE_TOPIC, .u.cstr = t->topic_name },
        { .vtype = RD_KAFKA_VTYPE_PARTITION, .u.i32 = (int32_t)(n % (uint64_t)t->partitions) },
        { .vtype = RD_KAFKA_VTYPE_MSGFLAGS, .u.i = RD_KAFKA_MSG_F_COPY },
        { .vtype = RD_KAFKA_VTYPE_TIMESTAMP, .u.i64 = r.timestamp },
        { .vtype = RD_KAFKA_VTYPE_KEY,
          .u.mem = { r.has_key ? r.key : NULL, r.has_key ? r.key_n : 0 } },
        { .vtype = RD_KAFKA_VTYPE_VALUE, .u.mem = { r.has_value ? r.value : NULL, r.value_n } },
        { .vtype = RD_KAFKA_VTYPE_HEADERS, .u.headers = headers },
    };
    rd_kafka_error_t *error =
        rd_kafka_produceva(client, args, sizeof args / sizeof *args - (headers == NULL));
    rd_kafka_resp_err_t code =
        error == NULL ? RD_KAFKA_RESP_ERR_NO_ERROR : rd_kafka_error_code(error);
    if (error != NULL && headers != NULL) rd_kafka_headers_destroy(headers);
    if (error != NULL) rd_kafka_error_destroy(error);
    return code;
}

static void write_all(struct roundtrip *t)
{
    rd_kafka_conf_t *conf = conf_new(t->bootstrap);
    conf_set(conf, "enable.idempotence", "true");
    conf_set(conf, "compression.codec", t->codec);
    conf_set(conf, "linger.ms", "5");
    rd_kafka_conf_set_dr_msg_cb(conf, on_delivery);
    rd_kafka_conf_set_opaque(conf, t);
    rd_kafka_t *client = client_new(RD_KAFKA_PRODUCER, conf);
    for (uint64_t n = 0; n < (uint64_t)t->records && !t->is_wrong; n++) {
        rd_kafka_resp_err_t e;
        while ((e = write_one(t, client, n)) == RD_KAFKA_RESP_ERR__QUEUE_FULL)
            rd_kafka_poll(client, 10);
        if (e != RD_KAFKA_RESP_ERR_NO_ERROR) die("produce: %s", rd_kafka_err2str(e));
        rd_kafka_poll(client, 0);
    }
    rd_kafka_flush(client, 120000);
    if (t->delivered != (uint64_t)t->records) wrong(t, -1, -1, "not everything was acknowledged");
    rd_kafka_destroy(client);
}

/* ---- reading ---- */

static bool same_headers(const struct record *r, rd_kafka_message_t *m)
{
    rd_kafka_headers_t *headers = NULL;
    if (rd_kafka_message_headers(m, &headers) != RD_KAFKA_RESP_ERR_NO_ERROR)
        return r->headers_n == 0;
    if (rd_kafka_header_cnt(headers) != r->headers_n) return false;
    for (size_t i = 0; i < r->headers_n; i++) {
        const char *name;
        const void *value;
        size_t n;
        char expected[32];
        snprintf(expected, sizeof expected, "h%zu", i);
        if (rd_kafka_header_get_all(headers, i, &name, &value, &n) != RD_KAFKA_RESP_ERR_NO_ERROR ||
            strcmp(name, expected) != 0)
            return false;
        if (i == 1 ? value != NULL : n != i * 3 || memcmp(value, r->value, n) != 0) return false;
    }
    return true;
}

static void compare(struct roundtrip *t, rd_kafka_message_t *m, int64_t offset)
{
    struct record r;
    record_make((uint64_t)(offset * t->partitions + m->partition), &r);
    rd_kafka_timestamp_type_t kind;
    if (m->offset != offset)
        wrong(t, m->partition, m->offset, "the offsets are not dense");
    else if ((m->key != NULL) != r.has_key ||
             (r.has_key && (m->key_len != r.key_n || memcmp(m->key, r.key, r.key_n) != 0)))
        wrong(t, m->partition, m->offset, "another key");
    else if ((m->payload != NULL) != r.has_value || m->len != r.value_n ||
             (m->len > 0 && memcmp(m->payload, r.value, m->len) != 0))
        wrong(t, m->partition, m->offset, "another value");
    else if (!same_headers(&r, m))
        wrong(t, m->partition, m->offset, "other headers");
    else if (rd_kafka_message_timestamp(m, &kind) != r.timestamp ||
             kind != RD_KAFKA_TIMESTAMP_CREATE_TIME)
        wrong(t, m->partition, m->offset, "another timestamp");
}

static void read_partition(struct roundtrip *t, rd_kafka_topic_t *topic, int32_t partition)
{
    int64_t offset = 0;
    uint64_t until = now_us() + 120000000;
    if (rd_kafka_consume_start(topic, partition, RD_KAFKA_OFFSET_BEGINNING) != 0)
        die("consume: %s", rd_kafka_err2str(rd_kafka_last_error()));
    while (offset < t->next[partition] && !t->is_wrong) {
        rd_kafka_message_t *m = rd_kafka_consume(topic, partition, 1000);
        if (now_us() > until) wrong(t, partition, offset, "nothing more to read in two minutes");
        if (m == NULL) continue;
        if (m->err == RD_KAFKA_RESP_ERR_NO_ERROR) compare(t, m, offset++);
        rd_kafka_message_destroy(m);
    }
    rd_kafka_consume_stop(topic, partition);
}

static void read_all(struct roundtrip *t)
{
    rd_kafka_conf_t *conf = conf_new(t->bootstrap);
    conf_set(conf, "check.crcs", "true");
    rd_kafka_t *client = client_new(RD_KAFKA_CONSUMER, conf);
    rd_kafka_topic_t *topic = rd_kafka_topic_new(client, t->topic_name, NULL);
    for (int64_t i = 0; i < t->partitions; i++) read_partition(t, topic, (int32_t)i);
    rd_kafka_topic_destroy(topic);
    rd_kafka_destroy(client);
}

int main(int argc, char **argv)
{
    struct roundtrip t = { .codec = "none", .records = 100000, .partitions = 1 };
    const struct option_spec specs[] = {
        { "bootstrap", .text = &t.bootstrap, .meaning = "host:port,..." },
        { "topic", .text = &t.topic_name, .meaning = "an empty one" },
        { "codec", .text = &t.codec, .meaning = "none, gzip, snappy, lz4, zstd" },
        { "records", .number = &t.records, .meaning = "how many" },
        { "partitions", .number = &t.partitions, .meaning = "of the topic" },
    };
    options_read(argc, argv, specs, sizeof specs / sizeof *specs);
    if (t.bootstrap == NULL || t.topic_name == NULL || t.partitions < 1)
        options_help(argv[0], specs, sizeof specs / sizeof *specs);
    t.next = calloc((size_t)t.partitions, sizeof *t.next);
    if (t.next == NULL) die("no memory");
    uint64_t begun = now_us();
    write_all(&t);
    uint64_t written = now_us();
    if (!t.is_wrong) read_all(&t);
    printf("%s, %s: %" PRId64 " records written in %.1f s, read in %.1f s: %s\n", t.topic_name,
           t.codec, t.records, (double)(written - begun) / 1e6, (double)(now_us() - written) / 1e6,
           t.is_wrong ? "WRONG" : "as they were");
    free(t.next);
    return t.is_wrong ? 1 : 0;
}
