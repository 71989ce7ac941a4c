/* links: rdkafka */
/* load -- writes unique records at a steady rate, spread evenly over partitions, and keeps what it is
 * told about each of them.
 *
 * One history file (tests/lib/c/history.h), one line a record: acked, refused or unknown. To stdout,
 * for who steers it: `progress ACKED MS` ten times a second (for so long the most silent partition has
 * acknowledged nothing), `gap MS` when one partition's
 * acknowledgements come again after a silence, at the end one line of JSON. SIGTERM ends the writing;
 * then it waits for outcomes.
 *
 * A broker that hangs, or is cut off, ends no connection: its clients learn by their own timeout, which
 * librdkafka looks at once a second. So a silence that they notice takes up to a second longer than its
 * cause; with librdkafka's 60 s, or Kafka's 30 s, it takes those.
 *
 * librdkafka counts what is in flight a partition under idempotence, and its threads spin while that
 * is at the limit: linger keeps the batches few. */
#include <inttypes.h>
#include <stdatomic.h>

#include "tests/lib/c/history.h"
#include "tests/lib/c/kafka_client.h"

enum { PRODUCERS_MAX = 64, PARTITIONS_MAX = 1000, PROGRESS_MS = 100 };

struct load {
    const char *bootstrap, *topic, *out_path, *codec;
    int64_t partitions, producers, rate, seconds, bytes, drain_s, limit, linger_ms, timeout_ms,
        gap_ms;
    bool is_plain, is_impatient;

    FILE *out;
    struct producer {
        struct load *load;
        rd_kafka_t *client;
        rd_kafka_topic_t *topic;
        uint32_t number;
        uint64_t n;
    } producer[PRODUCERS_MAX];
    uint64_t run; /* makes values of different runs differ */
    uint64_t sent, acked, unknown, refused;
    uint64_t begun_us, first_acked_us, acked_us, written_until_us;
    uint64_t gap_longest_us;                     /* without an acknowledgement of any partition */
    uint64_t partition_acked_us[PARTITIONS_MAX]; /* the last one of each */
    uint64_t partition_gap_longest_us;
    char fatal[512];
};

/* What is known of a record until its outcome comes. */
struct record {
    struct producer *producer;
    uint64_t n, hash;
    int32_t partition;
};

static void note_gap_of(struct load *l, int32_t partition, uint64_t now)
{
    uint64_t last = l->partition_acked_us[partition], gap = last == 0 ? 0 : now - last;
    if (gap > l->partition_gap_longest_us) l->partition_gap_longest_us = gap;
    if (gap >= (uint64_t)l->gap_ms * 1000) printf("gap %" PRIu64 "\n", gap / 1000);
    l->partition_acked_us[partition] = now;
}

static void note_gap(struct load *l, uint64_t now)
{
    uint64_t gap = l->acked_us == 0 ? 0 : now - l->acked_us;
    if (gap > l->gap_longest_us) l->gap_longest_us = gap;
}

static void on_delivery(rd_kafka_t *client, const rd_kafka_message_t *m, void *arg)
{
    struct record *r = m->_private;
    struct load *l = r->producer->load;
    uint64_t now = now_us();
    const char *outcome;
    if (m->err == RD_KAFKA_RESP_ERR_NO_ERROR) {
        outcome = "acked";
        l->acked++;
        note_gap(l, now);
        note_gap_of(l, r->partition, now);
        if (l->first_acked_us == 0) l->first_acked_us = now;
        l->acked_us = now;
    } else if (rd_kafka_message_status(m) == RD_KAFKA_MSG_STATUS_NOT_PERSISTED) {
        outcome = "refused";
        l->refused++;
    } else {
        outcome = "unknown";
        l->unknown++;
    }
    fprintf(l->out, "%s 0 %" PRId32 " %" PRIu32 " %" PRIu64 " %016" PRIx64, outcome, r->partition,
            r->producer->number, r->n, r->hash);
    /* librdkafka names no offset where a later acknowledgement covered this one */
    if (m->err == RD_KAFKA_RESP_ERR_NO_ERROR)
        fprintf(l->out, " %" PRId64, m->offset < 0 ? -1 : m->offset);
    fputc('\n', l->out);
    free(r);
}

static void on_error(rd_kafka_t *client, int error, const char *reason, void *arg)
{
    struct load *l = arg;
    if (error != RD_KAFKA_RESP_ERR__FATAL || l->fatal[0] != '\0') return;
    char why[480];
    rd_kafka_resp_err_t cause = rd_kafka_fatal_error(client, why, sizeof why);
    snprintf(l->fatal, sizeof l->fatal, "%s", why);
    for (char *c = l->fatal; *c != '\0'; c++) {
        if (*c == '"' || *c == '\\' || (unsigned char)*c < ' ') *c = '\'';
    }
    fprintf(stderr, "fatal: %s: %s\n", rd_kafka_err2name(cause), why);
}

