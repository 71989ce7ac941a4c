/* links: rdkafka */
/* bench_load writes or reads as fast as a cluster allows. bench_paced writes at a fixed rate.
 *
 *   --do write    writes for some time, with an idempotent producer and acks=all
 *   --do fill     writes a number of records in the same way, and waits for all of them
 *   --do ask      writes one record at a time, and measures each latency
 *   --do read     reads every partition from its start, until a number of records has arrived
 *   --do create   creates the topic, and retries until a cluster responds
 *
 * It prints "counting" when the measurement starts, and one line of JSON when it ends. SIGTERM ends
 * it early. cpu_s is this program's own CPU time. */
#include <inttypes.h>

#include "tests/bench/client.h"

struct bench {
    const char *bootstrap, *topic_name, *what, *certs, *codec;
    int64_t partitions, replication, bytes, seconds, warm_up_s, records, schema_id, linger_ms;

    rd_kafka_t *client;
    rd_kafka_topic_t *topic;
    char *value; /* `values_n` values, one after another */
    size_t values_n;
    uint64_t done;               /* acknowledged or read */
    uint64_t begun_us, first_us; /* the program; its first record */
    uint64_t counted_from_us, counted_from;
    double counted_from_cpu_s;
    uint32_t *took_us; /* of each record, if one by one */
    size_t took_n;
};

/* ---- what all of them need ---- */

static rd_kafka_conf_t *bench_conf(const struct bench *b)
{
    return conf_new_with_certs(b->bootstrap, b->certs);
}

static void client_open(struct bench *b, rd_kafka_type_t type, rd_kafka_conf_t *take_conf)
{
    b->client = client_new(type, take_conf);
    b->topic = topic_open(b->client, b->topic_name);
}

static void client_close(struct bench *b)
{
    rd_kafka_topic_destroy(b->topic);
    rd_kafka_destroy(b->client);
}

/* The warm-up ends: from here on it counts. */
static void count_from_here(struct bench *b)
{
    b->counted_from = b->done;
    b->counted_from_us = now_us();
    b->counted_from_cpu_s = cpu_seconds();
    printf("counting\n");
}

static void report(const struct bench *b)
{
    double seconds = (double)(now_us() - b->counted_from_us) / 1e6;
    uint64_t records = b->done - b->counted_from;
    printf("{\"records\": %" PRIu64 ", \"all_records\": %" PRIu64 ", \"seconds\": %.3f"
           ", \"records_per_s\": %.0f, \"mb_per_s\": %.2f, \"first_ms\": %" PRIu64
           ", \"cpu_s\": %.2f",
           records, b->done, seconds, (double)records / seconds,
           (double)records * (double)b->bytes / 1e6 / seconds, (b->first_us - b->begun_us) / 1000,
           cpu_seconds() - b->counted_from_cpu_s);
    print_percentiles("", b->took_us, b->took_n);
    printf("}\n");
}

/* ---- create ---- */

static rd_kafka_resp_err_t create_once(struct bench *b)
{
    char why[512];
    rd_kafka_NewTopic_t *topic = rd_kafka_NewTopic_new(b->topic_name, (int)b->partitions,
                                                       (int)b->replication, why, sizeof why);
    if (topic == NULL) die("%s: %s", b->topic_name, why);
    rd_kafka_AdminOptions_t *options =
        rd_kafka_AdminOptions_new(b->client, RD_KAFKA_ADMIN_OP_CREATETOPICS);
    rd_kafka_AdminOptions_set_operation_timeout(options, (int)b->seconds * 1000, why, sizeof why);
    rd_kafka_AdminOptions_set_request_timeout(options, (int)b->seconds * 1000 + CALL_MS, why,
                                              sizeof why);
    rd_kafka_queue_t *queue = rd_kafka_queue_new(b->client);
    rd_kafka_CreateTopics(b->client, &topic, 1, options, queue);
    rd_kafka_event_t *event = rd_kafka_queue_poll(queue, -1);
    rd_kafka_resp_err_t error = rd_kafka_event_error(event);
    if (error == RD_KAFKA_RESP_ERR_NO_ERROR) {
        size_t n;
        error = rd_kafka_topic_result_error(
            rd_kafka_CreateTopics_result_topics(rd_kafka_event_CreateTopics_result(event), &n)[0]);
    }
    rd_kafka_event_destroy(event);
    rd_kafka_queue_destroy(queue);
    rd_kafka_AdminOptions_destroy(options);
    rd_kafka_NewTopic_destroy(topic);
    return error;
}

