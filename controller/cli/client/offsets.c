#include "controller/cli/client/offsets.h"

#include <inttypes.h>

#include "common/base/assert.h"
#include "controller/cli/client/leader_requests.h"
#include "proto/gen/api.h"
#include "proto/gen/list_offsets.h"
#include "proto/kafka_error.h"

enum {
    REQUEST_MS = 10000,
    PREFETCH_MS = 2000, /* a stuck partition must leave time to ask about the others singly */
    PAUSE_MS = 100,
    LAST_MS = 500, /* for who is asked once more when the time is over */
};

#define NOT_KNOWN INT64_MIN

static const struct exchange list_offsets = EXCHANGE(API_LIST_OFFSETS, 6);

static uint64_t deadline(const struct offsets *o)
{
    return loop_now_ms(&o->cli->loop) + o->cli->timeout_ms;
}

static void init_all(struct offsets *o, size_t n, struct offsets model, const char *const *topics)
{
    for (size_t i = 0; i < n; i++) {
        o[i] = model;
        o[i].topic = topics[i];
        arena_init(&o[i].arena, LIMIT_REQUEST_ARENA_BYTES);
    }
}

int offsets_open_all(struct offsets *o, size_t n, struct cli *cli, struct brokers *b,
                     const char *const *topics, int32_t only)
{
    init_all(o, n, (struct offsets){ .cli = cli, .brokers = b, .only = only }, topics);
    return offsets_look_all(o, n);
}

int offsets_open(struct offsets *o, struct cli *cli, struct brokers *b, const char *topic,
                 int32_t only)
{
    return offsets_open_all(o, 1, cli, b, &topic, only);
}

static void forget_place(struct offsets *o)
{
    arena_close(&o->arena);
    arena_init(&o->arena, LIMIT_REQUEST_ARENA_BYTES);
    memset(o->known, 0, sizeof o->known);
}

void offsets_refresh_all(struct offsets *o, size_t n)
{
    struct arena a;
    arena_init(&a, LIMIT_FRAME_BYTES + LIMIT_REQUEST_ARENA_BYTES);
    const char **names = (const char **)arena_array(&a, n, sizeof(char *));
    struct topic_place *places = arena_array(&a, n, sizeof *places);
    ASSERT(names != NULL && places != NULL);
    for (size_t i = 0; i < n; i++) names[i] = o[i].topic;
    if (n > 1) brokers_peek_topics(o->brokers, names, n, o->only, &a, places);
    for (size_t i = 0; i < n; i++) {
        size_t size_bytes = places[i].partitions_n * sizeof *places[i].partitions;
        forget_place(&o[i]);
        if (size_bytes > 0) o[i].place = places[i];
        o[i].place.partitions_n = places[i].partitions_n;
        o[i].place.partitions = arena_alloc(&o[i].arena, size_bytes);
        ASSERT(o[i].place.partitions != NULL);
        if (size_bytes > 0) memcpy(o[i].place.partitions, places[i].partitions, size_bytes);
    }
    arena_close(&a);
}

int offsets_look(struct offsets *o)
{
    forget_place(o);
    return brokers_topic(o->brokers, o->topic, o->only, deadline(o), &o->arena, &o->place);
}

int offsets_require(struct offsets *o)
{
    return o->place.partitions_n > 0 ? CLI_DONE : offsets_look(o);
}

int offsets_look_all(struct offsets *o, size_t n)
{
    int failed = CLI_DONE;
    offsets_refresh_all(o, n);
    for (size_t i = 0; failed == CLI_DONE && i < n; i++) failed = offsets_require(&o[i]);
    return failed;
}

void offsets_close(struct offsets *o)
{
    arena_close(&o->arena);
}

static int64_t *known_at(struct offsets *o, int64_t timestamp)
{
    struct offsets_known *known = &o->known[timestamp < 0 ? -timestamp : 0];
    if (known->at != NULL && known->timestamp == timestamp) return known->at;
    if (known->at == NULL)
        known->at = arena_array(&o->arena, o->place.partitions_n, sizeof *known->at);
    ASSERT(known->at != NULL);
    known->timestamp = timestamp;
    for (uint32_t i = 0; i < o->place.partitions_n; i++) known->at[i] = NOT_KNOWN;
    return known->at;
}

static struct list_offsets_request *request_new(const struct offsets *o, size_t topics_max,
                                                struct arena *a)
{
    struct list_offsets_request *q = arena_alloc(a, sizeof *q);
    list_offsets_request_init(q);
    ASSERT(list_offsets_topic_array_init(&q->topics, a, (uint32_t)topics_max));
    q->topics.n = 0;
    q->replica_id = -1;
    q->isolation_level = o->is_read_committed ? 1 : 0;
    q->counts_arrivals = o->counts_arrivals;
    return q;
}