static void producer_open(struct load *l, uint32_t number)
{
    struct producer *p = &l->producer[number];
    rd_kafka_conf_t *conf = conf_new(l->bootstrap);
    conf_set(conf, "enable.idempotence", l->is_plain ? "false" : "true");
    conf_set(conf, "acks", "all");
    conf_set(conf, "compression.codec", l->codec);
    conf_set_number(conf, "linger.ms", l->linger_ms);
    conf_set_number(conf, "request.timeout.ms", l->timeout_ms);
    conf_set_number(conf, "socket.timeout.ms", l->timeout_ms);
    conf_set_number(conf, "message.timeout.ms", l->is_impatient ? l->timeout_ms : 120000);
    if (l->is_impatient) conf_set(conf, "retries", "0");
    conf_set(conf, "queue.buffering.max.messages", "1000000");
    rd_kafka_conf_set_dr_msg_cb(conf, on_delivery);
    rd_kafka_conf_set_error_cb(conf, on_error);
    rd_kafka_conf_set_opaque(conf, l);
    *p = (struct producer){ .load = l, .number = number };
    p->client = client_new(RD_KAFKA_PRODUCER, conf);
    p->topic = rd_kafka_topic_new(p->client, l->topic, NULL);
    if (p->topic == NULL) die("%s: %s", l->topic, rd_kafka_err2str(rd_kafka_last_error()));
    fprintf(l->out, "producer %" PRIu32 " %s\n", number, l->is_plain ? "plain" : "idempotent");
}

/* False: the queue is full, or the client has ended. */
static bool send_one(struct producer *p)
{
    struct load *l = p->load;
    char key[64], value[1 << 16];
    int key_n = snprintf(key, sizeof key, "%" PRIx64 "-%" PRIu32, l->run, p->number);
    int head = snprintf(value, sizeof value, "%s-%" PRIu64 "-", key, p->n);
    for (int64_t i = head; i < l->bytes; i++) value[i] = (char)('a' + (p->n + (uint64_t)i) % 26);
    size_t value_n = (size_t)(head < l->bytes ? l->bytes : head);
    struct record *r = malloc(sizeof *r);
    if (r == NULL) die("no memory");
    *r = (struct record){ .producer = p,
                          .n = p->n,
                          .partition = (int32_t)(p->n % (uint64_t)l->partitions) };
    r->hash = history_hash(key, (size_t)key_n, value, value_n);
    if (rd_kafka_produce(p->topic, r->partition, RD_KAFKA_MSG_F_COPY, value, value_n, key,
                         (size_t)key_n, r) != 0) {
        rd_kafka_resp_err_t why = rd_kafka_last_error();
        free(r);
        if (why != RD_KAFKA_RESP_ERR__QUEUE_FULL && why != RD_KAFKA_RESP_ERR__FATAL)
            die("produce: %s", rd_kafka_err2str(why));
        return false;
    }
    p->n++;
    l->sent++;
    return true;
}

static void poll_all(struct load *l, int wait_ms)
{
    for (int64_t i = 0; i < l->producers; i++)
        rd_kafka_poll(l->producer[i].client, i == 0 ? wait_ms : 0);
}

static void show_progress(struct load *l, uint64_t now, uint64_t *next)
{
    if (now < *next) return;
    uint64_t oldest_us = now;
    for (size_t i = 0; i < sizeof l->partition_acked_us / sizeof *l->partition_acked_us; i++)
        if (l->partition_acked_us[i] != 0 && l->partition_acked_us[i] < oldest_us)
            oldest_us = l->partition_acked_us[i];
    printf("progress %" PRIu64 " %" PRIu64 "\n", l->acked, (now - oldest_us) / 1000);
    fflush(stdout);
    *next = now + PROGRESS_MS * 1000;
}

static bool is_over(const struct load *l, uint64_t now)
{
    return end_is_asked || l->fatal[0] != '\0' ||
           (l->seconds > 0 && now - l->begun_us >= (uint64_t)l->seconds * 1000000) ||
           (l->limit > 0 && l->sent >= (uint64_t)l->limit);
}

/* A steady rate: what time has earned and is not sent yet goes out now, spread over the producers. */
static void write_all(struct load *l)
{
    uint64_t next = 0;
    for (uint64_t now = now_us(); !is_over(l, now); now = now_us()) {
        uint64_t earned = (now - l->begun_us) * (uint64_t)l->rate / 1000000;
        while (l->sent < earned && (l->limit == 0 || l->sent < (uint64_t)l->limit) &&
               send_one(&l->producer[l->sent % (uint64_t)l->producers]));
        poll_all(l, 2);
        show_progress(l, now, &next);
    }
    l->written_until_us = now_us();
}

static bool is_settled(const struct load *l)
{
    return l->acked + l->unknown + l->refused == l->sent;
}

