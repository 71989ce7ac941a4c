/* toy_cluster -- brokers and raft groups as simple as they can be and still be wrong: requests get
 * lost, answers get lost, come late, or from a controller that leads no more; brokers go and come
 * back, folders are wiped. It obeys the planner's actions and asserts what must never happen:
 *
 *   one founding set     every join=false of a raft group names the same voters
 *   no amnesiac          a replica id gets an empty folder at most once, but for retries before its
 *                        creation was recorded
 *   no early erasing     what is erased is no voter of a living raft group (a late request of a
 *                        controller that leads no more may have added it as a stand-by)
 *   no zombie            a name is freed only when a majority of every partition knows of the closing
 */
#ifndef FLOTILLA_TESTS_UNIT_CONTROLLER_PLAN_TOY_CLUSTER_H
#define FLOTILLA_TESTS_UNIT_CONTROLLER_PLAN_TOY_CLUSTER_H

#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/rng.h"
#include "controller/plan/reconcile.h"

enum { TOY_BROKERS = 5, TOY_REPLICAS = 512, TOY_GROUPS = 512, TOY_IDS = 8192 };

struct toy_replica {
    uint64_t raft_group, replica_id;
    int32_t broker;
    bool running;
    bool closing_known;
    uint64_t match;
    bool faulty;   /* its log is damaged for good */
    bool given_up; /* no controller starts it again */
};

struct toy_member {
    uint64_t replica_id;
    int32_t broker;
    bool voter;
};

struct toy_group {
    uint64_t raft_group;
    struct toy_member members[PLAN_REPLICAS_MAX];
    size_t members_n;
    uint64_t founders[PLAN_REPLICAS_MAX];
    size_t founders_n;
    uint64_t configuration_index, last, commit;
    uint64_t leader; /* replica id, 0 = none */
    uint32_t term;
    bool closing;
    bool given_up; /* a person said that its majority is lost */
};

struct toy_broker {
    bool up;
    uint8_t folder;
    uint64_t boot;
    uint64_t fence; /* the newest that it obeyed */
    uint64_t erased[TOY_REPLICAS];
    size_t erased_n;
    /* as last reported */
    bool connected;
    uint64_t heard_ms;
    struct seen_replica replicas[TOY_REPLICAS];
    size_t replicas_n;
    struct seen_group led[TOY_GROUPS];
    size_t led_n;
};

struct toy {
    struct rng rng;
    struct toy_replica replicas[TOY_REPLICAS];
    size_t replicas_n;
    struct toy_group groups[TOY_GROUPS];
    size_t groups_n;
    struct toy_broker brokers[TOY_BROKERS];
    bool was_created[TOY_IDS];  /* replica ids that had a folder */
    bool was_recorded[TOY_IDS]; /* ... and the controllers know */
    uint64_t wiped;
};

/* ---- finding ---- */

static inline struct toy_broker *toy_broker(struct toy *t, int32_t id)
{
    ASSERT(id >= 1 && id <= TOY_BROKERS);
    return &t->brokers[id - 1];
}

static inline struct toy_replica *toy_find(struct toy *t, uint64_t replica_id, int32_t broker)
{
    for (size_t i = 0; i < t->replicas_n; i++)
        if (t->replicas[i].replica_id == replica_id && t->replicas[i].broker == broker)
            return &t->replicas[i];
    return NULL;
}

static inline struct toy_group *toy_group(struct toy *t, uint64_t raft_group)
{
    for (size_t i = 0; i < t->groups_n; i++)
        if (t->groups[i].raft_group == raft_group) return &t->groups[i];
    ASSERT(t->groups_n < TOY_GROUPS);
    struct toy_group *g = &t->groups[t->groups_n++];
    *g = (struct toy_group){ .raft_group = raft_group, .term = 1, .configuration_index = 2 };
    return g;
}

static inline struct toy_member *toy_member(struct toy_group *g, uint64_t replica_id)
{
    for (size_t i = 0; i < g->members_n; i++)
        if (g->members[i].replica_id == replica_id) return &g->members[i];
    return NULL;
}

static inline struct toy_replica *toy_living(struct toy *t, const struct toy_member *m)
{
    struct toy_replica *r = toy_find(t, m->replica_id, m->broker);
    return r != NULL && r->running && toy_broker(t, m->broker)->up ? r : NULL;
}

