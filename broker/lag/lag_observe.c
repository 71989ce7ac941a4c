#include "broker/lag/lag_observe.h"

#include <stdlib.h>

#include "broker/group/consumer_group.h"
#include "broker/group/coordinator_impl.h"
#include "broker/group/core/subscription.h"
#include "broker/group/group_expiry.h"
#include "broker/group/standby_offset.h"
#include "broker/group/streams/task_set.h"
#include "broker/lag/reader_notes.h"
#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/rpc/authorize.h"
#include "proto/gen/consumer_assignment.h"

/* A partition has a committed offset or an owner, or the group subscribes to it. */
struct claim {
    const struct cluster_topic *topic;
    int32_t partition;
    const struct ledger_offset *offset;
    struct lag_member *owner;
};

struct observation {
    const struct cluster *cluster;
    struct arena *arena;
    int64_t default_limit_ms;
    struct lag_group *group;
    struct claim *claims;
    size_t claims_n, capacity;
    bool is_full;
    struct name_counts committed; /* the topics with an offset that is not dormant */
    bool has_commits;
    bool is_unlimited;              /* the group may belong to a tool that has exited */
    struct group_topics subscribed; /* its group is NULL unless the subscriptions are known */
};

static void *allocate(struct observation *o, size_t n, size_t size_bytes)
{
    void *memory = arena_array(o->arena, n, size_bytes);
    o->is_full |= memory == NULL;
    return memory;
}

static struct slice copy_text(struct observation *o, struct slice text)
{
    struct slice copy = text.n > 0 ? arena_slice(o->arena, text) : slice_of_text("");
    o->is_full |= slice_is_null(copy);
    return copy;
}

static void add_claim(struct observation *o, struct claim claim)
{
    o->is_full |= o->claims_n / 3 >= o->arena->limit_bytes / sizeof(struct lag_partition);
    if (o->is_full || claim.topic == NULL || claim.topic->is_deleting ||
        cluster_partition(claim.topic, claim.partition) == NULL)
        return;
    ARRAY_GROW(o->claims, o->capacity, o->claims_n + 1);
    o->claims[o->claims_n++] = claim;
}

static void observe_offsets(struct observation *o, const struct desk *d,
                            const struct ledger_group *stored)
{
    struct group_expiry expiry;
    group_expiry_open(&expiry, d, stored);
    for (const struct ledger_topic *t = NULL; (t = ledger_next_topic(stored, t)) != NULL;) {
        const struct cluster_topic *topic = cluster_topic_by_name(o->cluster, t->name);
        size_t claims_before = o->claims_n;
        for (uint32_t i = 0; topic != NULL && i < t->offsets_n; i++) {
            const struct ledger_offset *offset = &t->offsets[i];
            if (offset->offset >= 0 &&
                (uuid_is_zero(offset->topic_id) || uuid_equal(offset->topic_id, topic->topic_id)) &&
                !group_expiry_is_dormant(&expiry, t->name, offset))
                add_claim(o, (struct claim){ topic, offset->partition, .offset = offset });
        }
        if (o->claims_n > claims_before) name_counts_add(&o->committed, t->name);
    }
    o->has_commits = o->claims_n > 0;
    group_expiry_close(&expiry);
}

/* ---- members ---- */

static struct lag_member *add_member(struct observation *o, struct member_name name,
                                     int32_t poll_timeout_ms, uint64_t joined_ms)
{
    struct lag_member *m = allocate(o, 1, sizeof *m);
    if (m == NULL) return NULL;
    o->group->has_members = true;
    m->name = (struct member_name){ copy_text(o, name.id), copy_text(o, name.client_id),
                                    copy_text(o, name.host) };
    m->client = reader_notes_client(name.client_id, member_name_address(name));
    m->id_hash = siphash13(&(struct siphash_secret){ 0 }, m->name.id);
    m->poll_timeout_ms = poll_timeout_ms;
    m->joined_ms = (int64_t)joined_ms;
    return m;
}

static void note_awaited(struct observation *o, const struct lag_member *m, const char *action,
                         int32_t epoch)
{
    if (o->is_full || o->group->rebalances.awaited != NULL) return;
    o->group->rebalances.awaited = m;
    o->group->rebalances.awaited_action = action;
    o->group->rebalances.wait_id =
        siphash13(&(struct siphash_secret){ .k0 = (uint32_t)epoch }, m->name.id);
}

