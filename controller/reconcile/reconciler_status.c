/* What the request handlers ask the reconciler: the wanted state, and whether a topic is ready. */
#include <stdio.h>

#include "common/base/assert.h"
#include "controller/plan/seen.h"
#include "controller/reconcile/missed_changes.h"
#include "controller/reconcile/reconciler_private.h"
#include "controller/state/query_wanted.h"

enum { READY_CHECKED_AT_ONCE = 32 }; /* partitions */

const struct wanted *reconciler_wanted(struct reconciler *r)
{
    r->all = (struct wanted){ 0 };
    if (reconciler_refresh(r))
        reconciler_fits(r, wanted_cache_all(r->cache, metadata_group_store(r->opts.metadata),
                                            &r->all));
    reconciler_put_wishes(r, &r->all);
    r->listed += r->all.partitions_n;
    return &r->all;
}

const struct wanted_partition *reconciler_partition(const struct reconciler *r, uint64_t raft_group)
{
    return wanted_cache_partition(r->cache, raft_group);
}

const struct wanted_partition *reconciler_topic_partitions(struct reconciler *r,
                                                           struct uuid topic_id)
{
    const struct cached_topic *t =
        reconciler_refresh(r) ? wanted_cache_topic(r->cache, topic_id) : NULL;
    return t != NULL ? t->partitions : NULL;
}

size_t reconciler_partition_count(struct reconciler *r)
{
    return reconciler_refresh(r) ? wanted_cache_partition_count(r->cache) : 0;
}

bool reconciler_awaits_broker(const struct reconciler *r, int32_t node_id)
{
    struct session_facts session;
    if (!r->leads || reconciler_now_ms(r) - r->leading_since_ms >= r->opts.session_timeout_ms)
        return false;
    const struct broker_row *row = reconciler_broker(r, node_id);
    if (row == NULL || row->state != BROKER_ACTIVE) return false;
    if (sessions_find(r->opts.sessions, node_id, &session)) return session.heard_ms == 0;
    const struct link *link =
        mesh_link(r->opts.node->mesh, (struct process_id){ node_id, PROCESS_BROKER });
    return link == NULL || link_last_failure(link) != STATUS_REFUSED;
}

size_t reconciler_awaited_brokers(const struct reconciler *r)
{
    const struct wanted w = wanted_cache_brokers(r->cache);
    size_t n = 0;
    for (size_t i = 0; i < w.brokers_n; i++)
        n += reconciler_awaits_broker(r, w.brokers[i].place.node_id);
    return n;
}

int32_t reconciler_awaited_broker_of(const struct reconciler *r, const struct wanted_partition *p)
{
    for (size_t i = 0; i < p->n; i++)
        if (reconciler_awaits_broker(r, p->replicas[i].broker)) return p->replicas[i].broker;
    return -1;
}

bool reconciler_has_unheard_quorum(const struct reconciler *r, const struct wanted_partition *p,
                                   const struct seen *seen)
{
    size_t voters = 0, unheard = 0;
    if (!p->founded || p->deleting || reconcile_leader(p, seen) != NULL ||
        reconcile_unheard_leader(p, seen).replica != NULL)
        return false;
    for (const struct wanted_replica *x = p->replicas; x < p->replicas + p->n; x++) {
        voters += x->voter;
        unheard += x->voter && x->fate != FATE_LOST &&
                   sessions_is_reached_by_peers_only(r->opts.sessions, x->broker);
    }
    return unheard > voters / 2;
}

size_t reconciler_leaderless(const struct reconciler *r)
{
    return group_set_count(&r->leaderless);
}

const struct balancer *reconciler_balancer(const struct reconciler *r)
{
    return r->balancer;
}

size_t reconciler_refresh_placement(struct reconciler *r, struct placement_broker *brokers,
                                    size_t n)
{
    size_t unreported = 0;
    for (struct placement_broker *b = brokers; b < brokers + n; b++) {
        struct session_facts f = { 0 };
        unreported += !sessions_find(r->opts.sessions, b->node_id, &f) && b->usable && !b->is_held;
        b->is_offline = b->is_held || f.is_shutting_down || !(f.is_alive || f.is_expected);
        b->is_disk_low = f.is_disk_low;
    }
    return unreported;
}

