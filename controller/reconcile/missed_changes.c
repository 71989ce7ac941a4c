/* In a cluster that was ever recovered or restored, the leader indexes the orphans
 * (controller/plan/orphans.h). Its findings have these consequences:
 *
 * - If a partition's newest configuration has an unknown voter, adopt_replicas makes its members
 *   the assignment, and the old replicas leave as in a move.
 * - An orphan outside the leader's configuration is stopped, and keeps its directory.
 * - Creating an unknown partition again is rejected, and the status advises `topic adopt` with
 *   the name that its broker remembers.
 * - While a broker has not registered since the recovery, partitions without a replica on it
 *   cannot be recovered by force. A topic cannot grow while such brokers could hold a whole
 *   partition. */
#include "controller/reconcile/missed_changes.h"

#include "common/config/staging_topic.h"
#include "controller/plan/seen.h"
#include "controller/reconcile/reconciler_private.h"
#include "controller/state/query_wanted.h"
#include "controller/state/refound.h"

static struct store *store_of(const struct reconciler *r)
{
    return metadata_group_store(r->opts.metadata);
}

static bool is_orphan(void *reconciler, uint64_t raft_group, uint64_t replica_id)
{
    if (!refound_has_happened(store_of(reconciler))) return false;
    const struct wanted_partition *p = reconciler_partition(reconciler, raft_group);
    return p == NULL || wanted_replica_find(p, replica_id) == NULL;
}

const struct orphans *missed_changes_orphans(const struct reconciler *r)
{
    return refound_has_happened(store_of(r)) ? r->orphans : NULL;
}

static bool has_tombstones(const struct reconciler *r, uint64_t raft_group)
{
    struct arena arena;
    struct wanted w = { 0 };
    arena_init(&arena, RECONCILER_ARENA_BYTES);
    (void)query_wanted_tombstones(store_of(r), &arena, raft_group, &w);
    arena_close(&arena);
    return w.tombstones_n > 0;
}

const struct orphan *missed_changes_next_leftover(struct reconciler *r,
                                                  const struct orphan *previous)
{
    const struct orphan *o = orphans_next(r->orphans, previous);
    if (o != NULL && previous == NULL && !reconciler_refresh(r)) return NULL;
    while (o != NULL && (reconciler_partition(r, o->replica.raft_group) != NULL ||
                         has_tombstones(r, o->replica.raft_group)))
        o = orphans_next(r->orphans, o);
    return o;
}

const struct orphan *missed_changes_next(struct reconciler *r, const struct orphan *previous)
{
    const struct orphan *o = missed_changes_next_leftover(r, previous);
    while (o != NULL && o->is_closing) o = missed_changes_next_leftover(r, o);
    return o;
}

bool missed_changes_is_adoptable(const struct reconciler *r, const struct orphan *o)
{
    const struct cached_topic *t = wanted_cache_topic(r->cache, o->replica.topic_id);
    if (!o->view.serving || !sessions_is_alive(r->opts.sessions, o->view.node_id)) return false;
    return t != NULL ? (size_t)o->replica.partition >= t->partitions_n
                     : !is_staging_topic(o->replica.topic_id);
}

bool reconciler_may_be_outdated(struct reconciler *r, const struct wanted_partition *p,
                                struct err *why)
{
    struct seen seen;
    sessions_seen(r->opts.sessions, &seen);
    reconciler_add_history(r, &seen);
    return orphans_may_supersede(&r->all, p, &seen, why);
}

/* ---- controllers that have lost their last entries ---- */

static bool lacks_entry(const struct reconciler *r, uint32_t term, uint64_t index)
{
    /* An index further ahead comes from another recovery, whose changes show as orphans. */
    enum { LOST_ENTRIES_MAX = 100000 };
    struct metadata_group *g = r->opts.metadata;
    struct rlog *log = metadata_group_leads(g) ? replica_log(metadata_group_replica(g)) : NULL;
    struct rlog_facts facts;
    if (log == NULL || term == 0 || term > metadata_group_term(g)) return false;
    rlog_facts(log, &facts);
    if (index > facts.last_index) return index - facts.last_index < LOST_ENTRIES_MAX;
    return rlog_term(log, index) > term;
}

static void explain_loss(int32_t broker, struct err *why)
{
    err_set(why,
            "The controllers run from an outdated copy: broker %d knows later metadata. Stop them, "
            "and run flotilla-controller --recover on one.",
            (int)broker);
}

/* A broker sends the newest term and index that it knows with its registration and its metadata
 * requests. If the leader's log lacks that entry, the leader rejects both, so that the broker
 * keeps its evidence, and reports metadata_outdated. `--recover` then skips the Raft group ids
 * that may have been used, and merges the broker's metadata. */
bool missed_changes_admit_broker(struct reconciler *r, int32_t broker, uint32_t term,
                                 uint64_t index, struct err *why)
{
    enum { KEPT_MS = 10000 }; /* the broker asks again far sooner */
    if (!lacks_entry(r, term, index)) return true;
    r->witness = broker;
    r->witness_until_ms = reconciler_now_ms(r) + KEPT_MS;
    explain_loss(broker, why);
    return false;
}

int32_t missed_changes_witness(const struct reconciler *r)
{
    return reconciler_now_ms(r) < r->witness_until_ms ? r->witness : -1;
}