static void claim_assignment(struct observation *o, struct lag_member *m, struct slice bytes)
{
    struct consumer_assignment assignment;
    struct reader r = reader_of(bytes);
    struct arena a;
    arena_init(&a, LIMIT_REQUEST_ARENA_BYTES);
    consumer_assignment_decode(&r, 0, &a, &assignment);
    for (uint32_t i = 0; reader_ok(&r) && i < assignment.topics.n; i++) {
        const struct consumer_assignment_topic *t = &assignment.topics.at[i];
        const struct cluster_topic *topic = cluster_topic_by_name(o->cluster, t->name);
        for (uint32_t j = 0; j < t->partitions.n; j++)
            add_claim(o, (struct claim){ topic, t->partitions.at[j], .owner = m });
    }
    arena_close(&a);
}

static const struct rebalance_causes *observe_classic(struct observation *o,
                                                      const struct classic_group *g)
{
    struct classic_facts facts;
    classic_group_facts(g, &facts);
    o->group->is_paused = facts.state == CLASSIC_PREPARING || facts.state == CLASSIC_COMPLETING;
    for (const struct classic_member *m = NULL; (m = classic_group_next_member(g, m)) != NULL;) {
        struct lag_member *member = add_member(o, classic_member_name(m), m->rebalance_timeout_ms,
                                               m->is_loaded ? 0 : m->joined_ms);
        if (slice_equal_text(facts.protocol_type, SUBSCRIPTION_PROTOCOL_TYPE))
            claim_assignment(o, member, m->assignment);
        if (facts.state == CLASSIC_PREPARING && !m->has_joined)
            note_awaited(o, member, "rejoin", facts.generation);
        if (facts.state == CLASSIC_COMPLETING && slice_equal(m->is.id, facts.leader_id))
            note_awaited(o, member, "assign the partitions", facts.generation);
    }
    return facts.causes;
}

/* With a topology, the set holds tasks. */
static void claim_set(struct observation *o, struct lag_member *m, const struct partition_set *set,
                      const struct topology *topology)
{
    for (uint32_t i = 0; i < set->n; i++) {
        struct claim claim = { .partition = set->at[i].partition, .owner = m };
        if (topology == NULL) {
            claim.topic = cluster_topic_by_id(o->cluster, set->at[i].topic_id);
            add_claim(o, claim);
            continue;
        }
        ASSERT(task_subtopology(set->at[i]) < topology->subtopologies_n);
        struct topology_edges inputs = topology->subtopologies[task_subtopology(set->at[i])].inputs;
        for (uint32_t j = 0; j < inputs.n; j++) {
            claim.topic = cluster_topic_by_name(o->cluster, inputs.at[j].topic->name);
            add_claim(o, claim);
        }
    }
}

static const struct rebalance_causes *observe_modern(struct observation *o,
                                                     const struct consumer_group *live)
{
    const struct modern_group *g = consumer_group_base(live);
    const struct streams_group *streams = consumer_group_streams(live);
    const struct topology *topology = streams != NULL ? streams_group_topology(streams) : NULL;
    struct modern_facts facts;
    modern_group_facts(g, &facts);
    for (const struct modern_member *m = NULL; (m = modern_group_next_member(g, m)) != NULL;) {
        struct lag_member *member = add_member(o, modern_member_name(m), m->rebalance_timeout_ms,
                                               m->is_loaded ? 0 : m->joined_ms);
        claim_set(o, member, &m->assigned, topology);
        claim_set(o, member, &m->revoking, topology);
        if (m->state == MODERN_UNREVOKED)
            note_awaited(o, member, streams != NULL ? "revoke tasks" : "revoke partitions",
                         m->epoch);
        else if (m->is_classic && m->epoch != facts.target_epoch)
            note_awaited(o, member, "rejoin", m->epoch);
    }
    return facts.causes;
}

static void observe_members(struct observation *o, const struct desk *d)
{
    const struct consumer_group *live = consumer_group_look(d, o->group->id);
    struct rebalance_causes causes = { 0 };
    if (live != NULL) {
        const struct classic_group *classic = consumer_group_classic(live);
        causes = *(classic != NULL ? observe_classic(o, classic) : observe_modern(o, live));
    }
    o->group->rebalances.runs = past_runs_sum(&d->coordinator->past_runs, o->group->id, &causes);
    o->group->rebalances.coordinated_ms = (int64_t)d->opened_ms;
    if (o->group->has_members) o->subscribed.group = live;
    if (live == NULL && o->group->rebalances.runs == 0) return;
    struct rebalance_causes *copy = allocate(o, 1, sizeof *copy);
    if (copy != NULL) *copy = causes;
    o->group->rebalances.causes = copy;
}