/* ---- raft, as a toy ---- */

static inline size_t toy_voters(const struct toy_group *g)
{
    size_t n = 0;
    for (size_t i = 0; i < g->members_n; i++) n += g->members[i].voter;
    return n;
}

static inline size_t toy_voters_alive(struct toy *t, struct toy_group *g)
{
    size_t n = 0;
    for (size_t i = 0; i < g->members_n; i++)
        n += g->members[i].voter && toy_living(t, &g->members[i]) != NULL;
    return n;
}

static inline bool toy_has_majority(struct toy *t, struct toy_group *g)
{
    return toy_voters_alive(t, g) > toy_voters(g) / 2;
}

/* Who has everything committed may lead. */
static inline void toy_elect(struct toy *t, struct toy_group *g)
{
    struct toy_member *leader = toy_member(g, g->leader);
    bool holds =
        leader != NULL && leader->voter && toy_living(t, leader) != NULL && toy_has_majority(t, g);
    if (holds) return;
    g->leader = 0;
    if (!toy_has_majority(t, g)) return;
    size_t first = (size_t)rng_below(&t->rng, g->members_n);
    for (size_t i = 0; i < g->members_n; i++) {
        struct toy_member *m = &g->members[(first + i) % g->members_n];
        struct toy_replica *r = m->voter ? toy_living(t, m) : NULL;
        if (r == NULL || r->match < g->commit) continue;
        g->leader = m->replica_id;
        g->last = r->match; /* what it does not have was never committed */
        g->term++;
        for (size_t j = 0; j < t->replicas_n; j++)
            if (t->replicas[j].raft_group == g->raft_group && t->replicas[j].match > g->last)
                t->replicas[j].match = g->last;
        bool had_closing = r->closing_known || g->commit >= g->last;
        if (!had_closing) g->closing = false; /* it was in the lost tail */
        return;
    }
}

static inline int toy_by_value(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x < y) - (x > y);
}

static inline void toy_commit(struct toy *t, struct toy_group *g)
{
    uint64_t matches[PLAN_REPLICAS_MAX];
    size_t n = 0;
    for (size_t i = 0; i < g->members_n; i++) {
        if (!g->members[i].voter) continue;
        struct toy_replica *r = toy_find(t, g->members[i].replica_id, g->members[i].broker);
        matches[n++] = r != NULL ? r->match : 0;
    }
    qsort(matches, n, sizeof matches[0], toy_by_value);
    if (n > 0 && matches[n / 2] > g->commit) g->commit = matches[n / 2];
}

static inline void toy_replicate(struct toy *t, struct toy_group *g)
{
    if (!g->closing) g->last += rng_below(&t->rng, 300);
    for (size_t i = 0; i < g->members_n; i++) {
        struct toy_replica *r = toy_living(t, &g->members[i]);
        if (r == NULL) continue;
        if (r->replica_id == g->leader || rng_below(&t->rng, 3) > 0) r->match = g->last;
    }
    toy_commit(t, g);
    for (size_t i = 0; i < g->members_n; i++) {
        struct toy_replica *r = toy_living(t, &g->members[i]);
        if (r != NULL && g->closing && g->commit == g->last && r->match == g->last)
            r->closing_known = true;
    }
}

static inline void toy_tick(struct toy *t)
{
    for (size_t i = 0; i < t->groups_n; i++) {
        struct toy_group *g = &t->groups[i];
        if (g->members_n == 0) continue;
        toy_elect(t, g);
        if (g->leader != 0) toy_replicate(t, g);
    }
}

/* ---- reports ---- */

static inline int toy_by_replica(const void *a, const void *b)
{
    const struct seen_replica *x = a, *y = b;
    if (x->raft_group != y->raft_group) return x->raft_group < y->raft_group ? -1 : 1;
    return (x->replica_id > y->replica_id) - (x->replica_id < y->replica_id);
}

static inline int toy_by_group(const void *a, const void *b)
{
    const struct seen_group *x = a, *y = b;
    return (x->raft_group > y->raft_group) - (x->raft_group < y->raft_group);
}

