/* Sweep: every ten seconds one desk, then the next. What has expired is erased as any record is: by a
 * record, so that all replicas agree; and with the last offset of a consumer group without members goes the
 * consumer group. A sweep that fails is left to the next. */
#include <stdlib.h>

#include "broker/group/consumer_group.h"
#include "broker/group/coordinator_impl.h"
#include "broker/group/core/expiry.h"
#include "broker/group/core/subscription.h"
#include "broker/group/erasure.h"
#include "broker/group/group_topics.h"
#include "broker/group/share_group.h"
#include "common/base/assert.h"
#include "proto/gen/consumer_value.h"
#include "proto/gen/coordinator_value.h"

enum {
    SWEEP_MS = 10000,
    /* Kafka's offsets.retention.check.interval.ms: a member that slept for a minute or two finds its consumer
     * group again, also if nobody has committed. */
    EMPTY_STAYS_MS = 600000,
};

struct sweep {
    struct erasure erasure;
    struct coordinator *coordinator;
    struct coordinator_key *keys;
    uint32_t n, capacity;
};

static void on_sweep(struct env_timer *t);
static void on_erased(struct erasure *e, enum kafka_error result);

static void add(struct sweep *s, const struct coordinator_key *key)
{
    if (s->n == s->capacity) {
        s->capacity = s->capacity == 0 ? 64 : 2 * s->capacity;
        s->keys = realloc(s->keys, s->capacity * sizeof *s->keys);
        ASSERT(s->keys != NULL);
    }
    s->keys[s->n++] = *key;
}

/* Whose offsets are looked at. */
struct swept {
    const struct coordinator *coordinator;
    const struct consumer_group *live; /* NULL: it has no members */
    struct slice topic;                /* the one that was asked about last */
    bool is_topic_read;
    struct group_topics subscribed;
};

static bool is_deleted(void *arg, struct uuid topic_id)
{
    return cluster_is_deleted(((struct swept *)arg)->coordinator->opts.cluster, topic_id);
}

/* What members read is known while they are consumers, and while they do not change. */
static bool may_read(struct swept *s, struct slice topic)
{
    const struct consumer_group *live = s->live;
    struct classic_facts facts;
    if (live == NULL) return true;
    if (consumer_group_classic(live) == NULL)
        return group_topics_may_include(&s->subscribed, topic);
    classic_group_facts(consumer_group_classic(live), &facts);
    return facts.state != CLASSIC_STABLE ||
           !slice_equal_text(facts.protocol_type, SUBSCRIPTION_PROTOCOL_TYPE) ||
           group_topics_may_include(&s->subscribed, topic);
}

/* Asked for each partition: that is one answer for all of a topic. */
static bool is_read(void *arg, struct slice topic)
{
    struct swept *s = arg;
    if (s->topic.at == topic.at) return s->is_topic_read;
    s->topic = topic;
    s->is_topic_read = may_read(s, topic);
    return s->is_topic_read;
}

/* Since when it has no members, as it was stored in any protocol; -1: nobody ever joined. */
static int64_t empty_since_ms(const struct ledger_group *g)
{
    struct coordinator_key classic = { .kind = COORDINATOR_KEY_GROUP_METADATA,
                                       .group_metadata = { g->id } };
    struct coordinator_key modern = { .kind = COORDINATOR_KEY_CONSUMER_GROUP,
                                      .consumer_group = { g->id } };
    struct coordinator_key streams = { .kind = COORDINATOR_KEY_STREAMS_GROUP,
                                       .streams_group = { g->id } };
    union stored_value v;
    struct arena a;
    int64_t since_ms = -1;
    arena_init(&a, LIMIT_REQUEST_ARENA_BYTES);
    if (stored_value_decode(classic.kind, ledger_value(g, &classic), &a, &v) == STATUS_OK &&
        v.classic.current_state_timestamp_ms > since_ms)
        since_ms = v.classic.current_state_timestamp_ms;
    if (stored_value_decode(modern.kind, ledger_value(g, &modern), &a, &v) == STATUS_OK &&
        v.modern.empty_since_ms > since_ms)
        since_ms = v.modern.empty_since_ms;
    if (stored_value_decode(streams.kind, ledger_value(g, &streams), &a, &v) == STATUS_OK &&
        v.streams_group.empty_since_ms > since_ms)
        since_ms = v.streams_group.empty_since_ms;
    arena_close(&a);
    return since_ms;
}