/* ---- subscriptions ---- */

static void claim_topic(struct observation *o, const struct cluster_topic *t)
{
    for (size_t i = 0; t != NULL && i < t->partitions_n; i++)
        add_claim(o, (struct claim){ t, .partition = (int32_t)i });
}

static void claim_named(void *arg, struct slice name)
{
    struct observation *o = arg;
    claim_topic(o, cluster_topic_by_name(o->cluster, name));
}

bool lag_observe_has_own_limit(const struct cluster *c, struct slice group_id)
{
    const struct cluster_group *from;
    return cluster_group_config(c, group_id)->lag_limit_ms > 0 &&
           cluster_group_setting(c, group_id, GROUP_LAG_LIMIT, &from) != NULL &&
           slice_equal(from->id, group_id);
}

/* The coordinator itself assigns every partition that a pattern or a topology of the newer protocols
 * covers. Without members, the partitions of the last subscription stay until the offsets are deleted.
 * A group without members or offsets may be that of a tool that has exited, so it needs its own limit
 * for a finding. It may also have died before its first commit, so its lag shows until it expires. */
static void observe_subscriptions(struct observation *o, const struct ledger_group *stored,
                                  const struct lag_group *previous)
{
    const struct name_counts *named =
        o->subscribed.group != NULL ? group_topics_named(&o->subscribed) : NULL;
    if (named != NULL)
        name_counts_each(named, claim_named, o);
    else
        o->subscribed.group = NULL;
    o->is_unlimited = !o->group->has_members && !o->has_commits &&
                      !lag_observe_has_own_limit(o->cluster, o->group->id);
    if (o->is_unlimited && (stored == NULL || stored->offsets_n > 0 || previous == NULL ||
                            previous->history.never_commits))
        return;
    for (uint32_t i = 0; previous != NULL && i < previous->topics_n; i++) {
        const struct lag_topic *t = &previous->topics[i];
        struct slice name = slice_of_text(t->name);
        if (named != NULL ? !group_topics_may_include(&o->subscribed, name)
                          : t->has_commits && name_counts_get(&o->committed, name) == 0)
            continue;
        for (uint32_t j = 0; j < t->partitions_n; j++)
            if (t->partitions[j].committed_offset < 0)
                add_claim(o, (struct claim){ cluster_topic_by_id(o->cluster, t->id),
                                             .partition = t->partitions[j].index });
    }
}

/* ---- topics ---- */

static int compare_claims(const void *a, const void *b)
{
    const struct claim *x = a, *y = b;
    return x->topic == y->topic ? x->partition - y->partition
                                : strcmp(x->topic->name, y->topic->name);
}

static void add_topic(struct observation *o, const struct claim *claims, size_t n)
{
    const struct cluster_topic *known = claims->topic;
    bool expires = known->config.is_deleted && !known->config.has_queue_retention;
    bool is_mirrored = known->mirror != NULL && known->mirror->phase < MIRROR_PHASE_ENDED;
    size_t distinct = 1;
    for (size_t i = 1; i < n; i++) distinct += claims[i].partition != claims[i - 1].partition;
    struct lag_topic *t = &o->group->topics[o->group->topics_n++];
    t->id = known->topic_id;
    t->name = (const char *)copy_text(o, slice_of_text(known->name)).at;
    t->retention_ms = expires ? known->config.retention_ms : -1;
    t->limit_ms = group_lag_limit_ms(cluster_group_config(o->cluster, o->group->id),
                                     o->default_limit_ms, &known->config);
    if (o->is_unlimited) t->limit_ms = -1;
    t->limit_max_ms = group_lag_limit_ms(&(struct group_config){ 0 }, INT64_MAX, &known->config);
    t->partitions = allocate(o, distinct, sizeof *t->partitions);
    for (size_t i = 0; t->partitions != NULL && i < n; i++) {
        if (i == 0 || claims[i].partition != claims[i - 1].partition)
            t->partitions[t->partitions_n++] =
                (struct lag_partition){ .committed_offset = -1, .awaits_commit = o->has_commits };
        struct lag_partition *p = &t->partitions[t->partitions_n - 1];
        p->index = claims[i].partition;
        p->leader_term = cluster_partition(known, p->index)->leader_term;
        if (claims[i].offset == NULL) {
            if (claims[i].owner != NULL) p->owner = claims[i].owner;
            continue;
        }
        struct ledger_offset offset = standby_resolve(o->cluster, o->group->id, *claims[i].offset);
        p->committed_offset = offset.offset;
        p->awaits_commit = offset.offset < 0;
        p->commit_wall_ms = offset.commit_ms;
        /* A drill's offset stays behind while the source's group reads on and trims the topic. */
        p->is_copy =
            offset.is_copy || (is_mirrored && offset.is_provisional && offset.source_offset > 0);
        t->has_commits = true;
        t->is_standby |= is_mirrored && p->is_copy;
        if (offset.is_provisional) continue;
        p->commit_term = offset.leader_epoch > (int64_t)offset.partition_term
                             ? (uint32_t)offset.leader_epoch
                             : offset.partition_term;
    }
}