static inline void toy_report_group(struct toy *t, struct toy_broker *b, int32_t id,
                                    struct toy_group *g)
{
    struct toy_member *leader = toy_member(g, g->leader);
    if (leader == NULL || leader->broker != id) return;
    struct seen_group *s = &b->led[b->led_n++];
    *s = (struct seen_group){ .raft_group = g->raft_group, .closing_in_log = g->closing };
    s->leader = (struct seen_leader){ .replica_id = g->leader,
                                      .node_id = id,
                                      .term = g->term,
                                      .serving = true,
                                      .configuration_committed = true,
                                      .configuration_index = g->configuration_index,
                                      .commit_index = g->commit,
                                      .members_n = g->members_n };
    for (size_t i = 0; i < g->members_n; i++) {
        struct toy_replica *r = toy_find(t, g->members[i].replica_id, g->members[i].broker);
        s->leader.members[i] =
            (struct seen_member){ g->members[i].replica_id, g->members[i].broker,
                                  g->members[i].voter, r != NULL ? r->match : 0,
                                  r != NULL ? SEEN_SYNC_CAUGHT_UP : SEEN_SYNC_BEHIND };
    }
}

static inline void toy_report(struct toy *t, int32_t id, uint64_t now_ms)
{
    struct toy_broker *b = toy_broker(t, id);
    b->connected = true;
    b->heard_ms = now_ms;
    b->replicas_n = b->led_n = 0;
    for (size_t i = 0; i < t->replicas_n; i++) {
        const struct toy_replica *r = &t->replicas[i];
        if (r->broker != id) continue;
        b->replicas[b->replicas_n++] = (struct seen_replica){ .raft_group = r->raft_group,
                                                              .replica_id = r->replica_id,
                                                              .state = r->faulty    ? SEEN_FAULTY
                                                                       : r->running ? SEEN_RUNNING
                                                                                    : SEEN_STOPPED,
                                                              .closing_committed = r->closing_known,
                                                              .last_index = 1,
                                                              .problem = "" };
    }
    for (size_t i = 0; i < t->groups_n; i++) toy_report_group(t, b, id, &t->groups[i]);
    qsort(b->replicas, b->replicas_n, sizeof b->replicas[0], toy_by_replica);
    qsort(b->led, b->led_n, sizeof b->led[0], toy_by_group);
}

/* ---- obeying ---- */

static inline bool toy_is_erased(const struct toy_broker *b, uint64_t replica_id)
{
    for (size_t i = 0; i < b->erased_n; i++)
        if (b->erased[i] == replica_id) return true;
    return false;
}

static inline struct toy_replica *toy_create(struct toy *t, const struct action *x)
{
    ASSERT(x->replica_id < TOY_IDS);
    ASSERT(!(t->was_created[x->replica_id] && t->was_recorded[x->replica_id])); /* no amnesiac */
    ASSERT(t->replicas_n < TOY_REPLICAS);
    t->was_created[x->replica_id] = true;
    struct toy_replica *r = &t->replicas[t->replicas_n++];
    *r = (struct toy_replica){ x->raft_group, x->replica_id, x->broker, .running = true };
    return r;
}

static inline void toy_found(struct toy *t, const struct action *x)
{
    struct toy_group *g = toy_group(t, x->raft_group);
    if (g->founders_n == 0) {
        for (size_t i = 0; i < x->members_n; i++) {
            g->founders[g->founders_n++] = x->members[i].replica_id;
            g->members[g->members_n++] =
                (struct toy_member){ x->members[i].replica_id, x->members[i].broker, true };
        }
    }
    ASSERT(g->founders_n == x->members_n); /* one founding set */
    for (size_t i = 0; i < x->members_n; i++) ASSERT(g->founders[i] == x->members[i].replica_id);
}

static inline const char *toy_start(struct toy *t, const struct action *x)
{
    struct toy_replica *r = toy_find(t, x->replica_id, x->broker);
    if (r == NULL) {
        if (!x->join) toy_found(t, x);
        r = toy_create(t, x);
    }
    if (r->faulty) return "damaged";
    r->running = true;
    return NULL;
}

