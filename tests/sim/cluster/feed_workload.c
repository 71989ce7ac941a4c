/* The invariants of subscriptions:
 *
 * F1  A matching record that is written after Subscribe returns reaches the queue, and no other does.
 * F2  Without a failover or a restore, each arrives once, and in the order of its partition.
 * F3  A stalled subscription delays no other, and no writer.
 * F4  No batch is sent for a denied owner. scenarios/test_queue_subscriptions.c checks that one.
 * F5  Subscribing again changes no offset.
 * F6  Retention never passes a subscription of an SNS topic, and compaction passes none. The scenarios check
 *     the latter.
 * F7  A record that is acknowledged before a change of the filter, or before Unsubscribe, gets the
 *     earlier filter. One that is written after that call has returned gets the later one. That holds for a queue with a delay too. */
#include "tests/sim/cluster/feed_workload.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/config/sqs_queue.h"
#include "common/config/staging_topic.h"
#include "common/config/topic.h"
#include "proto/feed_request.h"
#include "proto/gen/alter_share_group_offsets.h"
#include "proto/kafka_error.h"
#include "tests/sim/cluster/consumed_log.h"
#include "tests/sim/cluster/share_admin.h"
#include "tests/sim/cluster/sim_operator.h"

#define FAIL(w, ...) kafka_fail((w)->client, __VA_ARGS__)
#define RUN(w, ...)                                                                                \
    do {                                                                                           \
        if (operator_runs(&(w)->op, __VA_ARGS__) != 0) FAIL(w, "%s", (w)->op.error);               \
    } while (0)

enum { KINDS = 3, WRITERS_MAX = 26, CLIENTS_MAX = 6, PATIENCE_MS = 120000, RESUBSCRIBE_MS = 300 };
enum { PERIODS_MAX = 32, DELAY_MS = 4000 };

enum queue { ALL, LATE, NONE, FULL, SHIFTING };
const char *const feed_queue_names[FEED_QUEUES] = {
    "feed-all",  "feed-late",     "feed-none",
    "feed-full", "feed-shifting", ("feed-shifting" SQS_STAGING_SUFFIX)
};
static const struct {
    const char *filter;
    unsigned kinds; /* a bit for each that matches */
} filters[FEED_QUEUES] = {
    [ALL] = { "{}", 07 },
    [LATE] = { "{\"kind\":[\"1\"]}", 02 },
    [NONE] = { "{\"kind\":[\"9\"]}", 0 },
    [FULL] = { "{\"kind\":[{\"anything-but\":\"1\"}]}", 05 },
};
static const char *const topics[] = { FEED_EVENTS, FEED_NEWS };

/* The model of one writer, whose name is the letter of its index. */
struct stream {
    struct kafka_writer *writer;
    bool is_news;
    /* The queue LATE gets no value below the first, and every matching one from the second on. */
    uint64_t acked_before_late, written_before_late;
    /* For SHIFTING: the values in [first, end) surely get that period's filter. Those between two periods may get either. */
    struct {
        uint64_t first, end;
    } periods[PERIODS_MAX];
};

struct feed_workload {
    struct flotilla *f;
    struct sim_operator op;
    struct kafka *client, *clients[CLIENTS_MAX]; /* the current one, and all so far */
    size_t clients_n;
    struct stream streams[WRITERS_MAX];
    size_t streams_n;
    /* The kinds that SHIFTING gets in each period. In the first, it has no subscription. */
    unsigned period_kinds[PERIODS_MAX];
    size_t period; /* the current one */
    bool may_repeat;
    enum { RUNNING, STOPPING, STOPPED } phase;
    struct kafka_request resubscribe;
};

static uint64_t draw(const struct feed_workload *w, uint64_t below)
{
    return sim_random(flotilla_sim(w->f), below);
}

/* ---- the clients ---- */