static void add_topics(struct observation *o, const struct request *viewer)
{
    size_t topics_n = 1;
    qsort(o->claims, o->claims_n, sizeof *o->claims, compare_claims);
    for (size_t i = 1; i < o->claims_n; i++)
        topics_n += o->claims[i].topic != o->claims[i - 1].topic;
    o->group->topics = allocate(o, topics_n, sizeof *o->group->topics);
    for (size_t first = 0, end = 0; !o->is_full && first < o->claims_n; first = end) {
        const struct cluster_topic *t = o->claims[first].topic;
        while (end < o->claims_n && o->claims[end].topic == t) end++;
        if (viewer == NULL || request_may_quietly(viewer, ACL_OP_DESCRIBE, ACL_RESOURCE_TOPIC,
                                                  slice_of_text(t->name)))
            add_topic(o, o->claims + first, end - first);
    }
}

static void inherit_topic(struct lag_topic *t, const struct lag_topic *previous)
{
    const struct lag_partition *old = previous->partitions, *end = old + previous->partitions_n;
    t->history = previous->history;
    for (struct lag_partition *p = t->partitions; p < t->partitions + t->partitions_n; p++) {
        while (old < end && old->index < p->index) old++;
        if (old < end && old->index == p->index) p->history = old->history;
    }
}

static void inherit(struct lag_group *g, const struct lag_group *previous)
{
    g->history = previous->history;
    for (uint32_t i = 0, old = 0; i < g->topics_n; i++) {
        struct lag_topic *t = &g->topics[i];
        while (old < previous->topics_n && strcmp(previous->topics[old].name, t->name) < 0) old++;
        if (old < previous->topics_n && uuid_equal(previous->topics[old].id, t->id))
            inherit_topic(t, &previous->topics[old]);
    }
}

static void follow_subscription(struct observation *o, struct lag_topic *t)
{
    struct lag_topic_history *h = &t->history;
    bool is_subscribed = group_topics_may_include(&o->subscribed, slice_of_text(t->name));
    for (struct lag_partition *p = t->partitions; p < t->partitions + t->partitions_n; p++) {
        is_subscribed |= p->owner != NULL;
        /* All records of a new partition have arrived since the subscription. */
        if (h->subscribed_n > 0 && p->index >= (int64_t)h->subscribed_n && !p->history.is_set)
            p->history = (struct lag_partition_history){ true, .moved_wall_ms = o->group->wall_ms };
    }
    h->subscribed_n =
        is_subscribed ? (uint32_t)cluster_topic_by_id(o->cluster, t->id)->partitions_n : 0;
    t->is_unsubscribed = !is_subscribed;
}

bool lag_observe(const struct lag_observer *observer, const struct desk *d,
                 const struct lag_group *previous, struct lag_group *g)
{
    struct observation o = { observer->cluster, observer->arena, observer->default_limit_ms,
                             .group = g };
    const struct ledger_group *stored = ledger_group(d->ledger, g->id);
    if (stored != NULL) observe_offsets(&o, d, stored);
    observe_members(&o, d);
    observe_subscriptions(&o, stored, previous);
    g->id = copy_text(&o, g->id);
    if (o.claims_n > 0) add_topics(&o, observer->viewer);
    free(o.claims);
    if (!o.is_full && previous != NULL) inherit(g, previous);
    /* Members that joined under an earlier coordinator have had their time to commit. */
    if (!o.is_full && g->has_members && !o.has_commits && g->rebalances.causes->rebalances == 0)
        g->history.never_commits = true;
    for (uint32_t i = 0; !o.is_full && o.subscribed.group != NULL && i < g->topics_n; i++)
        follow_subscription(&o, &g->topics[i]);
    group_topics_close(&o.subscribed);
    name_counts_close(&o.committed);
    return !o.is_full;
}
