/* links: rdkafka */
/* read -- reads partitions from offset 0, as their topics keep everything, and keeps what stands where.
 *
 * Without --follow it reads to the end of the log as it is when nobody writes any more, and says so
 * in the history (`end`): that is what losses are judged by. With --follow it reads along until
 * SIGTERM. Offsets that a leader calls out of range are an error (4), never a reason to begin anew. */
#include <inttypes.h>

#include "tests/lib/c/history.h"
#include "tests/lib/c/kafka_client.h"

enum { BATCH = 1000, QUERY_MS = 2000 };

struct reader {
    const char *bootstrap, *topic_name, *out_path;
    int64_t partitions, first, timeout_s;
    bool does_follow;

    FILE *out;
    rd_kafka_t *client;
    rd_kafka_topic_t *topic;
    rd_kafka_queue_t *queue;
    struct partition {
        int64_t next;
        bool has_ended;
    } *partition;
    int64_t open;
    uint64_t read, until_us;
};

/* Asks until it is told: leaders may be missing for a while. */
static int64_t end_of(struct reader *r, int32_t partition)
{
    for (;;) {
        int64_t low_offset = 0, high_offset = 0;
        rd_kafka_resp_err_t e =
            rd_kafka_query_watermark_offsets(r->client, r->topic_name, partition, &low_offset,
                                             &high_offset, QUERY_MS);
        if (e == RD_KAFKA_RESP_ERR_NO_ERROR) return high_offset;
        if (now_us() > r->until_us || end_is_asked)
            die("%s-%" PRId32 ": no watermarks: %s", r->topic_name, partition, rd_kafka_err2str(e));
        struct timespec pause = { .tv_nsec = 100000000 };
        nanosleep(&pause, NULL);
    }
}

static int32_t name_of(const struct reader *r, const struct partition *p)
{
    return (int32_t)(p - r->partition + r->first);
}

static void partition_open(struct reader *r, struct partition *p)
{
    int32_t partition = name_of(r, p);
    fprintf(r->out, "reader %" PRId32 " 0 %" PRId32 " 0\n", partition, partition);
    if (rd_kafka_consume_start_queue(r->topic, partition, p->next, r->queue) != 0)
        die("%s-%" PRId32 ": %s", r->topic_name, partition,
            rd_kafka_err2str(rd_kafka_last_error()));
}

/* The log's end has come; is it still the end? */
static void on_end(struct reader *r, struct partition *p)
{
    if (r->does_follow || p->has_ended) return;
    int64_t end = end_of(r, name_of(r, p));
    if (p->next < end) return;
    fprintf(r->out, "end %" PRId32 " %" PRId64 "\n", name_of(r, p), end);
    p->has_ended = true;
    r->open--;
}

static void on_record(struct reader *r, struct partition *p, const rd_kafka_message_t *m)
{
    fprintf(r->out, "read %" PRId32 " %" PRId64 " %016" PRIx64 "\n", m->partition, m->offset,
            history_hash(m->key, m->key_len, m->payload, m->len));
    p->next = m->offset + 1;
    r->read++;
}

static void on_message(struct reader *r, const rd_kafka_message_t *m)
{
    struct partition *p = &r->partition[m->partition - r->first];
    switch (m->err) {
    case RD_KAFKA_RESP_ERR_NO_ERROR: on_record(r, p, m); break;
    case RD_KAFKA_RESP_ERR__PARTITION_EOF: on_end(r, p); break;
    case RD_KAFKA_RESP_ERR__AUTO_OFFSET_RESET:
    case RD_KAFKA_RESP_ERR_OFFSET_OUT_OF_RANGE:
        fprintf(stderr, "%s-%" PRId32 " at %" PRId64 ": %s\n", r->topic_name, m->partition, p->next,
                rd_kafka_message_errstr(m));
        exit(4);
    default: break; /* it tries again by itself */
    }
}

