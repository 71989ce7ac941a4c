/* Every ten seconds, the sweep erases what has expired (core/expiry.h) in one coordinator partition:
 *
 * 1. Ask the leaders of the partitions with dormant offsets where their logs start.
 * 2. If the ledger is nearly full, choose the dormant offsets that were used longest ago.
 * 3. Write tombstones, so that all replicas agree. A group without members goes with its last offset.
 *
 * An offset whose leader has not replied stays. A sweep that fails is left to the next. */
#include "broker/group/coordinator_impl.h"
#include "broker/group/erasure.h"
#include "broker/group/group_expiry.h"
#include "broker/group/group_starts.h"
#include "broker/group/log_ranges.h"
#include "broker/group/share_group.h"
#include "common/base/assert.h"

enum {
    SWEEP_MS = 10000,
    LOG_RANGES_WAIT_MS = 5000,
    /* Kafka's offsets.retention.check.interval.ms: a member that slept for a minute or two finds its consumer
     * group again, also if nobody has committed. */
    EMPTY_STAYS_MS = 600000,
    /* The rest is room for new groups until the next sweep of this partition. */
    EVICTION_BYTES = LEDGER_BYTES_MAX / 8 * 7,
};

struct dormant_offset {
    int64_t last_used_ms;
    size_t size_bytes;
};

struct sweep {
    struct erasure erasure;
    struct coordinator *coordinator;
    int32_t number; /* of the coordinator partition */
    struct arena arena;
    struct log_ranges ranges;
    ARRAY_OF(struct dormant_offset) dormant; /* only if the ledger is nearly full */
    int64_t evicted_before_ms;
    uint64_t newest_raft_group;
    ARRAY_OF(struct coordinator_key) keys; /* to be erased */
};

static void on_sweep(struct env_timer *t);

static void sweep_free(struct sweep *s)
{
    log_ranges_close(&s->ranges);
    arena_close(&s->arena);
    ARRAY_FREE(&s->dormant);
    ARRAY_FREE(&s->keys);
    free(s);
}

/* NULL if this broker does not know the partition in which the offset was committed. */
static const struct cluster_topic *topic_of(const struct sweep *s, const struct ledger_topic *known,
                                            const struct ledger_offset *o)
{
    const struct cluster_topic *t =
        cluster_topic_by_name(s->coordinator->opts.cluster, known->name);
    if (t == NULL || cluster_partition(t, o->partition) == NULL) return NULL;
    return uuid_is_zero(o->topic_id) || uuid_equal(o->topic_id, t->topic_id) ? t : NULL;
}

/* ---- steps 1 and 2 ---- */

static void find_dormant(struct sweep *s, const struct desk *d, const struct ledger_group *g)
{
    struct group_expiry x;
    group_expiry_open(&x, d, g);
    for (const struct ledger_topic *known = NULL; (known = ledger_next_topic(g, known)) != NULL;) {
        for (const struct ledger_offset *o = known->offsets; o < known->offsets + known->offsets_n;
             o++) {
            if (!group_expiry_is_dormant(&x, known->name, o)) continue;
            const struct cluster_topic *t = topic_of(s, known, o);
            if (t != NULL)
                log_ranges_ask(&s->ranges, (struct offset_key){ t->topic_id, o->partition });
            if (ledger_bytes(d->ledger) > EVICTION_BYTES)
                ARRAY_APPEND(&s->dormant,
                             (struct dormant_offset){ offset_last_used_ms(&x.rule, o),
                                                      ledger_offset_bytes(g, known, o) });
        }
    }
    group_expiry_close(&x);
}

static int compare_dormant(const void *a, const void *b)
{
    const struct dormant_offset *x = a, *y = b;
    return (x->last_used_ms > y->last_used_ms) - (x->last_used_ms < y->last_used_ms);
}

static void choose_evicted(struct sweep *s, const struct desk *d)
{
    size_t freed_bytes = 0;
    if (s->dormant.n == 0) return;
    qsort(s->dormant.at, s->dormant.n, sizeof *s->dormant.at, compare_dormant);
    for (size_t i = 0; i < s->dormant.n && ledger_bytes(d->ledger) > EVICTION_BYTES + freed_bytes;
         i++) {
        freed_bytes += s->dormant.at[i].size_bytes;
        s->evicted_before_ms = s->dormant.at[i].last_used_ms + 1;
    }
    if (freed_bytes > 0)
        TRACE_WARN(
            s->coordinator->opts.env->trace,
            "group state is nearly full: deleting the offsets that were unused longest partition=%d bytes=%zu",
            s->number, freed_bytes);
}