/* Adds the leader's partitions from `first` up to `end`, if it has any. */
static void add_topic(struct list_offsets_request *q, const struct offsets *o, int32_t leader,
                      uint32_t first, uint32_t end, int64_t timestamp, struct arena *a)
{
    struct list_offsets_topic *t = &q->topics.at[q->topics.n];
    ASSERT(list_offsets_partition_array_init(&t->partitions, a, end - first));
    t->name = slice_of_text(o->topic);
    t->partitions.n = 0;
    for (uint32_t i = first; i < end; i++) {
        if (o->place.partitions[i].leader != leader) continue;
        t->partitions.at[t->partitions.n].index = (int32_t)i;
        t->partitions.at[t->partitions.n++].timestamp = timestamp;
    }
    q->topics.n += t->partitions.n > 0;
}

static void note_results(struct offsets *o, int64_t timestamp,
                         const struct list_offsets_topic_result *t)
{
    int64_t *known = known_at(o, timestamp);
    for (const struct list_offsets_partition_result *p = t->partitions.at;
         p < t->partitions.at + t->partitions.n; p++)
        if (p->error_code == 0 && (uint32_t)p->index < o->place.partitions_n)
            known[p->index] = p->offset;
}

static uint32_t end_partition(const struct offsets *o)
{
    return (uint32_t)o->only < o->place.partitions_n ? (uint32_t)o->only + 1
                                                     : o->place.partitions_n;
}

static uint32_t first_partition(const struct offsets *o)
{
    return o->only < 0 ? 0 : end_partition(o) - (end_partition(o) > 0);
}

static void prefetch_at(struct leader_requests *set, int32_t leader, const struct offsets *o,
                        size_t n, int64_t timestamp)
{
    if (leader < 0 || leader_requests_has(set, leader)) return;
    struct leader_request *r = leader_request_new(leader);
    struct list_offsets_request *q = request_new(o, n, &r->arena);
    for (const struct offsets *t = o; t < o + n; t++)
        add_topic(q, t, leader, first_partition(t), end_partition(t), timestamp, &r->arena);
    leader_requests_send(set, r, &list_offsets, q, PREFETCH_MS);
}

void offsets_prefetch(struct offsets *o, size_t n, int64_t timestamp)
{
    struct leader_requests set = { .brokers = n > 0 ? o->brokers : NULL };
    for (size_t t = 0; t < n; t++)
        for (uint32_t i = first_partition(&o[t]); i < end_partition(&o[t]); i++)
            prefetch_at(&set, o[t].place.partitions[i].leader, &o[t], n - t, timestamp);
    for (struct leader_request *r; (r = leader_requests_next(&set)) != NULL;
         leader_request_free(r)) {
        const struct list_offsets_response *response = r->call.response;
        for (size_t t = 0, i = 0; response != NULL && t < n && i < response->topics.n; t++)
            if (slice_equal_text(response->topics.at[i].name, o[t].topic))
                note_results(&o[t], timestamp, &response->topics.at[i++]);
    }
}

/* It also asks about the later partitions of the same leader. */
static int16_t ask(struct offsets *o, int32_t partition, int64_t timestamp, uint64_t timeout_ms,
                   int64_t *out, struct err *err)
{
    struct list_offsets_response r;
    struct arena a;
    int16_t code = KAFKA_REQUEST_TIMED_OUT;
    if ((uint32_t)partition >= o->place.partitions_n) {
        err_set(err, "%s", failure_of_kafka(KAFKA_UNKNOWN_TOPIC_OR_PARTITION).text);
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION; /* a broker with older metadata gave the place */
    }
    int64_t *known = known_at(o, timestamp);
    if (known[partition] != NOT_KNOWN) {
        *out = known[partition];
        return 0;
    }
    arena_init(&a, LIMIT_REQUEST_ARENA_BYTES);
    int32_t leader = o->place.partitions[partition].leader;
    uint32_t end = o->only >= 0 || o->asks_singly ? (uint32_t)partition + 1 : o->place.partitions_n;
    struct list_offsets_request *q = request_new(o, 1, &a);
    add_topic(q, o, leader, (uint32_t)partition, end, timestamp, &a);
    enum status s = brokers_ask(o->brokers, leader, &list_offsets, q, timeout_ms, &a, &r, err);
    if (s == STATUS_OK && r.topics.n == 1) note_results(o, timestamp, r.topics.at);
    for (uint32_t i = 0; s == STATUS_OK && r.topics.n == 1 && i < r.topics.at[0].partitions.n;
         i++) {
        const struct list_offsets_partition_result *p = &r.topics.at[0].partitions.at[i];
        if (p->index != partition) continue;
        code = p->error_code;
        *out = p->offset;
        if (code != 0) err_set(err, "%s", failure_of_kafka(code).text);
    }
    o->asks_singly |= s == STATUS_TIMED_OUT;
    arena_close(&a);
    return code;
}