static inline const char *toy_erase(struct toy *t, const struct action *x)
{
    struct toy_broker *b = toy_broker(t, x->broker);
    struct toy_replica *r = toy_find(t, x->replica_id, x->broker);
    if (r != NULL && r->running) return "it runs";
    struct toy_group *g = toy_group(t, x->raft_group);
    struct toy_member *m = toy_member(g, x->replica_id);
    ASSERT(g->closing || g->given_up || m == NULL || !m->voter); /* no early erasing */
    if (r != NULL) *r = t->replicas[--t->replicas_n];
    ASSERT(b->erased_n < TOY_REPLICAS);
    b->erased[b->erased_n++] = x->replica_id;
    return NULL;
}

static inline const char *toy_change(struct toy *t, const struct action *x)
{
    struct toy_group *g = toy_group(t, x->raft_group);
    struct toy_member *leader = toy_member(g, g->leader);
    if (leader == NULL || leader->broker != x->broker || g->term != x->term) return "not leader";
    if (g->configuration_index != x->configuration_index) return "another configuration by now";
    struct toy_group before = *g;
    struct toy_member *m = toy_member(g, x->replica_id);
    if (x->kind == ACTION_ADD_STANDBY) {
        ASSERT(m == NULL && g->members_n < PLAN_REPLICAS_MAX);
        g->members[g->members_n++] = (struct toy_member){ x->replica_id, x->member_node, false };
    } else if (x->kind == ACTION_PROMOTE) {
        ASSERT(m != NULL && !m->voter);
        m->voter = true;
    } else {
        ASSERT(m != NULL && x->replica_id != g->leader);
        memmove(m, m + 1, (size_t)(&g->members[g->members_n] - (m + 1)) * sizeof *m);
        g->members_n--;
    }
    if (!toy_has_majority(t, g)) { /* it would hang: the toy takes it back */
        *g = before;
        return "no majority for it";
    }
    g->configuration_index++;
    return NULL;
}

static inline const char *toy_transfer(struct toy *t, const struct action *x)
{
    struct toy_group *g = toy_group(t, x->raft_group);
    struct toy_member *leader = toy_member(g, g->leader), *to = toy_member(g, x->replica_id);
    if (leader == NULL || leader->broker != x->broker || g->term != x->term) return "not leader";
    struct toy_replica *r = to != NULL && to->voter ? toy_living(t, to) : NULL;
    if (r == NULL) return "timed out";
    r->match = g->last;
    g->leader = x->replica_id;
    g->term++;
    return NULL;
}

static inline const char *toy_close(struct toy *t, const struct action *x)
{
    struct toy_group *g = toy_group(t, x->raft_group);
    struct toy_member *leader = toy_member(g, g->leader);
    if (leader == NULL || leader->broker != x->broker || g->term != x->term) return "not leader";
    if (!g->closing) g->last++;
    g->closing = true;
    return NULL;
}

static inline const char *toy_stop(struct toy *t, const struct action *x)
{
    struct toy_replica *r = toy_find(t, x->replica_id, x->broker);
    if (r != NULL) r->running = false;
    return NULL;
}

/* The survivor's log goes on under a new id in a raft group of its own. */
static inline const char *toy_refound(struct toy *t, const struct action *x)
{
    struct toy_replica *r = toy_find(t, x->replica_id, x->broker);
    if (r != NULL) return NULL;
    struct toy_replica *old = toy_find(t, x->refound_from, x->broker);
    if (old == NULL) return "no such log";
    old->running = false;
    uint64_t match = old->match;
    r = toy_create(t, x);
    r->match = match;
    struct toy_group *g = toy_group(t, x->raft_group);
    ASSERT(x->members_n == 1 && match >= g->commit); /* nothing acknowledged is lost */
    g->members[0] = (struct toy_member){ x->replica_id, x->broker, true };
    g->members_n = g->founders_n = 1;
    g->founders[0] = x->replica_id;
    g->given_up = false;
    g->leader = 0;
    g->term += 10;
    g->configuration_index++;
    return NULL;
}

/* NULL = done. `fence` is the sender's (term, applied index). */
static inline const char *toy_obey(struct toy *t, const struct action *x, uint64_t fence)
{
    struct toy_broker *b = toy_broker(t, x->broker);
    if (!b->up) return "unreachable";
    if (fence < b->fence) return "fenced";
    b->fence = fence;
    switch (x->kind) {
    case ACTION_START: return toy_is_erased(b, x->replica_id) ? "erased" : toy_start(t, x);
    case ACTION_STOP: return toy_stop(t, x);
    case ACTION_REFOUND: return toy_refound(t, x);
    case ACTION_ERASE: return toy_erase(t, x);
    case ACTION_ADD_STANDBY:
    case ACTION_PROMOTE:
    case ACTION_REMOVE: return toy_change(t, x);
    case ACTION_TRANSFER: return toy_transfer(t, x);
    case ACTION_CLOSE: return toy_close(t, x);
    default: UNREACHABLE();
    }
}

