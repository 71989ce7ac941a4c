/* A producer writes month-old records to a topic with a retention of a few seconds, while one broker's
 * clock is wrong by many retentions. That broker is the first leader, and its clock jumps both ways.
 *
 * RT1  No replica's log start passes a record before the retention has passed since it was first sent.
 * RT2  Without faults, every record then goes.
 *
 * Both are excused once a second broker's clock has been wrong too, or the partition has had one voter. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "broker/broker.h"
#include "common/base/array.h"
#include "common/base/assert.h"
#include "tests/sim/cluster/flotilla_kafka_private.h"
#include "tests/sim/random/storm.h"
#include "tests/sim/random/storm_tally.h"

enum {
    RETENTION_MS = 4000,
    WRONG_BY_MS = 100000,
    LOOK_MS = 50,
    READING_AGE_MS = 600, /* brokers tell each other their clocks twice a second */
    CREATION_MS = 20000,
};

#define MONTH_MS (INT64_C(30) * 24 * 3600 * 1000)

/* The writer is idempotent and alone, so it has sent no record from this offset on by that time. */
struct sent {
    uint64_t end_offset;
    int64_t wall_ms;
};

struct backfill {
    struct kafka *k; /* its clock is always right */
    struct kafka_writer *writer;
    struct env_timer timer;
    struct storm *storm;
    ARRAY_OF(struct sent) sent;
    int wrong_broker;
    int64_t wrong_by_ms;
    unsigned wrong_clocks; /* a bit for each broker whose clock has ever been wrong */
    bool had_one_voter;
    uint64_t log_start_offset; /* the highest of any replica */
};

static bool is_excused(const struct backfill *b)
{
    return __builtin_popcount(b->wrong_clocks) > 1 || b->had_one_voter;
}

static void look_at_replica(void *arg, struct partition *p)
{
    struct backfill *b = arg;
    struct partition_facts facts;
    struct replica_facts raft;
    if (strcmp(partition_spec(p)->topic, STORM_BACKFILL_TOPIC) != 0) return;
    partition_facts(p, &facts);
    if (facts.log_start_offset > b->log_start_offset) b->log_start_offset = facts.log_start_offset;
    if (!facts.is_serving) return;
    size_t voters = 0;
    replica_facts(partition_replica(p), &raft);
    for (size_t i = 0; i < raft.members_n; i++) voters += raft.members[i].role == MEMBER_VOTER;
    b->had_one_voter |= voters == 1;
}

static void look(struct env_timer *t)
{
    struct backfill *b = CONTAINER_OF(t, struct backfill, timer);
    int64_t wall_ms = env_wall_ms(b->k->env);
    for (int n = 1; n <= flotilla_brokers(b->k->f); n++) {
        const struct broker *broker = flotilla_broker(b->k->f, n);
        if (broker == NULL || broker->catalog == NULL) continue;
        if (llabs(env_wall_ms(broker->env) - wall_ms) > LOOK_MS) b->wrong_clocks |= 1U << n;
        catalog_each(broker->catalog, look_at_replica, b);
    }
    ARRAY_APPEND(&b->sent, (struct sent){ kafka_writer_written(b->writer), wall_ms });
    const struct sent *due = b->sent.at;
    while (due->wall_ms < wall_ms - RETENTION_MS + READING_AGE_MS) due++;
    if (b->log_start_offset > due->end_offset && !is_excused(b))
        storm_fail(b->storm,
                   "RT1: a record goes before its retention has passed: the log starts at %" PRIu64
                   ", and offset %" PRIu64 " was sent at most %" PRId64 " ms ago",
                   b->log_start_offset, due->end_offset, wall_ms - due->wall_ms);
    env_timer_start(b->k->env, t, LOOK_MS, look);
}

static bool set_wrong_clock(struct storm *s, const int32_t *a)
{
    struct backfill *b = s->backfill;
    int64_t by_ms = (int64_t)a[0] * WRONG_BY_MS;
    sim_process_wall_jump(flotilla_process(s->f, BROKER(b->wrong_broker)), by_ms - b->wrong_by_ms);
    b->wrong_by_ms = by_ms;
    return true;
}

static void begin(struct storm *s)
{
    static const char *const settings[] = { "retention.ms", "4000", "retention.bytes", "-1", NULL };
    struct backfill *b = s->backfill = calloc(1, sizeof *b);
    char why[256] = "";
    ASSERT(b != NULL);
    b->storm = s;
    b->k = kafka_new(s->f, "backfiller", (const int[]){ 1, 2, 3, 0 });
    if (kafka_create_configured(b->k, STORM_BACKFILL_TOPIC, 1, settings, CREATION_MS, why) != 0)
        storm_fail(s, "the topic of the backfill is not created: %s", why);
    b->writer = kafka_writer_new(b->k, "backfill", STORM_BACKFILL_TOPIC, 0, storm_pace(s));
    kafka_writer_backdate(b->writer, MONTH_MS);
    look(&b->timer);
    if (!kafka_writer_run(b->writer, 1, CREATION_MS)) storm_fail(s, "the backfill does not begin");
    b->wrong_broker = flotilla_partition_leader(s->f, STORM_BACKFILL_TOPIC, 0);
    if (b->wrong_broker == 0) b->wrong_broker = 1;
    set_wrong_clock(s, (const int32_t[]){ -1 });
    flotilla_run(s->f, RETENTION_MS / 4);
    set_wrong_clock(s, (const int32_t[]){ 1 });
}

static void calm(struct storm *s)
{
    kafka_writer_stop(s->backfill->writer);
    set_wrong_clock(s, (const int32_t[]){ 0 });
}

static bool is_empty(void *arg)
{
    const struct backfill *b = arg;
    return kafka_writer_is_idle(b->writer) &&
           (int64_t)b->log_start_offset >= kafka_writer_end(b->writer);
}

static void judge(struct storm *s)
{
    struct backfill *b = s->backfill;
    if (!is_excused(b) && !flotilla_run_until(s->f, is_empty, b, 2 * (uint64_t)STORM_CALM_MS))
        storm_fail(s, "RT2: backdated records stay beyond their retention, from offset %" PRIu64,
                   b->log_start_offset);
    tally_corner(s->tally, "backdated records expired", is_excused(b) ? 0 : b->log_start_offset);
    env_timer_stop(b->k->env, &b->timer);
    kafka_writer_give_up(b->writer);
}

static void clear_away(struct storm *s)
{
    storm_drop(s, STORM_BACKFILL_TOPIC);
}

static void end(struct storm *s)
{
    kafka_free(s->backfill->k);
    ARRAY_FREE(&s->backfill->sent);
    free(s->backfill);
}

static const struct verb verbs[] = {
    { "wrong-clock", 6, { { ARGUMENT_NUMBER, -1, 1 } }, set_wrong_clock, false },
};

const struct storm_part backfill_part = {
    .verbs = { .part = "backfill", .at = verbs, .n = sizeof verbs / sizeof *verbs },
    .begin = begin,
    .calm = calm,
    .judge = judge,
    .clear_away = clear_away,
    .end = end,
};