static void add_writer(struct feed_workload *w, const char *topic, int32_t partition)
{
    ASSERT(w->streams_n < WRITERS_MAX);
    const char name[] = { (char)('a' + w->streams_n), '\0' };
    struct stream *s = &w->streams[w->streams_n++];
    s->writer = kafka_writer_new(w->client, name, topic, partition, (struct sim_range){ 5, 400 });
    s->is_news = strcmp(topic, FEED_NEWS) == 0;
    s->periods[w->period].end = UINT64_MAX;
    kafka_writer_label(s->writer, KINDS);
}

static void ignore_response(struct kafka_request *r, enum status result, struct reader *body)
{
}

/* It asks any broker, and so reaches the coordinator now and then. */
static void resubscribe(void *arg)
{
    struct feed_workload *w = arg;
    if (!w->resubscribe.is_running && w->phase == STOPPING) {
        w->phase = STOPPED;
        return;
    }
    sim_at(flotilla_sim(w->f), RESUBSCRIBE_MS, resubscribe, w);
    if (w->resubscribe.is_running) return;
    char group[32];
    snprintf(group, sizeof group, "%s" FEED_GROUP_SUFFIX, feed_queue_names[draw(w, FULL)]);
    struct alter_share_group_offsets_partition partition = { .start_offset = FEED_OFFSET_OPEN };
    struct alter_share_group_offsets_topic topic = { .name = slice_of_text(topics[draw(w, 2)]),
                                                     .partitions = { .at = &partition, .n = 1 } };
    struct alter_share_group_offsets_request q = { .group_id = slice_of_text(group),
                                                   .topics = { .at = &topic, .n = 1 } };
    struct writer bytes;
    kafka_begin(w->client, &w->resubscribe, draw(w, w->client->brokers_n),
                API_ALTER_SHARE_GROUP_OFFSETS, &bytes);
    alter_share_group_offsets_request_encode(&bytes, w->resubscribe.version, &q);
    kafka_send(&w->resubscribe, &bytes, KAFKA_ANSWER_MS, ignore_response);
}

static void connect_to(struct feed_workload *w, struct flotilla *f)
{
    char host[32];
    int brokers[FLOTILLA_BROKERS + 1] = { 0 };
    for (int n = 1; n <= flotilla_brokers(f); n++) brokers[n - 1] = n;
    ASSERT(w->clients_n < CLIENTS_MAX);
    if (w->op.admin != NULL) sysadmin_free(w->op.admin);
    w->f = f;
    snprintf(host, sizeof host, "feed-operator%zu", w->clients_n);
    w->op = (struct sim_operator){ .f = f, .admin = sysadmin_new(f, host) };
    snprintf(host, sizeof host, "feed-client%zu", w->clients_n);
    w->client = w->clients[w->clients_n++] = kafka_new(f, host, brokers);
}

static void start_writers(struct feed_workload *w)
{
    add_writer(w, FEED_EVENTS, 0);
    add_writer(w, FEED_EVENTS, 1);
    add_writer(w, FEED_NEWS, 0);
    if (!kafka_writer_run(w->streams[w->streams_n - 1].writer, 10, PATIENCE_MS))
        FAIL(w, "F3: a writer makes no progress");
}

static void subscribe(struct feed_workload *w, enum queue queue)
{
    for (size_t i = 0; i < sizeof topics / sizeof *topics; i++)
        RUN(w, "queue subscribe %s %s --filter %s", feed_queue_names[queue], topics[i],
            filters[queue].filter);
}

/* A command that fails may have taken effect. */
static void shift_subscription(struct feed_workload *w, const char *topic, unsigned kinds)
{
    enum { EXIT_NOT_FOUND = 4 };
    const char *queue = feed_queue_names[SHIFTING];
    uint64_t end_ms = sim_now_ms(flotilla_sim(w->f)) + PATIENCE_MS;
    for (int status = -1; status != 0 && !(kinds == 0 && status == EXIT_NOT_FOUND);) {
        if (sim_now_ms(flotilla_sim(w->f)) > end_ms) FAIL(w, "%s", w->op.error);
        status = kinds == 0
                     ? operator_runs(&w->op, "queue unsubscribe %s %s --yes", queue, topic)
                     : operator_runs(&w->op, "queue subscribe %s %s --filter {\"kind\":[\"%d\"]}",
                                     queue, topic, __builtin_ctz(kinds));
    }
}

