#include "controller/reconcile/worklist.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/hash_table.h"
#include "controller/plan/seen.h"

struct parked_groups {
    int32_t broker;
    struct group_set groups;
    UT_hash_handle hh;
};

void worklist_clear(struct worklist *l)
{
    struct parked_groups *p, *next;
    HASH_ITER(hh, l->parked, p, next)
    {
        HASH_DEL(l->parked, p);
        group_set_clear(&p->groups);
        free(p);
    }
    group_changes_clear(&l->pending);
    group_set_clear(&l->unsteady);
    group_set_clear(&l->due);
}

bool worklist_has_work(const struct worklist *l)
{
    return !group_set_is_empty(&l->pending.groups) || !group_set_is_empty(&l->due);
}

bool worklist_has(const struct worklist *l, uint64_t raft_group)
{
    return group_set_has(&l->pending.groups, raft_group) || worklist_is_unsteady(l, raft_group);
}

bool worklist_is_unsteady(const struct worklist *l, uint64_t raft_group)
{
    return group_set_has(&l->unsteady, raft_group) || group_set_has(&l->due, raft_group);
}

size_t worklist_begin_round(struct worklist *l)
{
    if (group_set_is_empty(&l->due)) {
        l->due = l->unsteady;
        l->unsteady = (struct group_set){ 0 };
    }
    return group_set_count(&l->due);
}

size_t worklist_take(struct worklist *l, uint64_t *out, size_t max)
{
    size_t n = 0;
    for (; n < max; n++) {
        struct group_set *first = n % 2 == 0 ? &l->pending.groups : &l->due;
        struct group_set *second = n % 2 == 0 ? &l->due : &l->pending.groups;
        if (!group_set_pop(first, &out[n]) && !group_set_pop(second, &out[n])) break;
        worklist_remove(l, out[n]);
    }
    return n;
}

void worklist_remove(struct worklist *l, uint64_t raft_group)
{
    group_set_remove(&l->pending.groups, raft_group);
    group_set_remove(&l->due, raft_group);
    group_set_remove(&l->unsteady, raft_group);
}

void worklist_add_unsteady(struct worklist *l, uint64_t raft_group)
{
    group_set_add(&l->unsteady, raft_group);
}

void worklist_add(struct worklist *l, const struct wanted *w)
{
    for (size_t i = 0; i < w->partitions_n; i++)
        group_set_add(&l->pending.groups, w->partitions[i].raft_group);
    for (size_t i = 0; i < w->tombstones_n; i++)
        group_set_add(&l->pending.groups, w->tombstones[i].raft_group);
}

static size_t request_room(const struct wanted_broker *b)
{
    size_t max = b->unreached ? PLAN_REQUESTS_UNREACHED_MAX : PLAN_REQUESTS_MAX;
    return b->requests < max ? max - b->requests : 0;
}

static void park_if_busy(struct worklist *l, const struct wanted *w, int32_t broker,
                         uint64_t raft_group)
{
    const struct wanted_broker *b = wanted_broker_find(w, broker);
    struct parked_groups *p;
    if (b == NULL || request_room(b) > 0) return;
    HASH_FIND(hh, l->parked, &broker, sizeof broker, p);
    if (p == NULL) {
        p = calloc(1, sizeof *p);
        ASSERT(p != NULL);
        p->broker = broker;
        HASH_ADD(hh, l->parked, broker, sizeof p->broker, p);
    }
    group_set_add(&p->groups, raft_group);
}

void worklist_park(struct worklist *l, const struct wanted *w)
{
    for (size_t i = 0; i < w->partitions_n; i++)
        for (size_t j = 0; j < w->partitions[i].n; j++)
            park_if_busy(l, w, w->partitions[i].replicas[j].broker, w->partitions[i].raft_group);
    for (size_t i = 0; i < w->tombstones_n; i++)
        park_if_busy(l, w, w->tombstones[i].broker, w->tombstones[i].raft_group);
}

void worklist_unpark(struct worklist *l, const struct wanted *w)
{
    for (struct parked_groups *p = l->parked; p != NULL; p = p->hh.next) {
        const struct wanted_broker *b = wanted_broker_find(w, p->broker);
        if (b != NULL) group_set_move(&l->pending.groups, &p->groups, request_room(b));
    }
}
