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
 *     earlier filter. One that is written after that call has returned gets the later one. That holds
 *     through every entrance, for a queue with a delay, and for a full one, whose changes do not wait.
 * F8  Deleting a topic loses no acknowledged record of a subscription that is not stalled. */
#include "tests/sim/cluster/feed_workload.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/config/sqs_queue.h"
#include "common/config/staging_topic.h"
#include "common/config/subscriptions.h"
#include "proto/config_resource.h"
#include "proto/gen/incremental_alter_configs.h"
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

/* The last two change their subscriptions together. JAMMED is full, like FULL. */
enum queue { ALL, LATE, NONE, FULL, JAMMED, SHIFTING };
enum entrance { BY_COMMAND, BY_SETTING, BY_LIST_CHANGE, ENTRANCES };
const char *const feed_queue_names[FEED_QUEUES] = { "feed-all",
                                                    "feed-late",
                                                    "feed-none",
                                                    "feed-full",
                                                    "feed-jammed",
                                                    "feed-shifting",
                                                    ("feed-shifting" SQS_STAGING_SUFFIX) };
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

enum { OPERATION_APPEND = 2, OPERATION_SUBTRACT = 3 };

static void begin_list_change(struct feed_workload *w, struct kafka_request *r, enum queue queue,
                              int8_t operation, const char *items, struct writer *bytes)
{
    struct incremental_alter_configs_config config = { slice_of_text(TOPIC_QUEUE_SUBSCRIPTIONS),
                                                       operation, slice_of_text(items) };
    struct incremental_alter_configs_resource resource = { CONFIG_RESOURCE_TOPIC,
                                                           slice_of_text(feed_queue_names[queue]),
                                                           { .at = &config, .n = 1 } };
    struct incremental_alter_configs_request q = { .resources = { .at = &resource, .n = 1 } };
    kafka_begin(w->client, r, draw(w, w->client->brokers_n), API_INCREMENTAL_ALTER_CONFIGS, bytes);
    incremental_alter_configs_request_encode(bytes, r->version, &q);
}