/* No client_open: whoever only names a topic is given one, with as many partitions as the broker likes. */
static void create(struct bench *b)
{
    b->client = client_new(RD_KAFKA_PRODUCER, bench_conf(b));
    uint64_t until = b->begun_us + (uint64_t)b->seconds * 1000000;
    rd_kafka_resp_err_t error;
    while ((error = create_once(b)) != RD_KAFKA_RESP_ERR_NO_ERROR &&
           error != RD_KAFKA_RESP_ERR_TOPIC_ALREADY_EXISTS) {
        if (now_us() > until || end_is_asked)
            die("%s is not created: %s", b->topic_name, rd_kafka_err2str(error));
        sleep_ms(20);
    }
    printf("{\"created_ms\": %" PRIu64 "}\n", (now_us() - b->begun_us) / 1000);
    rd_kafka_destroy(b->client);
}

/* ---- write, ask ---- */

static void on_delivery(rd_kafka_t *client, const rd_kafka_message_t *m, void *arg)
{
    struct bench *b = arg;
    if (m->err == RD_KAFKA_RESP_ERR__PURGE_QUEUE || m->err == RD_KAFKA_RESP_ERR__PURGE_INFLIGHT)
        return;
    if (m->err != RD_KAFKA_RESP_ERR_NO_ERROR)
        die("%s-%" PRId32 ": %s", b->topic_name, m->partition, rd_kafka_err2str(m->err));
    if (b->done++ == 0) b->first_us = now_us();
}

/* JSON fields with random numbers. A compressor never sees a value twice in one batch. */
static void make_compressible_values(struct bench *b)
{
    enum { ALL_BYTES = 16 << 20, FIELD_BYTES_MAX = 32 };
    static const char *const names[] = { "customer", "order_id", "amount", "warehouse", "status" };
    b->values_n = ALL_BYTES / (size_t)b->bytes + 1;
    size_t size_bytes = b->values_n * (size_t)b->bytes;
    b->value = allocate_zeroed(size_bytes + FIELD_BYTES_MAX, 1);
    unsigned seed = 1;
    for (size_t at = 0, i = 0; at < size_bytes; i++)
        at += (size_t)snprintf(b->value + at, FIELD_BYTES_MAX, "\"%s\": %d, ",
                               names[i % (sizeof names / sizeof *names)], rand_r(&seed) % 10000);
}

static void make_one_value(struct bench *b)
{
    b->values_n = 1;
    b->value = allocate_zeroed((size_t)b->bytes, 1);
    for (int64_t i = 0; i < b->bytes; i++) b->value[i] = (char)('a' + i % 26);
    /* Confluent's wire format: a zero byte and the id. */
    for (int64_t i = 0; b->schema_id > 0 && i < 5 && i < b->bytes; i++)
        b->value[i] = (char)(b->schema_id >> (32 - 8 * i));
}

static void producer_open(struct bench *b, int64_t linger_ms, int64_t requests)
{
    rd_kafka_conf_t *conf = bench_conf(b);
    conf_set_producer(conf, linger_ms, requests);
    rd_kafka_conf_set_dr_msg_cb(conf, on_delivery);
    rd_kafka_conf_set_opaque(conf, b);
    if (b->codec != NULL) conf_set(conf, "compression.type", b->codec);
    client_open(b, RD_KAFKA_PRODUCER, conf);
    if (b->codec != NULL)
        make_compressible_values(b);
    else
        make_one_value(b);
}

static void producer_close(struct bench *b)
{
    rd_kafka_purge(b->client, RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_INFLIGHT);
    rd_kafka_flush(b->client, CALL_MS);
    client_close(b);
    free(b->value);
}

/* False: the queue is full. The value is not copied. */
static bool send_one(struct bench *b, uint64_t n)
{
    int32_t partition = (int32_t)(n % (uint64_t)b->partitions);
    char *value = b->value + n % b->values_n * (size_t)b->bytes;
    if (rd_kafka_produce(b->topic, partition, 0, value, (size_t)b->bytes, NULL, 0, NULL) == 0)
        return true;
    rd_kafka_resp_err_t why = rd_kafka_last_error();
    if (why != RD_KAFKA_RESP_ERR__QUEUE_FULL) die("produce: %s", rd_kafka_err2str(why));
    return false;
}

/* Between two looks at the clock so many records are handed over. */
static void write_until(struct bench *b, uint64_t until, uint64_t *n)
{
    while (now_us() < until && !end_is_asked) {
        bool is_full = false;
        for (int i = 0; i < 1000 && !is_full; i++) {
            is_full = !send_one(b, *n);
            *n += !is_full;
        }
        rd_kafka_poll(b->client, is_full ? 1 : 0);
    }
}

static void write_all(struct bench *b)
{
    uint64_t n = 0;
    producer_open(b, b->linger_ms, in_flight_limit(bench_conf(b), b->topic_name));
    write_until(b, now_us() + (uint64_t)b->warm_up_s * 1000000, &n);
    count_from_here(b);
    write_until(b, b->counted_from_us + (uint64_t)b->seconds * 1000000, &n);
    report(b);
    producer_close(b);
}