void feed_workload_shift(struct feed_workload *w)
{
    ASSERT(w->period + 1 < PERIODS_MAX);
    unsigned earlier = w->period_kinds[w->period], kinds = earlier;
    while (kinds == earlier) kinds = (1U << draw(w, KINDS + 1)) >> 1;
    for (struct stream *s = w->streams; s < w->streams + w->streams_n; s++)
        s->periods[w->period].end = kafka_writer_acked(s->writer);
    for (size_t i = 0; i < sizeof topics / sizeof *topics; i++)
        shift_subscription(w, topics[i], kinds);
    w->period_kinds[++w->period] = kinds;
    for (struct stream *s = w->streams; s < w->streams + w->streams_n; s++) {
        s->periods[w->period].first = kafka_writer_written(s->writer);
        s->periods[w->period].end = UINT64_MAX;
    }
}

struct feed_workload *feed_workload_new(struct flotilla *f, const char *topic_config)
{
    struct feed_workload *w = calloc(1, sizeof *w);
    ASSERT(w != NULL);
    connect_to(w, f);
    RUN(w, "topic create " FEED_EVENTS " --partitions 2 --wait --config retention.bytes=-1%s",
        topic_config);
    RUN(w,
        "topic create " FEED_NEWS " --partitions 1 --wait --config " SNS_SETTING_CREATED
        "=1 --config retention.ms=1000 --config segment.ms=1000%s",
        topic_config);
    for (enum queue q = ALL; q <= SHIFTING; q++)
        RUN(w,
            "topic create %s --partitions 1 --wait --config " TOPIC_QUEUE_GROUP
            "=%s.sqs --config " TOPIC_QUEUE_RETENTION "=true --config retention.bytes=%d%s",
            feed_queue_names[q], feed_queue_names[q], q == FULL ? 1 : -1, topic_config);
    RUN(w, "topic create %s --partitions 1 --wait --config " STAGING_DELIVER_TO "=%s",
        feed_queue_names[SHIFTING + 1], feed_queue_names[SHIFTING]);
    RUN(w, "topic config %s --set " SQS_SETTING_DELAY "=%d", feed_queue_names[SHIFTING], DELAY_MS);
    for (enum queue q = ALL; q <= FULL; q++)
        if (q != LATE) subscribe(w, q);
    start_writers(w);
    for (struct stream *s = w->streams; s < w->streams + w->streams_n; s++)
        s->acked_before_late = kafka_writer_acked(s->writer);
    subscribe(w, LATE);
    for (struct stream *s = w->streams; s < w->streams + w->streams_n; s++)
        s->written_before_late = kafka_writer_written(s->writer);
    feed_workload_shift(w);
    resubscribe(w);
    return w;
}

static bool has_stopped(void *arg)
{
    const struct feed_workload *w = arg;
    for (size_t i = 0; i < w->streams_n; i++)
        if (!kafka_writer_is_idle(w->streams[i].writer)) return false;
    return w->phase == STOPPED;
}

void feed_workload_pause(struct feed_workload *w)
{
    if (w->phase == RUNNING) w->phase = STOPPING;
    for (size_t i = 0; i < w->streams_n; i++) kafka_writer_stop(w->streams[i].writer);
    if (!flotilla_run_until(w->f, has_stopped, w, PATIENCE_MS)) FAIL(w, "F3: a writer never ends");
}

void feed_workload_resume(struct feed_workload *w, struct flotilla *at, enum feed_move how)
{
    ASSERT(w->phase == STOPPED);
    w->may_repeat |= how == FEED_MOVE_MAY_REPEAT;
    w->phase = RUNNING;
    connect_to(w, at);
    start_writers(w);
    resubscribe(w);
}

void feed_workload_free(struct feed_workload *w)
{
    ASSERT(w->phase == STOPPED);
    for (size_t i = 0; i < w->clients_n; i++) kafka_free(w->clients[i]);
    sysadmin_free(w->op.admin);
    free(w);
}