static void see(struct offsets *o)
{
    struct err err;
    forget_place(o);
    brokers_see(o->brokers, o->topic, o->until_ms, &o->arena, &o->place, &err);
}

void offsets_see_all(struct offsets *o, size_t n, struct cli *cli, struct brokers *b,
                     const char *const *topics, uint64_t until_ms)
{
    init_all(o, n, (struct offsets){ .cli = cli, .brokers = b, .only = -1, .until_ms = until_ms },
             topics);
    offsets_refresh_all(o, n);
    for (size_t i = 0; i < n; i++)
        if (o[i].place.partitions_n == 0) see(&o[i]);
}

void offsets_see(struct offsets *o, struct cli *cli, struct brokers *b, const char *topic,
                 uint64_t until_ms)
{
    offsets_see_all(o, 1, cli, b, &topic, until_ms);
}

static bool is_led(const struct offsets *o, int32_t partition)
{
    return (uint32_t)partition < o->place.partitions_n &&
           o->place.partitions[partition].leader >= 0;
}

void offsets_ask(struct offsets *o, int32_t partition, int64_t timestamp, int64_t *out)
{
    while (is_led(o, partition)) {
        struct err err;
        int64_t told = -1;
        uint64_t now_ms = loop_now_ms(&o->cli->loop);
        uint64_t left_ms = now_ms + LAST_MS < o->until_ms ? o->until_ms - now_ms : LAST_MS;
        int16_t code = ask(o, partition, timestamp, left_ms, &told, &err);
        if (code == 0) *out = told;
        if (!failure_is_passing(code) || loop_now_ms(&o->cli->loop) > o->until_ms) return;
        loop_pause(&o->cli->loop, PAUSE_MS);
        see(o);
    }
}

int offsets_find(struct offsets *o, int32_t partition, int64_t timestamp, int64_t *out)
{
    uint64_t until_ms = deadline(o);
    for (;;) {
        struct err err = { { 0 } };
        int16_t code = ask(o, partition, timestamp, REQUEST_MS, out, &err);
        if (code == 0) return CLI_DONE;
        if (code == KAFKA_STORAGE_ERROR) /* its usual text is about writes */
            err_set(
                &err,
                "its records cannot be read from the disk or the bucket; see flotilla cluster status and flotilla remote status (KAFKA_STORAGE_ERROR)");
        if (!failure_is_passing(code) || loop_now_ms(&o->cli->loop) > until_ms)
            return cli_fail(o->cli, failure_of_kafka(code).exit, "%s-%d: %s", o->topic, partition,
                            err.text);
        loop_pause(&o->cli->loop, PAUSE_MS);
        int failed = offsets_look(o);
        if (failed != CLI_DONE) return failed;
    }
}

int offsets_option(struct cli *cli, const char *name, struct start_at *out)
{
    struct err err;
    const char *text = args_text(cli->args, name, "beginning");
    if (!start_at_parse(text, env_wall_ms(cli->opts->env), out, &err))
        return cli_fail(cli, CLI_USAGE, "invalid --%s '%s': %s", name, text, err.text);
    if (out->warning != NULL) cli_warn(cli, "--%s '%s' %s", name, text, out->warning);
    return CLI_DONE;
}

int offsets_begin_at(struct offsets *o, int32_t partition, const struct start_at *from,
                     int64_t *begin, int64_t *end)
{
    int64_t first = 0, at_time = 0;
    int failed = offsets_find(o, partition, TIMESTAMP_LATEST, end);
    if (failed == CLI_DONE) failed = offsets_find(o, partition, TIMESTAMP_EARLIEST, &first);
    if (failed == CLI_DONE && from->kind == START_AT_TIME)
        failed = offsets_find(o, partition, from->number, &at_time);
    if (failed != CLI_DONE) return failed;
    if (at_time < 0) at_time = *end; /* nothing so late */
    *begin = start_at_offset(from, first, *end, at_time);
    if (*begin >= first && *begin <= *end) return CLI_DONE;
    return cli_fail(o->cli, CLI_FAILED,
                    "%s-%d: offset %" PRId64 " is out of range; the start offset is %" PRId64
                    " and the end offset is %" PRId64,
                    o->topic, partition, *begin, first, *end);
}