/* ---- step 3 ---- */

/* The offset of a re-created topic is hidden from clients. It stays until it is dormant, because its
 * group would otherwise be forgotten, and skip the first records of the new topic. */
static enum offset_log log_of(const struct sweep *s, struct group_starts *starts,
                              const struct ledger_topic *known, const struct ledger_offset *o)
{
    const struct cluster *c = s->coordinator->opts.cluster;
    const struct cluster_topic *t = cluster_topic_by_name(c, known->name);
    if (!uuid_is_zero(o->topic_id) && cluster_is_deleted(c, o->topic_id))
        return t != NULL && t->mirror == NULL ? OFFSET_LOG_PASSED : OFFSET_LOG_DELETED;
    if (o->offset < 0) return OFFSET_LOG_PASSED;
    if (topic_of(s, known, o) == NULL)
        return cluster_is_incomplete(c) ? OFFSET_LOG_PRESENT : OFFSET_LOG_PASSED;
    struct log_range range =
        log_ranges_get(&s->ranges, (struct offset_key){ t->topic_id, o->partition });
    if (o->offset >= range.start_offset) return OFFSET_LOG_PRESENT;
    /* OffsetFetch raises a copy to the log start offset, so it stays useful while any record does. */
    if (o->is_copy && range.start_offset < range.end_offset) return OFFSET_LOG_PRESENT;
    int64_t resumed = group_starts_resume(starts, t, o->partition, o->offset);
    if (resumed >= range.start_offset) return OFFSET_LOG_PRESENT;
    if (o->is_copy || resumed > o->offset ||
        !start_rule_may_be_marker(o->offset, range.start_offset))
        return OFFSET_LOG_PASSED;
    group_starts_note_passed(starts, t, o->partition, range.start_offset);
    return OFFSET_LOG_PRESENT;
}

/* Returns whether one of them was of a deleted topic. */
static bool erase_offsets(struct sweep *s, struct group_starts *starts,
                          const struct ledger_group *g, const struct expiry *e)
{
    bool has_deleted_topic = false;
    for (const struct ledger_topic *t = NULL; (t = ledger_next_topic(g, t)) != NULL;) {
        for (uint32_t i = t->offsets_n; i-- > 0;) { /* as erasure_start wants them */
            enum offset_log log = log_of(s, starts, t, &t->offsets[i]);
            if (!offset_is_expired(e, t->name, &t->offsets[i], log)) continue;
            has_deleted_topic |= log == OFFSET_LOG_DELETED;
            ARRAY_APPEND(&s->keys,
                         (struct coordinator_key){
                             .kind = COORDINATOR_KEY_OFFSET_COMMIT,
                             .offset_commit = { g->id, t->name, t->offsets[i].partition } });
        }
    }
    return has_deleted_topic;
}

static void erase_rest(struct sweep *s, const struct ledger_group *g)
{
    for (const struct ledger_record *r = NULL; (r = ledger_next_start(g, r)) != NULL;)
        ARRAY_APPEND(&s->keys, ledger_record_key(r));
    for (const struct ledger_record *r = NULL; (r = ledger_next_record(g, r)) != NULL;)
        ARRAY_APPEND(&s->keys, ledger_record_key(r));
}

/* For a group that stays. The keys from `first_key` on are its expired offsets. */
static void update_starts(struct sweep *s, struct group_starts *starts,
                          const struct ledger_group *g, size_t first_key)
{
    const struct cluster *c = s->coordinator->opts.cluster;
    for (size_t i = first_key; i < s->keys.n; i++) {
        const struct coordinator_key_offset_commit *key = &s->keys.at[i].offset_commit;
        const struct cluster_topic *t =
            topic_of(s, ledger_topic(g, key->topic), ledger_offset(g, key->topic, key->partition));
        if (t != NULL) group_starts_withdraw(starts, t, key->partition);
    }
    for (const struct ledger_record *r = NULL; (r = ledger_next_start(g, r)) != NULL;) {
        struct coordinator_key key = ledger_record_key(r);
        if (group_starts_is_obsolete(c, &key)) ARRAY_APPEND(&s->keys, key);
    }
    group_starts_refresh(starts, s->newest_raft_group);
}

static bool has_only_starts(const struct ledger_group *g)
{
    return g->offsets_n == 0 && ledger_next_record(g, NULL) == NULL;
}