/* ---- judging ---- */

/* The first value from `n` on that the queue must get; UINT64_MAX if there is none. */
static uint64_t next_expected(const struct stream *s, enum queue queue, uint64_t n)
{
    if (queue == LATE && n < s->written_before_late) n = s->written_before_late;
    while (n < kafka_writer_written(s->writer) && (filters[queue].kinds >> n % KINDS & 1) == 0) n++;
    return n < kafka_writer_written(s->writer) ? n : UINT64_MAX;
}

/* ends[i] is the value after the highest that the queue has of stream i. */
static void check_message(struct feed_workload *w, enum queue queue, const char *value,
                          uint64_t *ends)
{
    const char *name = feed_queue_names[queue];
    size_t i = (size_t)(value[0] - 'a');
    if (i >= w->streams_n || value[1] != '/') FAIL(w, "F1: %s has the message '%s'", name, value);
    const struct stream *s = &w->streams[i];
    uint64_t n = strtoull(value + 2, NULL, 10);
    if ((filters[queue].kinds >> n % KINDS & 1) == 0)
        FAIL(w, "F1: %s has %s, which does not match", name, value);
    if (queue == LATE && n < s->acked_before_late)
        FAIL(w, "F1: %s has %s, which precedes its subscription", name, value);
    if (n < ends[i] && !w->may_repeat) FAIL(w, "F2: %s has %s twice, or late", name, value);
    if (n > next_expected(s, queue, ends[i]))
        FAIL(w, "%s: %s has %s, and lacks %" PRIu64, s->is_news && queue == FULL ? "F6" : "F1",
             name, value, next_expected(s, queue, ends[i]));
    if (n >= ends[i]) ends[i] = n + 1;
}

/* Checks what the queue has. Returns whether that is everything. */
static bool check_queue(struct feed_workload *w, enum queue queue, uint64_t *messages)
{
    uint64_t ends[WRITERS_MAX] = { 0 };
    int64_t news_start = blocking_log_start(w->client, FEED_NEWS, 0);
    struct consumed_log log =
        consumed_log_read(w->client, feed_queue_names[queue], 0, ISOLATION_UNCOMMITTED);
    for (size_t i = 0; i < log.records.n; i++)
        check_message(w, queue, log.records.at[i].value, ends);
    *messages = log.records.n;
    consumed_log_close(&log);
    bool is_complete = true;
    for (size_t i = 0; i < w->streams_n; i++) {
        const struct stream *s = &w->streams[i];
        uint64_t missing = next_expected(s, queue, ends[i]);
        if (missing == UINT64_MAX) continue;
        if (s->is_news && kafka_writer_offset(s->writer, missing) < news_start)
            FAIL(w, "F6: retention has deleted a record that %s lacks", feed_queue_names[queue]);
        is_complete = false;
    }
    return is_complete;
}

static int64_t start_offset_of(struct feed_workload *w, enum queue queue, const char *topic)
{
    char group[32];
    struct share_reply reply;
    snprintf(group, sizeof group, "%s" FEED_GROUP_SUFFIX, feed_queue_names[queue]);
    struct share_call call = { .action = SHARE_ACTION_DESCRIBE, .group_id = slice_of_text(group) };
    if (share_admin_call(w->client, topic, 0, &call, &reply) != KAFKA_NONE)
        FAIL(w, "the group %s cannot be described", group);
    return reply.start_offset;
}

/* It also waits until the subscription has passed what does not match. */
static uint64_t await_queue(struct feed_workload *w, enum queue queue, const char *invariant)
{
    uint64_t messages, end_ms = sim_now_ms(flotilla_sim(w->f)) + PATIENCE_MS;
    while (start_offset_of(w, queue, FEED_NEWS) < blocking_log_end(w->client, FEED_NEWS, 0) ||
           !check_queue(w, queue, &messages)) {
        if (sim_now_ms(flotilla_sim(w->f)) > end_ms)
            FAIL(w, "%s: %s never gets all its messages", invariant, feed_queue_names[queue]);
        flotilla_run(w->f, 1000);
    }
    return messages;
}

