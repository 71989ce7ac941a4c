#include "controller/plan/seen.h"

#include <stdlib.h>

#include "common/base/assert.h"

static int by_broker(const void *key, const void *item)
{
    int32_t a = *(const int32_t *)key, b = ((const struct seen_broker *)item)->node_id;
    return (a > b) - (a < b);
}

const struct seen_broker *seen_broker_find(const struct seen *s, int32_t node_id)
{
    if (s->brokers_n == 0) return NULL;
    return bsearch(&node_id, s->brokers, s->brokers_n, sizeof *s->brokers, by_broker);
}

static int by_replica(const void *key, const void *item)
{
    const struct seen_replica *a = key, *b = item;
    if (a->raft_group != b->raft_group) return a->raft_group < b->raft_group ? -1 : 1;
    return (a->replica_id > b->replica_id) - (a->replica_id < b->replica_id);
}

const struct seen_replica *seen_replica_find(const struct seen_broker *b, uint64_t raft_group,
                                             uint64_t replica_id)
{
    if (b == NULL || b->replicas_n == 0) return NULL;
    const struct seen_replica key = { .raft_group = raft_group, .replica_id = replica_id };
    return bsearch(&key, b->replicas, b->replicas_n, sizeof *b->replicas, by_replica);
}

static int by_group(const void *key, const void *item)
{
    uint64_t a = *(const uint64_t *)key, b = ((const struct seen_group *)item)->raft_group;
    return (a > b) - (a < b);
}

const struct seen_group *seen_group_find(const struct seen_broker *b, uint64_t raft_group)
{
    if (b == NULL || b->led_n == 0) return NULL;
    return bsearch(&raft_group, b->led, b->led_n, sizeof *b->led, by_group);
}

static int by_wanted_broker(const void *key, const void *item)
{
    int32_t a = *(const int32_t *)key, b = ((const struct wanted_broker *)item)->place.node_id;
    return (a > b) - (a < b);
}

const struct wanted_broker *wanted_broker_find(const struct wanted *w, int32_t node_id)
{
    if (w->brokers_n == 0) return NULL;
    return bsearch(&node_id, w->brokers, w->brokers_n, sizeof *w->brokers, by_wanted_broker);
}

size_t wanted_same_topic(const struct wanted *w, size_t i)
{
    size_t n = 1;
    while (i + n < w->partitions_n &&
           uuid_equal(w->partitions[i + n].topic_id, w->partitions[i].topic_id))
        n++;
    return n;
}

struct placement wanted_assignment(const struct wanted_partition *p)
{
    struct placement placed = { .n = 0 };
    for (size_t i = 0; i < p->n && placed.n < LIMIT_REPLICATION; i++)
        if (p->replicas[i].fate == FATE_STAYS) placed.brokers[placed.n++] = p->replicas[i].broker;
    return placed;
}

void wanted_resume_placement(const struct wanted *w, struct uuid topic_id,
                             struct placement_broker *brokers, size_t n)
{
    placement_begin_topic(brokers, n);
    for (size_t i = 0; i < w->partitions_n; i++) {
        const struct wanted_partition *p = &w->partitions[i];
        if (!uuid_equal(p->topic_id, topic_id)) continue;
        struct placement placed = wanted_assignment(p);
        placement_count_in_topic(brokers, n, &placed);
    }
}

static int by_name(const void *x, const void *y)
{
    const struct wanted_topic *a = x, *b = y;
    return slice_compare(a->name, b->name);
}

bool wanted_topics_list(const struct wanted *w, struct arena *a, struct wanted_topics *out)
{
    size_t n = 0;
    for (size_t i = 0; i < w->partitions_n; i++) n += w->partitions[i].partition == 0;
    *out = (struct wanted_topics){ .at = arena_array(a, n, sizeof *out->at) };
    if (out->at == NULL) return false;
    for (size_t i = 0; i < w->partitions_n; i += n) {
        const struct wanted_partition *first = &w->partitions[i];
        n = wanted_same_topic(w, i);
        if (!first->deleting)
            out->at[out->n++] = (struct wanted_topic){ slice_of_text(first->topic), first, n };
    }
    if (out->n > 1) qsort(out->at, out->n, sizeof *out->at, by_name);
    return true;
}

const struct wanted_topic *wanted_topics_find(const struct wanted_topics *t, struct slice name)
{
    const struct wanted_topic key = { .name = name };
    return t->n == 0 ? NULL : bsearch(&key, t->at, t->n, sizeof *t->at, by_name);
}

const struct wanted_partition *wanted_topic_partition(const struct wanted_topic *t, int32_t number)
{
    return t != NULL && number >= 0 && (size_t)number < t->n ? &t->first[number] : NULL;
}

bool wanted_may_be_raised(const struct wanted_partition *p)
{
    return p->replication_wish == REPLICATION_WISH && p->n < REPLICATION_WISH_FULL;
}

const struct wanted_replica *wanted_preferred(const struct wanted_partition *p)
{
    for (size_t i = 0; i < p->n; i++)
        if (p->replicas[i].fate == FATE_STAYS) return &p->replicas[i];
    return NULL;
}

const char *seen_why_unfit(const struct seen *s, const struct wanted_partition *p,
                           const struct wanted_replica *r)
{
    const struct seen_broker *b = seen_broker_find(s, r->broker);
    const struct seen_replica *x = seen_replica_find(b, p->raft_group, r->replica_id);
    if (r->is_in_maintenance) return "is in maintenance";
    if (b != NULL && b->is_disk_low) return "is low on disk space";
    if (b != NULL && b->slow_reason != SLOW_NONE) return "is much slower than its peers";
    return x != NULL && x->state == SEEN_DAMAGED ? "has a corrupt log" : NULL;
}

