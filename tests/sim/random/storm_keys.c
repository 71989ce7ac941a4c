/* A compacted topic: somebody overwrites the same few keys all night, faster than others write, so that files
 * are compacted while it storms. Afterwards the last value of each key is there. */
#include <stdlib.h>
#include <string.h>

#include "broker/broker.h"
#include "common/base/assert.h"
#include "common/raft/replica_private.h"
#include "tests/sim/random/storm.h"
#include "tests/sim/random/storm_tally.h"

enum { ORDER_MS = 20000, LOOK_MS = 50 };

/* A log that others copy, and have at every look since. */
struct copied {
    uint64_t incarnation, replica_id;
    const struct list *lease; /* the oldest */
    uint64_t clean_offset;
    int compactions;
};

struct keys {
    struct copied copied[FLOTILLA_BROKERS + 1]; /* by broker */
};

static bool is_there(const struct storm *s)
{
    return scenario_setting(s->scenario, SETTING_keys) != 0;
}

/* ---- promises ---- */

struct visit {
    struct storm *s;
    int broker;
    struct copied now;
};

/* P2. One compaction may have been at its last step when the copy began; with a second, the copy may get a
 * value and not the tombstone that deleted it. No writer here has tombstones, so this is seen where it begins. */
static void what_is_copied_is_not_compacted(void *arg, struct partition *p)
{
    struct visit *v = arg;
    const struct replica *r = partition_replica(p);
    struct rlog_facts log;
    if (r == NULL || r->log == NULL || list_is_empty(&r->leases) ||
        strcmp(partition_spec(p)->topic, STORM_KEYS_TOPIC) != 0)
        return;
    rlog_facts(r->log, &log);
    const struct copied *was = &v->s->keys->copied[v->broker];
    v->now = (struct copied){ sim_process_incarnation(flotilla_process(v->s->f, BROKER(v->broker))),
                              r->key.replica_id, r->leases.next, log.clean_offset, 0 };
    if (was->incarnation == v->now.incarnation && was->replica_id == v->now.replica_id &&
        was->lease == v->now.lease)
        v->now.compactions = was->compactions + (was->clean_offset != log.clean_offset);
    if (v->now.compactions > 1)
        storm_fail(v->s, "a log is compacted while it is copied: at broker %d", v->broker);
}

static void look(void *arg)
{
    struct storm *s = arg;
    if (s->keys == NULL) return;
    for (int i = 1; i <= flotilla_brokers(s->f); i++) {
        const struct broker *b = flotilla_broker(s->f, i);
        struct visit v = { .s = s, .broker = i };
        if (b != NULL) catalog_each(b->catalog, what_is_copied_is_not_compacted, &v);
        s->keys->copied[i] = v.now;
    }
    sim_at(s->sim, LOOK_MS, look, s);
}

/* ---- the part ---- */

static void begin(struct storm *s)
{
    char why[256] = "";
    if (!is_there(s)) return;
    if (kafka_create_compacted(s->k, STORM_KEYS_TOPIC, ORDER_MS, why) != 0)
        storm_fail(s, "in fine weather no compacted topic is created: %s", why);
    s->bookkeeper =
        kafka_writer_new(s->k, "keys", STORM_KEYS_TOPIC, 0, (struct sim_range){ 5, 20 });
    kafka_writer_keys(s->bookkeeper, (uint64_t)scenario_setting(s->scenario, SETTING_keys));
    s->keys = calloc(1, sizeof *s->keys);
    ASSERT(s->keys != NULL);
    look(s);
}

static bool is_idle(void *arg)
{
    return kafka_writer_is_idle(arg);
}

static void calm(struct storm *s)
{
    if (!is_there(s)) return;
    kafka_writer_stop(s->bookkeeper);
    if (!flotilla_run_until(s->f, is_idle, s->bookkeeper, STORM_CALM_MS))
        storm_fail(s, "the writer of a compacted topic waits for ever");
}

static void judge(struct storm *s)
{
    if (!is_there(s)) return;
    struct kafka_log *log = kafka_read_compacted(s->k, STORM_KEYS_TOPIC, 0, ORDER_MS);
    if (log == NULL) storm_fail(s, "a compacted log is not readable");
    tally_corner(s->tally, "compacted records", kafka_check_keys(log, s->bookkeeper));
    kafka_log_free(log);
}

static void clear_away(struct storm *s)
{
    if (is_there(s)) storm_drop(s, STORM_KEYS_TOPIC);
}

static void end(struct storm *s)
{
    free(s->keys);
    s->keys = NULL; /* the world runs on while other parts end */
}

const struct storm_part keys_part = {
    .verbs = { .part = "keys" },
    .begin = begin,
    .calm = calm,
    .judge = judge,
    .clear_away = clear_away,
    .end = end,
};