static void fill(struct bench *b)
{
    producer_open(b, b->linger_ms, in_flight_limit(bench_conf(b), b->topic_name));
    count_from_here(b);
    for (uint64_t n = 0; b->done < (uint64_t)b->records && !end_is_asked;) {
        while (n < (uint64_t)b->records && send_one(b, n)) n++;
        rd_kafka_poll(b->client, 1);
    }
    report(b);
    producer_close(b);
}

static bool ask_is_over(const struct bench *b, uint64_t now)
{
    return end_is_asked || b->took_n == (size_t)b->records ||
           now > b->counted_from_us + (uint64_t)b->seconds * 1000000;
}

static void ask_once(struct bench *b, uint64_t n)
{
    if (!send_one(b, n)) die("the queue is full of one record");
    while (b->done == n) rd_kafka_poll(b->client, 1000);
}

/* The first record finds the cluster and every partition's first its leader: they do not count. */
static void ask_all(struct bench *b)
{
    b->took_us = allocate_zeroed((size_t)b->records, sizeof *b->took_us);
    producer_open(b, 0, 1);
    uint64_t n = 0;
    while (n < (uint64_t)b->partitions) ask_once(b, n++);
    count_from_here(b);
    for (uint64_t now = now_us(), then; !ask_is_over(b, now); now = then) {
        ask_once(b, n++);
        then = now_us();
        b->took_us[b->took_n++] = (uint32_t)(then - now);
    }
    report(b);
    producer_close(b);
    free(b->took_us);
}

/* ---- read ---- */

static void on_record(rd_kafka_message_t *message, void *arg)
{
    struct bench *b = arg;
    if (message->err != RD_KAFKA_RESP_ERR_NO_ERROR)
        die("%s: %s", b->topic_name, rd_kafka_message_errstr(message));
    if (b->done++ == 0) b->first_us = now_us();
}

static void read_all(struct bench *b)
{
    rd_kafka_conf_t *conf = bench_conf(b);
    conf_set_consumer(conf);
    client_open(b, RD_KAFKA_CONSUMER, conf);
    count_from_here(b);
    rd_kafka_queue_t *queue =
        consumer_start(b->client, b->topic, b->partitions, RD_KAFKA_OFFSET_BEGINNING);
    uint64_t until = now_us() + (uint64_t)b->seconds * 1000000;
    while (b->done < (uint64_t)b->records && now_us() < until && !end_is_asked)
        rd_kafka_consume_callback_queue(queue, 1000, on_record, b);
    report(b);
    for (int32_t p = 0; p < b->partitions; p++) rd_kafka_consume_stop(b->topic, p);
    rd_kafka_queue_destroy(queue);
    client_close(b);
}

int main(int argc, char **argv)
{
    struct bench b = { .partitions = 12,
                       .replication = 3,
                       .bytes = 1024,
                       .seconds = 10,
                       .records = 1000000,
                       .linger_ms = 5,
                       .begun_us = now_us() };
    const struct option_spec specs[] = {
        { "bootstrap", .text = &b.bootstrap, .meaning = "host:port,..." },
        { "certs", .text = &b.certs, .meaning = "use TLS, with the files in this directory" },
        { "topic", .text = &b.topic_name, .meaning = "which" },
        { "do", .text = &b.what, .meaning = "write, fill, ask, read, create" },
        { "partitions", .number = &b.partitions, .meaning = "of the topic" },
        { "replication", .number = &b.replication, .meaning = "create" },
        { "bytes", .number = &b.bytes, .meaning = "of a value" },
        { "codec", .text = &b.codec, .meaning = "compress values that resemble JSON" },
        { "schema-id", .number = &b.schema_id, .meaning = "that each value begins with; 0: none" },
        { "seconds", .number = &b.seconds, .meaning = "at most so long" },
        { "warm-up", .number = &b.warm_up_s, .meaning = "write: seconds before it counts" },
        { "records", .number = &b.records, .meaning = "fill, ask, read: at most so many" },
        { "linger-ms", .number = &b.linger_ms, .meaning = "write: a batch waits for more" },
    };
    static const struct {
        const char *name;
        void (*run)(struct bench *b);
    } doings[] = { { "write", write_all },
                   { "fill", fill },
                   { "ask", ask_all },
                   { "read", read_all },
                   { "create", create } };
    options_read(argc, argv, specs, sizeof specs / sizeof *specs);
    size_t d = 0, n = sizeof doings / sizeof *doings;
    while (d < n && (b.what == NULL || strcmp(b.what, doings[d].name) != 0)) d++;
    if (b.bootstrap == NULL || b.topic_name == NULL || d == n || b.partitions < 1 || b.bytes < 1 ||
        b.records < 1)
        options_help(argv[0], specs, sizeof specs / sizeof *specs);
    setvbuf(stdout, NULL, _IOLBF, 0);
    end_on_signals();
    doings[d].run(&b);
    return 0;
}