static void sweep_group(struct sweep *s, struct desk *d, const struct ledger_group *g)
{
    struct coordinator *c = s->coordinator;
    struct group_expiry x;
    if (g->pending != NULL) return; /* a transaction is about to commit offsets */
    /* The tombstones would erase a commit in flight. */
    if (coordinator_writes_concern(&d->shard, g->id)) return;
    const struct consumer_group *live = consumer_group_look(d, g->id);
    if (live != NULL && consumer_group_members(live) == 0) return; /* it is changing right now */
    struct group_starts starts;
    group_starts_open(&starts, d, g->id);
    /* A mirror's copy of a group must know which topics and partitions are newer than it. */
    if (!has_only_starts(g) && c->opts.retains_group(c->opts.owner, d, g->id)) {
        group_starts_refresh(&starts, s->newest_raft_group);
        group_starts_close(&starts, NULL);
        return;
    }
    size_t first_key = s->keys.n;
    group_expiry_open(&x, d, g);
    x.rule.evicted_before_ms = s->evicted_before_ms;
    bool has_deleted_topic = erase_offsets(s, &starts, g, &x.rule);
    uint32_t expired = (uint32_t)(s->keys.n - first_key);
    /* A deleted topic may be created again before its group returns. */
    int64_t stays_ms = has_deleted_topic || group_starts_has_lost_topic(&starts)
                           ? x.rule.retention_ms
                           : EMPTY_STAYS_MS;
    bool is_over = expired == g->offsets_n && live == NULL &&
                   x.rule.now_ms - x.rule.empty_since_ms >= stays_ms;
    group_expiry_close(&x);
    if (is_over) {
        erase_rest(s, g);
    } else {
        if (has_deleted_topic) group_starts_note_deleted_topic(&starts);
        update_starts(s, &starts, g, first_key);
    }
    group_starts_close(&starts, NULL);
    if (expired == 0 && !is_over) return;
    char name[TRACE_ESCAPED_SIZE];
    TRACE_INFO(c->opts.env->trace,
               "committed offsets expired consumer_group=%s expired=%u offsets=%u group_deleted=%s",
               trace_escape(g->id, name), expired, g->offsets_n, is_over ? "true" : "false");
    c->offsets_expired += expired;
}

static void on_erased(struct erasure *e, enum kafka_error result)
{
    sweep_free(CONTAINER_OF(e, struct sweep, erasure));
}

static void sweep_groups(struct sweep *s, struct desk *d)
{
    choose_evicted(s, d);
    s->newest_raft_group = group_starts_newest_raft_group(s->coordinator->opts.cluster);
    for (const struct ledger_group *g = NULL; (g = ledger_next_group(d->ledger, g)) != NULL;) {
        if (share_group_has_id(d, g->id))
            share_group_sweep(d, g->id);
        else
            sweep_group(s, d, g);
    }
}

static void on_ranges(struct log_ranges *ranges)
{
    struct sweep *s = CONTAINER_OF(ranges, struct sweep, ranges);
    struct desk *d = coordinator_desk_numbered(s->coordinator, s->number);
    s->coordinator->asking = NULL;
    /* Otherwise it might erase an offset whose newer value is about to commit. */
    if (d != NULL && !coordinator_writes_in_doubt(&d->shard)) sweep_groups(s, d);
    if (s->keys.n > 0)
        erasure_start(&s->erasure, d, s->keys.at, (uint32_t)s->keys.n);
    else
        sweep_free(s);
}

/* ---- the timer ---- */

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

static void sweep_desk(struct coordinator *c, const struct desk *d)
{
    struct sweep *s = c->asking = malloc(sizeof *s);
    ASSERT(s != NULL);
    *s = (struct sweep){ .erasure.cb = on_erased,
                         .coordinator = c,
                         .number = d->shard.number,
                         .ranges = { .channel = c->opts.channel,
                                     .cluster = c->opts.cluster,
                                     .arena = &s->arena,
                                     .timeout_ms = LOG_RANGES_WAIT_MS,
                                     .cb = on_ranges } };
    arena_init(&s->arena, SIZE_MAX); /* in proportion to the cluster's partitions */
    c->swept = s->number;
    for (const struct ledger_group *g = NULL; (g = ledger_next_group(d->ledger, g)) != NULL;)
        if (g->offsets_n > 0 && coordinator_offsets_retention(&c->opts).keeps_dormant)
            find_dormant(s, d, g);
    if (s->ranges.waiting == 0) on_ranges(&s->ranges);
}

static void on_sweep(struct env_timer *t)
{
    struct coordinator *c = CONTAINER_OF(t, struct coordinator, sweep_timer);
    const struct desk *d = next_desk(c);
    if (d != NULL && c->asking == NULL) sweep_desk(c, d);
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
    if (c->asking != NULL) sweep_free(c->asking);
    c->asking = NULL;
}