/* Once a second the ends are looked at anew: a client that came to an end says so once. */
static void read_all(struct reader *r)
{
    rd_kafka_message_t *messages[BATCH];
    uint64_t look_us = now_us() + 1000000;
    while (r->open > 0 && !end_is_asked && (r->does_follow || now_us() < r->until_us)) {
        ssize_t n = rd_kafka_consume_batch_queue(r->queue, 100, messages, BATCH);
        for (ssize_t i = 0; i < n; i++) {
            on_message(r, messages[i]);
            rd_kafka_message_destroy(messages[i]);
        }
        rd_kafka_poll(r->client, 0);
        if (n > 0 || now_us() < look_us) continue;
        look_us = now_us() + 1000000;
        for (int64_t i = 0; i < r->partitions; i++) on_end(r, &r->partition[i]);
    }
}

static int report(struct reader *r)
{
    printf("{\"read\": %" PRIu64 ", \"without_end\": %" PRId64 "}\n", r->read,
           r->does_follow ? 0 : r->open);
    if (r->does_follow || r->open == 0) return 0;
    for (int64_t i = 0; i < r->partitions; i++) {
        if (!r->partition[i].has_ended)
            fprintf(stderr, "%s-%" PRId64 ": not at its end, next is %" PRId64 "\n", r->topic_name,
                    i + r->first, r->partition[i].next);
    }
    return 3;
}

int main(int argc, char **argv)
{
    struct reader r = { .partitions = 1, .timeout_s = 120 };
    const struct option_spec specs[] = {
        { "bootstrap", .text = &r.bootstrap, .meaning = "host:port,..." },
        { "topic", .text = &r.topic_name, .meaning = "which" },
        { "out", .text = &r.out_path, .meaning = "history file" },
        { "partitions", .number = &r.partitions, .meaning = "how many" },
        { "first", .number = &r.first, .meaning = "the first of them" },
        { "timeout", .number = &r.timeout_s, .meaning = "seconds to come to the end" },
        { "follow", .flag = &r.does_follow, .meaning = "read along until SIGTERM" },
    };
    options_read(argc, argv, specs, sizeof specs / sizeof *specs);
    if (r.bootstrap == NULL || r.topic_name == NULL || r.out_path == NULL || r.partitions < 1)
        options_help(argv[0], specs, sizeof specs / sizeof *specs);
    r.out = fopen(r.out_path, "w");
    r.partition = calloc((size_t)r.partitions, sizeof *r.partition);
    if (r.out == NULL || r.partition == NULL) die("%s cannot be written", r.out_path);
    end_on_signals();
    rd_kafka_conf_t *conf = conf_new(r.bootstrap);
    conf_set(conf, "enable.partition.eof", "true");
    conf_set(conf, "check.crcs", "true");
    conf_set(conf, "fetch.wait.max.ms", "100");
    conf_set(conf, "fetch.error.backoff.ms", "50");
    r.client = client_new(RD_KAFKA_CONSUMER, conf);
    rd_kafka_topic_conf_t *topic_conf = rd_kafka_topic_conf_new();
    char why[200];
    if (rd_kafka_topic_conf_set(topic_conf, "auto.offset.reset", "error", why, sizeof why) !=
        RD_KAFKA_CONF_OK)
        die("%s", why);
    r.topic = rd_kafka_topic_new(r.client, r.topic_name, topic_conf);
    r.queue = rd_kafka_queue_new(r.client);
    r.until_us = now_us() + (uint64_t)r.timeout_s * 1000000;
    r.open = r.partitions;
    fprintf(r.out, "topic 0 %s\n", r.topic_name);
    for (int64_t i = 0; i < r.partitions; i++) partition_open(&r, &r.partition[i]);
    read_all(&r);
    int code = report(&r);
    if (fclose(r.out) != 0) die("%s: not all of it was written", r.out_path);
    for (int64_t i = 0; i < r.partitions; i++)
        rd_kafka_consume_stop(r.topic, name_of(&r, &r.partition[i]));
    rd_kafka_queue_destroy(r.queue);
    rd_kafka_topic_destroy(r.topic);
    rd_kafka_destroy(r.client);
    free(r.partition);
    return code;
}