bool reconciler_placement(struct reconciler *r, struct arena *a, struct placement_broker **out,
                          size_t *n)
{
    if (!reconciler_refresh(r)) return false;
    const struct wanted w = wanted_cache_brokers(r->cache);
    struct placement_broker *to = arena_array(a, w.brokers_n, sizeof *to);
    if (to == NULL) return false;
    for (size_t i = 0; i < w.brokers_n; i++) {
        to[i] = w.brokers[i].place;
        to[i].usable = !to[i].is_closed;
        to[i].is_held = w.brokers[i].held;
        to[i].rack = arena_text(a, slice_of_text(to[i].rack));
        if (to[i].rack == NULL) return false;
    }
    reconciler_refresh_placement(r, to, w.brokers_n);
    *out = to;
    *n = w.brokers_n;
    return true;
}

void reconciler_explain(struct reconciler *r, const struct wanted_partition *p,
                        const struct seen *seen, struct verdict *out)
{
    struct seen with_history = *seen;
    reconciler_add_history(r, &with_history);
    reconcile_explain(&r->all, p, &with_history, &r->attempts, reconciler_now_ms(r), out);
    int32_t awaited = reconciler_awaited_broker_of(r, p);
    if (out->kind != VERDICT_BLOCKED || (awaited < 0 && !reconciler_has_unheard_quorum(r, p, seen)))
        return;
    out->kind = VERDICT_WORKING;
    out->blocked[0] = '\0';
    out->next_try_ms = 0;
    if (awaited < 0) {
        snprintf(out->is, sizeof out->is, "not known: its brokers run, but do not report");
        snprintf(out->next_action, sizeof out->next_action,
                 "wait for its brokers to reach the controller leader");
        return;
    }
    snprintf(out->is, sizeof out->is, "not known yet: the controller leader is new");
    snprintf(out->next_action, sizeof out->next_action, "wait for broker %d to report",
             (int)awaited);
}

struct partition_search {
    const struct wanted_cache *cache;
    const struct cached_topic *topic; /* of the partition that was found last */
};

/* A topic's Raft groups are mostly consecutive, which spares most of the hash lookups. */
static const struct wanted_partition *search_partition(struct partition_search *s,
                                                       uint64_t raft_group)
{
    const struct cached_topic *t = s->topic;
    uint64_t i = t != NULL ? raft_group - t->partitions[0].raft_group : 0;
    if (t != NULL && i < t->partitions_n && t->partitions[i].raft_group == raft_group)
        return &t->partitions[i];
    const struct wanted_partition *p = wanted_cache_partition(s->cache, raft_group);
    if (p != NULL) s->topic = wanted_cache_topic(s->cache, p->topic_id);
    return p;
}

static bool is_not_a_member(void *search, uint64_t raft_group, uint64_t replica_id)
{
    const struct wanted_partition *p = search_partition(search, raft_group);
    return p == NULL || wanted_replica_find(p, replica_id) == NULL;
}

size_t reconciler_strangers(struct reconciler *r, struct stranger out[], size_t out_max)
{
    struct store *store = metadata_group_store(r->opts.metadata);
    struct arena arena;
    struct wanted tombstones = { 0 };
    struct seen suspects;
    struct partition_search search = { .cache = r->cache };
    size_t n = 0;
    arena_init(&arena, RECONCILER_ARENA_BYTES);
    if (reconciler_refresh(r) &&
        query_wanted_tombstones(store, &arena, 0, &tombstones) == STATUS_OK &&
        sessions_seen_where(r->opts.sessions, &arena, is_not_a_member, &search, &suspects))
        n = reconcile_strangers(&tombstones, &suspects, out, out_max);
    arena_close(&arena);
    return n;
}

bool reconciler_refounding_failed(struct reconciler *r, const struct wanted_partition *p)
{
    for (size_t i = 0; i < p->n && !p->founded; i++) {
        struct attempt_key key = { p->raft_group, p->replicas[i].replica_id, ACTION_REFOUND };
        const struct attempt *t = attempts_find(&r->attempts, key);
        if (t != NULL && t->state == ATTEMPT_FAILED) return true;
    }
    return false;
}

/* ---- readiness ---- */

/* Some partitions of a topic, and what the brokers report about them. */
struct topic_view {
    struct arena arena;
    struct wanted wanted;
    struct seen seen;
};