/* Every record gets its outcome: what has none in time is given up, and the client says how. */
static void drain(struct load *l)
{
    uint64_t until = now_us() + (uint64_t)l->drain_s * 1000000, next = 0;
    while (!is_settled(l) && now_us() < until && l->fatal[0] == '\0') {
        poll_all(l, 10);
        show_progress(l, now_us(), &next);
    }
    for (int64_t i = 0; i < l->producers; i++)
        rd_kafka_purge(l->producer[i].client, RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_INFLIGHT);
    while (!is_settled(l)) poll_all(l, 10);
    if (l->acked_us < l->written_until_us) note_gap(l, l->written_until_us);
}

static void report(const struct load *l)
{
    double seconds = (double)(l->written_until_us - l->begun_us) / 1e6;
    printf("{\"sent\": %" PRIu64 ", \"acked\": %" PRIu64 ", \"unknown\": %" PRIu64
           ", \"refused\": %" PRIu64 ", \"seconds\": %.3f, \"acked_per_s\": %.0f, "
           "\"first_acked_ms\": %" PRIu64 ", \"longest_gap_ms\": %" PRIu64
           ", \"longest_partition_gap_ms\": %" PRIu64 ", \"cpu_s\": %.2f, \"fatal\": \"%s\"}\n",
           l->sent, l->acked, l->unknown, l->refused, seconds, (double)l->acked / seconds,
           l->first_acked_us == 0 ? 0 : (l->first_acked_us - l->begun_us) / 1000,
           l->gap_longest_us / 1000, l->partition_gap_longest_us / 1000, cpu_seconds(), l->fatal);
}

int main(int argc, char **argv)
{
    struct load l = { .codec = "none",
                      .partitions = 1,
                      .producers = 1,
                      .rate = 1000,
                      .bytes = 100,
                      .drain_s = 60,
                      .linger_ms = 5,
                      .gap_ms = 20,
                      .timeout_ms = 500 };
    const struct option_spec specs[] = {
        { "bootstrap", .text = &l.bootstrap, .meaning = "host:port,..." },
        { "topic", .text = &l.topic, .meaning = "must exist, or be made by asking" },
        { "out", .text = &l.out_path, .meaning = "history file" },
        { "codec", .text = &l.codec, .meaning = "none, gzip, snappy, zstd" },
        { "partitions", .number = &l.partitions, .meaning = "0 to N-1 are written to" },
        { "producers", .number = &l.producers, .meaning = "clients" },
        { "rate", .number = &l.rate, .meaning = "records a second, of all together" },
        { "seconds", .number = &l.seconds, .meaning = "0: until SIGTERM" },
        { "records", .number = &l.limit, .meaning = "0: no limit" },
        { "bytes", .number = &l.bytes, .meaning = "of a value" },
        { "linger-ms", .number = &l.linger_ms, .meaning = "how long a batch waits for more" },
        { "timeout-ms", .number = &l.timeout_ms, .meaning = "until a silent broker is given up" },
        { "gap-ms", .number = &l.gap_ms, .meaning = "the shortest silence that is reported" },
        { "drain", .number = &l.drain_s, .meaning = "seconds to wait for outcomes at the end" },
        { "plain", .flag = &l.is_plain, .meaning = "not idempotent" },
        { "impatient", .flag = &l.is_impatient, .meaning = "of a plain one: one try a record" },
    };
    options_read(argc, argv, specs, sizeof specs / sizeof *specs);
    if (l.bootstrap == NULL || l.topic == NULL || l.out_path == NULL || l.producers < 1 ||
        l.producers > PRODUCERS_MAX || l.partitions < 1 || l.partitions > PARTITIONS_MAX ||
        (l.is_impatient && !l.is_plain) || l.bytes > 60000 || l.rate < 1)
        options_help(argv[0], specs, sizeof specs / sizeof *specs);
    l.out = fopen(l.out_path, "w");
    if (l.out == NULL) die("%s cannot be written", l.out_path);
    setvbuf(stdout, NULL, _IOLBF, 0);
    end_on_signals();
    struct timespec wall;
    clock_gettime(CLOCK_REALTIME, &wall);
    l.run = (uint64_t)wall.tv_sec * 1000000000 + (uint64_t)wall.tv_nsec;
    fprintf(l.out, "topic 0 %s\n", l.topic);
    for (int64_t i = 0; i < l.producers; i++) producer_open(&l, (uint32_t)i);
    l.begun_us = now_us();
    write_all(&l);
    drain(&l);
    if (fclose(l.out) != 0) die("%s: not all of it was written", l.out_path);
    report(&l);
    for (int64_t i = 0; i < l.producers; i++) {
        rd_kafka_topic_destroy(l.producer[i].topic);
        rd_kafka_destroy(l.producer[i].client);
    }
    return l.fatal[0] == '\0' ? 0 : 3;
}