static void check_stalled_subscription(struct feed_workload *w)
{
    uint64_t messages;
    if (check_queue(w, FULL, &messages)) FAIL(w, "F3: a full queue takes every message");
    int64_t offset = start_offset_of(w, FULL, FEED_NEWS);
    subscribe(w, FULL);
    if (start_offset_of(w, FULL, FEED_NEWS) != offset)
        FAIL(w, "F5: subscribing again has moved the start offset from %" PRId64, offset);
}

enum delivery { FORBIDDEN, OPTIONAL, REQUIRED };

static enum delivery shifting_delivery(const struct feed_workload *w, const struct stream *s,
                                       uint64_t n)
{
    for (size_t i = 0; i <= w->period; i++)
        if (n >= s->periods[i].first && n < s->periods[i].end)
            return (w->period_kinds[i] >> n % KINDS & 1) != 0 ? REQUIRED : FORBIDDEN;
    return OPTIONAL;
}

/* Delayed messages have no order. Returns the first required value that the queue lacks, or UINT64_MAX. */
static uint64_t check_shifting_stream(struct feed_workload *w, const struct consumed_log *log,
                                      size_t i)
{
    const struct stream *s = &w->streams[i];
    uint64_t written = kafka_writer_written(s->writer), missing = 0;
    bool *has = calloc(written + 1, sizeof *has);
    ASSERT(has != NULL);
    for (size_t k = 0; k < log->records.n; k++) {
        const char *value = log->records.at[k].value;
        uint64_t n = strtoull(value + 2, NULL, 10);
        if ((size_t)(value[0] - 'a') != i) continue;
        if (n >= written || (!w->may_repeat && shifting_delivery(w, s, n) == FORBIDDEN))
            FAIL(w, "F7: the queue has %s, which the filter of its time excludes", value);
        if (has[n] && !w->may_repeat) FAIL(w, "F2: the delayed queue has %s twice", value);
        has[n] = true;
    }
    while (missing < written && (has[missing] || shifting_delivery(w, s, missing) != REQUIRED))
        missing++;
    free(has);
    return missing < written ? missing : UINT64_MAX;
}

static void await_shifting_queue(struct feed_workload *w)
{
    uint64_t end_ms = sim_now_ms(flotilla_sim(w->f)) + PATIENCE_MS;
    for (size_t i = 0; i < w->streams_n;) {
        uint64_t missing = UINT64_MAX;
        struct consumed_log log =
            consumed_log_read(w->client, feed_queue_names[SHIFTING], 0, ISOLATION_UNCOMMITTED);
        while (i < w->streams_n && (missing = check_shifting_stream(w, &log, i)) == UINT64_MAX) i++;
        consumed_log_close(&log);
        if (missing != UINT64_MAX && sim_now_ms(flotilla_sim(w->f)) > end_ms)
            FAIL(w, "F7: the queue lacks %c/%" PRIu64 ", which matched the filter of its time",
                 (int)('a' + i), missing);
        if (missing != UINT64_MAX) flotilla_run(w->f, DELAY_MS);
    }
}

uint64_t feed_workload_judge(struct feed_workload *w)
{
    feed_workload_shift(w);
    if (kafka_grow_topic(w->client, FEED_EVENTS, 3, PATIENCE_MS, NULL) != 0)
        FAIL(w, "the topic gets no further partition");
    add_writer(w, FEED_EVENTS, 2);
    if (!kafka_writer_run(w->streams[w->streams_n - 1].writer, 10, PATIENCE_MS))
        FAIL(w, "F3: a writer makes no progress");
    feed_workload_pause(w);
    await_shifting_queue(w);
    uint64_t messages = 0;
    for (enum queue q = ALL; q < FULL; q++) messages += await_queue(w, q, "F3");
    check_stalled_subscription(w);
    RUN(w, "topic config %s --set retention.bytes=-1", feed_queue_names[FULL]);
    return messages + await_queue(w, FULL, "F1");
}