static void topic_view_open(struct reconciler *r, const struct cached_topic *t, size_t first,
                            size_t n, struct topic_view *v)
{
    arena_init(&v->arena, RECONCILER_ARENA_BYTES);
    v->wanted = wanted_cache_brokers(r->cache);
    v->wanted.partitions = t->partitions + first;
    v->wanted.partitions_n = n;
    bool fits = sessions_seen_of(r->opts.sessions, &v->arena, &v->wanted, &v->seen);
    ASSERT(fits); /* LIMIT_PARTITIONS_PER_TOPIC is far below the arena's limit */
    v->seen.ailments = &r->ailments;
    v->seen.orphans = missed_changes_orphans(r);
    r->examined += n;
}

/* The preferred replica is to lead, could, and does not yet. */
static bool waits_for_preferred(const struct reconciler *r, const struct wanted_partition *p,
                                const struct seen *seen)
{
    if (!reconciler_has_wish(r, p->raft_group)) return false;
    const struct wanted_replica *preferred = wanted_preferred(p);
    const struct seen_group *g = reconcile_leader(p, seen);
    if (preferred == NULL || g == NULL || g->leader.replica_id == preferred->replica_id)
        return false;
    const struct seen_broker *b = seen_broker_find(seen, preferred->broker);
    const struct seen_replica *x = seen_replica_find(b, p->raft_group, preferred->replica_id);
    return x != NULL && b->connected && seen_runs(x) && seen_why_unfit(seen, p, preferred) == NULL;
}

/* Whether partitions `first` up to `end` are ready. If not, the topic remembers which one is not. */
static bool are_ready(struct reconciler *r, struct cached_topic *t, size_t first, size_t end)
{
    bool is_ready = true;
    for (size_t at = first; at < end && is_ready; at += READY_CHECKED_AT_ONCE) {
        struct topic_view v;
        size_t n = end - at < READY_CHECKED_AT_ONCE ? end - at : READY_CHECKED_AT_ONCE;
        topic_view_open(r, t, at, n, &v);
        for (size_t i = at; i < at + n && is_ready; i++) {
            const struct wanted_partition *p = &t->partitions[i];
            is_ready = reconcile_is_ready(p, &v.seen) && !waits_for_preferred(r, p, &v.seen);
            if (is_ready) continue;
            t->unready_partition = i;
            t->unready_round = r->rounds;
        }
        arena_close(&v.arena);
    }
    return is_ready;
}

/* Every waiting request asks after every comparison. So the answer stays "no" until the topic has
 * been compared again, and the check then resumes at the partition that was not ready. */
bool reconciler_is_ready(struct reconciler *r, struct uuid topic_id, int32_t from)
{
    struct cached_topic *t = wanted_cache_topic(r->cache, topic_id);
    size_t first = (size_t)from;
    if (t == NULL || first >= t->partitions_n) return false;
    if (t->unready_partition < first) return are_ready(r, t, first, t->partitions_n);
    if (t->unready_round == r->rounds) return false;
    size_t resume = t->unready_partition;
    return are_ready(r, t, resume, t->partitions_n) && are_ready(r, t, first, resume);
}

void reconciler_why_not(struct reconciler *r, struct uuid topic_id, char *out, size_t size)
{
    struct topic_view v;
    const struct cached_topic *t =
        reconciler_refresh(r) ? wanted_cache_topic(r->cache, topic_id) : NULL;
    snprintf(out, size, "the brokers have not reported on the topic yet");
    if (t == NULL) return;
    topic_view_open(r, t, 0, t->partitions_n, &v);
    for (size_t i = 0; i < t->partitions_n; i++) {
        const struct wanted_partition *p = &t->partitions[i];
        struct verdict verdict;
        if (!p->deleting && reconcile_is_ready(p, &v.seen)) continue;
        reconcile_explain(&v.wanted, p, &v.seen, &r->attempts, reconciler_now_ms(r), &verdict);
        if (verdict.blocked[0] == '\0' && p->deleting) continue;
        snprintf(out, size, "partition %d: %s", p->partition,
                 verdict.blocked[0] != '\0' ? verdict.blocked : verdict.is);
        break;
    }
    arena_close(&v.arena);
}