/* ---- the guard ---- */

static bool draws_raft_groups(const struct metadata_command *c)
{
    return c->kind == METADATA_COMMAND_CREATE_TOPIC || c->kind == METADATA_COMMAND_RESTORE_TOPIC ||
           c->kind == METADATA_COMMAND_CREATE_PARTITIONS;
}

static bool refuse_for(const struct orphan *o, struct err *why)
{
    char id[UUID_TEXT_SIZE];
    uuid_to_text(o->replica.topic_id, id);
    err_set(why,
            "Broker %d has partition %d of this topic, which a recovery of the controllers "
            "missed. Once it has a leader, run: flotilla topic adopt %s --id %s",
            (int)o->view.node_id, (int)o->replica.partition,
            o->topic[0] != '\0' ? o->topic : "NAME", id);
    return false;
}

static bool may_vote(const struct reconciler *r, const struct seen *seen, uint64_t raft_group,
                     const struct seen_member *m)
{
    const struct wanted w = wanted_cache_brokers(r->cache);
    const struct wanted_broker *broker = wanted_broker_find(&w, m->node_id);
    if (broker == NULL) return false;
    for (const struct orphan *o = orphans_of(r->orphans, raft_group); o != NULL; o = o->next)
        if (o->replica.replica_id == m->replica_id)
            return seen_runs(&o->replica) || o->replica.state == SEEN_OPENING;
    return orphans_may_be_on(broker, seen);
}

/* After an outage, brokers return one by one, and a producer would create the topic automatically
 * before its partitions have elected their leaders. */
static bool may_get_leader(struct reconciler *r, const struct orphan *o)
{
    struct seen seen;
    size_t voters = 0, possible = 0;
    sessions_seen(r->opts.sessions, &seen);
    reconciler_add_history(r, &seen);
    for (size_t i = 0; i < o->view.members_n; i++) {
        if (!o->view.members[i].voter) continue;
        voters++;
        possible += may_vote(r, &seen, o->replica.raft_group, &o->view.members[i]);
    }
    return 2 * possible > voters || o->replica.state == SEEN_OPENING;
}

/* Internal topics have fixed ids. A remnant that can never be adopted must not block its name. */
static bool may_create(struct reconciler *r, struct slice name, struct uuid topic_id,
                       struct err *why)
{
    for (const struct orphan *o = NULL; (o = missed_changes_next(r, o)) != NULL;) {
        bool is_same =
            uuid_equal(o->replica.topic_id, topic_id) || slice_equal_text(name, o->topic);
        if (!is_same || wanted_cache_topic(r->cache, o->replica.topic_id) != NULL ||
            is_staging_topic(o->replica.topic_id))
            continue;
        if (missed_changes_is_adoptable(r, o) || may_get_leader(r, o)) return refuse_for(o, why);
    }
    return true;
}

static bool may_grow(struct reconciler *r, const struct metadata_command_create_partitions *x,
                     struct err *why)
{
    for (const struct orphan *o = NULL; (o = missed_changes_next(r, o)) != NULL;)
        if (uuid_equal(o->replica.topic_id, x->topic_id) &&
            o->replica.partition >= x->partitions_before)
            return refuse_for(o, why);

    const struct wanted_partition *first = reconciler_topic_partitions(r, x->topic_id);
    const struct wanted w = wanted_cache_brokers(r->cache);
    struct seen seen;
    size_t unreported = 0;
    sessions_seen(r->opts.sessions, &seen);
    reconciler_add_history(r, &seen);
    for (size_t i = 0; first != NULL && i < w.brokers_n; i++) {
        if (!orphans_may_be_on(&w.brokers[i], &seen)) continue;
        if (++unreported < wanted_assignment(first).n) continue;
        err_set(why,
                "Broker %d has not reported since the controllers were recovered, and may have "
                "further partitions of this topic. Start it, or remove it.",
                (int)w.brokers[i].place.node_id);
        return false;
    }
    return true;
}

static bool admits(void *reconciler, const struct metadata_command *c, struct err *why)
{
    if (draws_raft_groups(c) && missed_changes_witness(reconciler) >= 0) {
        explain_loss(missed_changes_witness(reconciler), why);
        return false;
    }
    if (!refound_has_happened(store_of(reconciler))) return true;
    if (c->kind == METADATA_COMMAND_CREATE_TOPIC)
        return may_create(reconciler, c->create_topic.name, c->create_topic.topic_id, why);
    if (c->kind == METADATA_COMMAND_RESTORE_TOPIC)
        return may_create(reconciler, c->restore_topic.name, c->restore_topic.plan.topic_id, why);
    if (c->kind == METADATA_COMMAND_CREATE_PARTITIONS)
        return may_grow(reconciler, &c->create_partitions, why);
    return true;
}

void missed_changes_watch(struct reconciler *r)
{
    r->orphans = sessions_index_orphans(r->opts.sessions, is_orphan, r);
    metadata_group_guard(r->opts.metadata, admits, r);
}

void missed_changes_unwatch(struct reconciler *r)
{
    sessions_index_orphans(r->opts.sessions, NULL, NULL);
    metadata_group_guard(r->opts.metadata, NULL, NULL);
}
