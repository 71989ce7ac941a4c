#include "controller/cli/client/offsets.h"

#include <inttypes.h>

#include "common/base/assert.h"
#include "proto/gen/api.h"
#include "proto/gen/list_offsets.h"
#include "proto/kafka_error.h"

enum {
    REQUEST_MS = 10000,
    PAUSE_MS = 100,
    LAST_MS = 500, /* for who is asked once more when the time is over */
};

#define NOT_KNOWN INT64_MIN

static const struct exchange list_offsets = EXCHANGE(API_LIST_OFFSETS, 6);

static uint64_t deadline(const struct offsets *o)
{
    return loop_now_ms(&o->cli->loop) + o->cli->timeout_ms;
}

int offsets_open(struct offsets *o, struct cli *cli, struct brokers *b, const char *topic,
                 int32_t only)
{
    *o = (struct offsets){ .cli = cli, .brokers = b, .topic = topic, .only = only };
    arena_init(&o->arena, LIMIT_REQUEST_ARENA_BYTES);
    return offsets_look(o);
}

static void forget_place(struct offsets *o)
{
    arena_close(&o->arena);
    arena_init(&o->arena, LIMIT_REQUEST_ARENA_BYTES);
    memset(o->known, 0, sizeof o->known);
}

int offsets_look(struct offsets *o)
{
    forget_place(o);
    return brokers_topic(o->brokers, o->topic, o->only, deadline(o), &o->arena, &o->place);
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

/* Asks about `partition`, and about the later ones of the same leader. */
static void fill_request(const struct offsets *o, int32_t partition, int64_t timestamp,
                         struct arena *a, struct list_offsets_request *q)
{
    const struct partition_place *places = o->place.partitions;
    uint32_t end = o->only >= 0 || o->asks_singly ? (uint32_t)partition + 1 : o->place.partitions_n;
    list_offsets_request_init(q);
    list_offsets_topic_array_init(&q->topics, a, 1);
    struct list_offsets_partition_array *asked = &q->topics.at[0].partitions;
    list_offsets_partition_array_init(asked, a, end - (uint32_t)partition);
    q->replica_id = -1;
    q->isolation_level = o->is_read_committed ? 1 : 0;
    q->counts_arrivals = o->counts_arrivals;
    q->topics.at[0].name = slice_of_text(o->topic);
    asked->n = 0;
    for (int32_t i = partition; i < (int32_t)end; i++) {
        if (places[i].leader != places[partition].leader) continue;
        asked->at[asked->n].index = i;
        asked->at[asked->n++].timestamp = timestamp;
    }
}

static int16_t ask(struct offsets *o, int32_t partition, int64_t timestamp, uint64_t timeout_ms,
                   int64_t *out, struct err *err)
{
    struct list_offsets_request q;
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
    fill_request(o, partition, timestamp, &a, &q);
    enum status s = brokers_ask(o->brokers, o->place.partitions[partition].leader, &list_offsets,
                                &q, timeout_ms, &a, &r, err);
    for (uint32_t i = 0; s == STATUS_OK && r.topics.n == 1 && i < r.topics.at[0].partitions.n;
         i++) {
        const struct list_offsets_partition_result *p = &r.topics.at[0].partitions.at[i];
        if (p->error_code == 0 && (uint32_t)p->index < o->place.partitions_n)
            known[p->index] = p->offset;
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

void offsets_see(struct offsets *o, struct cli *cli, struct brokers *b, const char *topic,
                 uint64_t until_ms)
{
    *o = (struct offsets){
        .cli = cli, .brokers = b, .topic = topic, .only = -1, .until_ms = until_ms
    };
    arena_init(&o->arena, LIMIT_REQUEST_ARENA_BYTES);
    see(o);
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
        loop_sleep(&o->cli->loop, PAUSE_MS);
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
        loop_sleep(&o->cli->loop, PAUSE_MS);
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