const struct wanted_replica *wanted_replica_find(const struct wanted_partition *p,
                                                 uint64_t replica_id)
{
    for (size_t i = 0; i < p->n; i++)
        if (p->replicas[i].replica_id == replica_id) return &p->replicas[i];
    return NULL;
}

const struct seen_member *seen_member_find(const struct seen_leader *l, uint64_t replica_id)
{
    for (size_t i = 0; i < l->members_n; i++)
        if (l->members[i].replica_id == replica_id) return &l->members[i];
    return NULL;
}

bool seen_has_caught_up(const struct seen_leader *l, const struct seen_member *m)
{
    if (m->replica_id == l->replica_id) return true;
    if (m->sync != SEEN_SYNC_UNREPORTED) return m->sync == SEEN_SYNC_CAUGHT_UP;
    return seen_entries_behind(l, m) <= PLAN_LAG_ENTRIES;
}

enum seen_progress seen_progress(const struct seen *s, const struct wanted_partition *p,
                                 const struct wanted_replica *r, const struct seen_leader *leader)
{
    enum { RECONNECT_MS = 10000 }; /* for the leader to reach a broker that has just started */
    const struct seen_broker *b = seen_broker_find(s, r->broker);
    const struct seen_replica *x = seen_replica_find(b, p->raft_group, r->replica_id);
    const struct seen_member *m = seen_member_find(leader, r->replica_id);
    if (x == NULL || !b->connected || m == NULL) return PROGRESS_ABSENT;
    if (x->state == SEEN_OPENING) return PROGRESS_OPENING;
    if (!seen_runs(x)) return PROGRESS_ABSENT;
    /* An earlier report describes the replica as it was before its broker restarted. */
    uint64_t reported_ms = seen_broker_find(s, leader->node_id)->heard_ms;
    if (reported_ms < b->connected_ms) return PROGRESS_UNCONFIRMED;
    if (seen_has_caught_up(leader, m)) return PROGRESS_CAUGHT_UP;
    return m->sync == SEEN_SYNC_UNRESPONSIVE && reported_ms - b->connected_ms >= RECONNECT_MS
               ? PROGRESS_UNRESPONSIVE
               : PROGRESS_BEHIND;
}

const char *seen_state_name(enum seen_state state)
{
    switch (state) {
    case SEEN_OPENING: return "opening";
    case SEEN_RUNNING: return "running";
    case SEEN_DAMAGED: return "damaged";
    case SEEN_STOPPED: return "stopped";
    case SEEN_FULL: return "without room";
    case SEEN_INACCESSIBLE: return "inaccessible";
    case SEEN_FAULTY: return "faulty";
    }
    UNREACHABLE();
}

const struct seen_group *reconcile_leader(const struct wanted_partition *p, const struct seen *s)
{
    const struct seen_group *best = NULL;
    uint32_t newest_term = 0;
    for (size_t i = 0; i < p->n; i++) {
        const struct seen_broker *b = seen_broker_find(s, p->replicas[i].broker);
        const struct seen_group *g = seen_group_find(b, p->raft_group);
        if (g == NULL || wanted_replica_find(p, g->leader.replica_id) == NULL) continue;
        if (g->leader.term > newest_term) newest_term = g->leader.term;
        if (!b->connected) continue;
        if (best == NULL || g->leader.term > best->leader.term) best = g;
    }
    /* who was succeeded has no say, though its successor is away: members may have changed since */
    bool is_old = best != NULL && best->leader.term < newest_term;
    return is_old ? NULL : best;
}

struct unheard_leader reconcile_unheard_leader(const struct wanted_partition *p,
                                               const struct seen *s)
{
    struct unheard_leader best = { 0 };
    for (const struct wanted_replica *r = p->replicas; r < p->replicas + p->n; r++) {
        const struct seen_broker *b = seen_broker_find(s, r->broker);
        const struct seen_replica *x = seen_replica_find(b, p->raft_group, r->replica_id);
        if (x == NULL || !b->connected || !seen_runs(x) || x->term < best.term) continue;
        if (x->term > best.term || best.replica == NULL)
            best = (struct unheard_leader){ wanted_replica_find(p, x->leader_replica_id), x->term };
    }
    if (best.replica == NULL || !p->founded) return (struct unheard_leader){ 0 };
    /* A connected broker reports its leaderships itself, and a stopping one is giving them up. */
    const struct seen_broker *b = seen_broker_find(s, best.replica->broker);
    return b != NULL && (b->connected || b->is_stopping) ? (struct unheard_leader){ 0 } : best;
}

bool reconcile_is_ready(const struct wanted_partition *p, const struct seen *s)
{
    size_t staying = 0, running = 0;
    for (size_t i = 0; i < p->n; i++) {
        const struct wanted_replica *r = &p->replicas[i];
        if (r->fate != FATE_STAYS) continue;
        const struct seen_broker *b = seen_broker_find(s, r->broker);
        const struct seen_replica *seen = seen_replica_find(b, p->raft_group, r->replica_id);
        staying++;
        running += seen != NULL && b->connected && seen_runs(seen);
    }
    const struct seen_group *g = reconcile_leader(p, s);
    return running > staying / 2 && g != NULL && g->leader.serving;
}