static void resubscribe(void *arg)
{
    struct feed_workload *w = arg;
    if (!w->resubscribe.is_running && w->phase == STOPPING) {
        w->phase = STOPPED;
        return;
    }
    sim_at(flotilla_sim(w->f), RESUBSCRIBE_MS, resubscribe, w);
    if (w->resubscribe.is_running) return;
    struct writer bytes;
    begin_list_change(w, &w->resubscribe, (enum queue)draw(w, FULL), OPERATION_APPEND,
                      topics[draw(w, 2)], &bytes);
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

struct list_change {
    struct kafka_request request;
    bool has_succeeded;
};

static void on_list_changed(struct kafka_request *r, enum status result, struct reader *body)
{
    struct incremental_alter_configs_response a;
    struct arena arena;
    if (result != STATUS_OK) return;
    arena_init(&arena, SIZE_MAX);
    incremental_alter_configs_response_decode(body, r->version, &arena, &a);
    CONTAINER_OF(r, struct list_change, request)->has_succeeded =
        reader_ok(body) && a.responses.n == 1 && a.responses.at->error_code == KAFKA_NONE;
    arena_close(&arena);
}

static bool has_list_change_ended(void *change)
{
    return !((const struct list_change *)change)->request.is_running;
}

static bool shift_by_list_change(struct feed_workload *w, enum queue queue, int8_t operation,
                                 const char *items)
{
    struct list_change change = { 0 };
    struct writer bytes;
    begin_list_change(w, &change.request, queue, operation, items, &bytes);
    kafka_send(&change.request, &bytes, KAFKA_ANSWER_MS, on_list_changed);
    if (!flotilla_run_until(w->f, has_list_change_ended, &change, PATIENCE_MS))
        FAIL(w, "a request never ends");
    if (!change.has_succeeded) flotilla_run(w->f, RESUBSCRIBE_MS);
    return change.has_succeeded;
}

static bool shift_by_command(struct feed_workload *w, const char *queue, const char *filter)
{
    enum { EXIT_NOT_FOUND = 4 };
    for (size_t i = 0; i < sizeof topics / sizeof *topics; i++) {
        int status = filter == NULL
                         ? operator_runs(&w->op, "queue unsubscribe %s %s --yes", queue, topics[i])
                         : operator_runs(&w->op, "queue subscribe %s %s --filter %s", queue,
                                         topics[i], filter);
        if (status != 0 && !(filter == NULL && status == EXIT_NOT_FOUND)) return false;
    }
    return true;
}

static bool try_shift(struct feed_workload *w, enum queue queue, unsigned kinds)
{
    const char *name = feed_queue_names[queue];
    char filter[32], list[128];
    snprintf(filter, sizeof filter, "{\"kind\":[\"%d\"]}", kinds != 0 ? __builtin_ctz(kinds) : 0);
    snprintf(list, sizeof list, FEED_EVENTS "?filter=%s;" FEED_NEWS "?filter=%s", filter, filter);
    switch ((enum entrance)draw(w, ENTRANCES)) {
    case BY_COMMAND: return shift_by_command(w, name, kinds != 0 ? filter : NULL);
    case BY_SETTING:
        return (kinds != 0
                    ? operator_runs(&w->op,
                                    "topic config %s --set " TOPIC_QUEUE_SUBSCRIPTIONS "=%s", name,
                                    list)
                    : operator_runs(&w->op, "topic config %s --unset " TOPIC_QUEUE_SUBSCRIPTIONS,
                                    name)) == 0;
    default:
        return kinds != 0
                   ? shift_by_list_change(w, queue, OPERATION_APPEND, list)
                   : shift_by_list_change(w, queue, OPERATION_SUBTRACT, FEED_EVENTS ";" FEED_NEWS);
    }
}

/* An attempt that fails may have taken effect. */
static void shift_subscriptions(struct feed_workload *w, enum queue queue, unsigned kinds)
{
    uint64_t end_ms = sim_now_ms(flotilla_sim(w->f)) + PATIENCE_MS;
    while (!try_shift(w, queue, kinds))
        if (sim_now_ms(flotilla_sim(w->f)) > end_ms)
            FAIL(w, "F7: the subscriptions of %s cannot be changed: %s", feed_queue_names[queue],
                 w->op.error);
}

void feed_workload_shift(struct feed_workload *w)
{
    ASSERT(w->period + 1 < PERIODS_MAX);
    unsigned earlier = w->period_kinds[w->period], kinds = earlier;
    while (kinds == earlier) kinds = (1U << draw(w, KINDS + 1)) >> 1;
    for (struct stream *s = w->streams; s < w->streams + w->streams_n; s++)
        s->periods[w->period].end = kafka_writer_acked(s->writer);
    for (enum queue q = JAMMED; q <= SHIFTING; q++) shift_subscriptions(w, q, kinds);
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
    /* As in Kafka, an inherited local retention must not exceed this topic's retention. */
    RUN(w,
        "topic create " FEED_NEWS " --partitions 1 --wait --config " SNS_SETTING_CREATED
        "=1 --config retention.ms=1000 --config local.retention.ms=400 --config segment.ms=1000%s",
        topic_config);
    for (enum queue q = ALL; q <= SHIFTING; q++)
        RUN(w,
            "topic create %s --partitions 1 --wait --config " TOPIC_QUEUE_GROUP
            "=%s.sqs --config " TOPIC_QUEUE_RETENTION "=true --config retention.bytes=%d%s",
            feed_queue_names[q], feed_queue_names[q], q == FULL || q == JAMMED ? 1 : -1,
            topic_config);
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

static void await_shifting_queue(struct feed_workload *w, enum queue queue)
{
    uint64_t end_ms = sim_now_ms(flotilla_sim(w->f)) + PATIENCE_MS;
    for (size_t i = 0; i < w->streams_n;) {
        uint64_t missing = UINT64_MAX;
        struct consumed_log log =
            consumed_log_read(w->client, feed_queue_names[queue], 0, ISOLATION_UNCOMMITTED);
        while (i < w->streams_n && (missing = check_shifting_stream(w, &log, i)) == UINT64_MAX) i++;
        consumed_log_close(&log);
        if (missing != UINT64_MAX && sim_now_ms(flotilla_sim(w->f)) > end_ms)
            FAIL(w, "F7: %s lacks %c/%" PRIu64 ", which matched the filter of its time",
                 feed_queue_names[queue], (int)('a' + i), missing);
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
    await_shifting_queue(w, SHIFTING);
    uint64_t messages = 0;
    for (enum queue q = ALL; q < FULL; q++) messages += await_queue(w, q, "F3");
    check_stalled_subscription(w);
    RUN(w, "topic config %s --set retention.bytes=-1", feed_queue_names[JAMMED]);
    await_shifting_queue(w, JAMMED);
    RUN(w, "topic config %s --set retention.bytes=-1", feed_queue_names[FULL]);
    return messages + await_queue(w, FULL, "F1");
}

void feed_workload_judge_deletion(struct feed_workload *w)
{
    uint64_t messages, ends[WRITERS_MAX] = { 0 };
    RUN(w, "topic config %s --set retention.bytes=1", feed_queue_names[FULL]);
    feed_workload_resume(w, w->f, FEED_MOVE_PLANNED);
    flotilla_run(w->f, DELAY_MS);
    feed_workload_pause(w);
    if (check_queue(w, FULL, &messages)) FAIL(w, "F8: the queue has no backlog");
    RUN(w, "topic config %s --set retention.bytes=-1", feed_queue_names[FULL]);
    RUN(w, "topic delete " FEED_EVENTS " " FEED_NEWS " --yes");
    struct consumed_log log =
        consumed_log_read(w->client, feed_queue_names[FULL], 0, ISOLATION_UNCOMMITTED);
    for (size_t i = 0; i < log.records.n; i++)
        check_message(w, FULL, log.records.at[i].value, ends);
    consumed_log_close(&log);
    for (size_t i = 0; i < w->streams_n; i++)
        if (next_expected(&w->streams[i], FULL, ends[i]) != UINT64_MAX)
            FAIL(w, "F8: the deletion has lost a record of writer %c", (int)('a' + i));
}