static uint32_t sweep_offsets(struct sweep *s, const struct ledger_group *g, const struct expiry *e)
{
    uint32_t before = s->n;
    for (const struct ledger_topic *t = NULL; (t = ledger_next_topic(g, t)) != NULL;) {
        for (uint32_t i = t->offsets_n; i-- > 0;) { /* as erasure_start wants them */
            if (!offset_is_expired(e, t->name, &t->offsets[i])) continue;
            add(s, &(struct coordinator_key){
                       .kind = COORDINATOR_KEY_OFFSET_COMMIT,
                       .offset_commit = { g->id, t->name, t->offsets[i].partition } });
        }
    }
    return s->n - before;
}

static void sweep_rest(struct sweep *s, const struct ledger_group *g)
{
    for (const struct ledger_record *r = NULL; (r = ledger_next_record(g, r)) != NULL;) {
        struct coordinator_key key;
        struct reader bytes = reader_of(r->key);
        coordinator_key_decode(&bytes, 0, NULL, &key);
        add(s, &key);
    }
}

static void sweep_group(struct sweep *s, const struct desk *d, const struct ledger_group *g)
{
    struct coordinator *c = s->coordinator;
    struct swept swept = { .coordinator = c, .live = consumer_group_look(d, g->id) };
    struct expiry e = { .now_ms = env_wall_ms(c->opts.env),
                        .retention_ms = c->opts.offsets_retention_ms,
                        .is_deleted = is_deleted,
                        .is_read = is_read,
                        .arg = &swept };
    if (g->pending != NULL) return; /* a transaction is about to commit offsets */
    if (c->opts.retains_group(c->opts.owner, d, g->id)) return;
    /* What has members lives: the ledger may have them in the other protocol, or not yet. */
    e.has_members = swept.live != NULL && consumer_group_members(swept.live) > 0;
    if (swept.live != NULL && !e.has_members) return; /* it is changing right now: the next time */
    if (!e.has_members) e.empty_since_ms = empty_since_ms(g);
    uint32_t before = s->n;
    swept.subscribed.group = swept.live;
    uint32_t expired = sweep_offsets(s, g, &e);
    group_topics_close(&swept.subscribed);
    bool is_over =
        expired == g->offsets_n && !e.has_members && e.now_ms - e.empty_since_ms >= EMPTY_STAYS_MS;
    if (expired == 0 && !is_over) return;
    if (coordinator_writes_concern(&d->shard,
                                   g->id)) { /* the tombstones would erase a commit in flight */
        s->n = before;
        return;
    }
    if (is_over) sweep_rest(s, g);
    char name[TRACE_ESCAPED_SIZE];
    TRACE_INFO(c->opts.env->trace,
               "committed offsets expired consumer_group=%s expired=%u offsets=%u group_deleted=%s",
               trace_escape(g->id, name), expired, g->offsets_n, is_over ? "true" : "false");
    c->offsets_expired += expired;
}

static struct desk *next_desk(struct coordinator *c)
{
    struct desk *next = NULL, *first = NULL;
    for (struct desk *d = NULL; (d = coordinator_next_desk(c, d)) != NULL;) {
        if (first == NULL || d->shard.number < first->shard.number) first = d;
        if (d->shard.number > c->swept && (next == NULL || d->shard.number < next->shard.number))
            next = d;
    }
    return next != NULL ? next : first;
}

static void sweep_desk(struct coordinator *c, struct desk *d)
{
    struct sweep *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    s->coordinator = c;
    s->erasure.cb = on_erased;
    for (const struct ledger_group *g = NULL; (g = ledger_next_group(d->ledger, g)) != NULL;) {
        if (share_group_has_id(d, g->id))
            share_group_sweep(d, g->id);
        else
            sweep_group(s, d, g);
    }
    if (s->n > 0)
        erasure_start(&s->erasure, d, s->keys, s->n);
    else
        free(s);
}

static void on_erased(struct erasure *e, enum kafka_error result)
{
    struct sweep *s = CONTAINER_OF(e, struct sweep, erasure);
    free(s->keys);
    free(s);
}

static void on_sweep(struct env_timer *t)
{
    struct coordinator *c = CONTAINER_OF(t, struct coordinator, sweep_timer);
    struct desk *d = next_desk(c);
    if (d != NULL) {
        c->swept = d->shard.number;
        /* Otherwise it might erase an offset whose newer value is about to commit. */
        if (!coordinator_writes_in_doubt(&d->shard)) sweep_desk(c, d);
    }
    env_timer_start(c->opts.env, &c->sweep_timer, SWEEP_MS, on_sweep);
}

void sweep_begin(struct coordinator *c)
{
    c->swept = -1;
    env_timer_start(c->opts.env, &c->sweep_timer, SWEEP_MS, on_sweep);
}

void sweep_end(struct coordinator *c)
{
    env_timer_stop(c->opts.env, &c->sweep_timer);
}