/* ---- accidents ---- */

static inline void toy_down(struct toy *t, int32_t id)
{
    toy_broker(t, id)->up = false;
}

/* It runs what it has; now and then something was left stopped. */
static inline void toy_up(struct toy *t, int32_t id)
{
    toy_broker(t, id)->up = true;
    toy_broker(t, id)->boot++;
    for (size_t i = 0; i < t->replicas_n; i++)
        if (t->replicas[i].broker == id)
            t->replicas[i].running =
                (rng_below(&t->rng, 8) > 0 || t->replicas[i].given_up) && !t->replicas[i].faulty;
}

/* One log is damaged for good, where the others are a majority that has everything. */
static inline void toy_damage(struct toy *t)
{
    if (t->replicas_n == 0) return;
    struct toy_replica *r = &t->replicas[rng_below(&t->rng, t->replicas_n)];
    struct toy_group *g = toy_group(t, r->raft_group);
    size_t others = 0;
    for (size_t i = 0; i < g->members_n; i++) {
        const struct toy_replica *o = toy_living(t, &g->members[i]);
        others += o != NULL && o != r && g->members[i].voter && o->match >= g->commit;
    }
    if (!r->running || !t->was_recorded[r->replica_id] || others <= toy_voters(g) / 2) return;
    r->running = false;
    r->faulty = true;
}

/* Every raft group with a replica there is led and could lose that one. */
static inline bool toy_can_lose(struct toy *t, int32_t broker)
{
    for (size_t i = 0; i < t->replicas_n; i++) {
        const struct toy_replica *r = &t->replicas[i];
        if (r->broker != broker) continue;
        struct toy_group *g = toy_group(t, r->raft_group);
        const struct toy_member *m = toy_member(g, r->replica_id);
        size_t others =
            toy_voters_alive(t, g) - (m != NULL && m->voter && toy_living(t, m) != NULL);
        if (g->leader == 0 || others <= toy_voters(g) / 2) return false;
    }
    return true;
}

/* So many logs are gone that the rest is no majority, for good. */
static inline bool toy_is_lost(struct toy *t, const struct toy_group *g)
{
    size_t left = 0;
    for (size_t i = 0; i < g->members_n; i++) {
        const struct toy_replica *r = toy_find(t, g->members[i].replica_id, g->members[i].broker);
        left += g->members[i].voter && r != NULL && !r->faulty;
    }
    return g->members_n > 0 && left <= toy_voters(g) / 2;
}

/* Elsewhere, with everything that was acknowledged. */
static inline struct toy_replica *toy_survivor(struct toy *t, const struct toy_group *g,
                                               int32_t not_on)
{
    for (size_t i = 0; i < g->members_n; i++) {
        struct toy_replica *r = toy_find(t, g->members[i].replica_id, g->members[i].broker);
        if (r != NULL && !r->faulty && g->members[i].voter && r->broker != not_on &&
            r->match >= g->commit)
            return r;
    }
    return NULL;
}

/* Raft groups may lose their majority there, but none its last copy. */
static inline bool toy_can_survive(struct toy *t, int32_t broker)
{
    for (size_t i = 0; i < t->replicas_n; i++) {
        const struct toy_replica *r = &t->replicas[i];
        if (r->broker == broker && toy_survivor(t, toy_group(t, r->raft_group), broker) == NULL)
            return false;
    }
    return true;
}

static inline void toy_wipe(struct toy *t, int32_t broker)
{
    for (size_t i = 0; i < t->replicas_n;) {
        if (t->replicas[i].broker == broker)
            t->replicas[i] = t->replicas[--t->replicas_n];
        else
            i++;
    }
    struct toy_broker *b = toy_broker(t, broker);
    b->folder++;
    b->boot = 0;
    b->fence = 0;
    b->erased_n = 0;
    t->wiped++;
}

#endif
