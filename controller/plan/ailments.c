#include "controller/plan/ailments.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "controller/plan/seen.h"

enum health { WELL, ILL, UNKNOWN };

void ailments_init(struct ailments *a, uint64_t replace_after_ms)
{
    *a = (struct ailments){ .replace_after_ms = replace_after_ms };
}

static void forget(struct ailments *a, struct ailment *x)
{
    HASH_DEL(a->by_key, x);
    free(x);
}

void ailments_close(struct ailments *a)
{
    struct ailment *x, *next;
    HASH_ITER(hh, a->by_key, x, next)
    {
        forget(a, x);
    }
}

static struct ailment *find(const struct ailments *a, struct ailment_key key)
{
    struct ailment *x;
    HASH_FIND(hh, a->by_key, &key, sizeof key, x);
    return x;
}

static void add(struct ailments *a, struct ailment_key key, uint64_t now_ms)
{
    struct ailment *x = calloc(1, sizeof *x);
    ASSERT(x != NULL);
    x->key = key;
    x->since_ms = now_ms;
    HASH_ADD(hh, a->by_key, key, sizeof x->key, x);
}

static void note(struct ailments *a, struct ailment_key key, enum health health, uint64_t now_ms)
{
    struct ailment *x = find(a, key);
    if (x == NULL && health == ILL) add(a, key, now_ms);
    if (x != NULL && health == WELL) forget(a, x);
}

static enum health health_of(const struct wanted *w, const struct seen *s,
                             const struct wanted_partition *p, const struct wanted_replica *r)
{
    if (r->fate != FATE_STAYS || !r->created) return WELL;
    const struct wanted_broker *broker = wanted_broker_find(w, r->broker);
    const struct seen_broker *b = seen_broker_find(s, r->broker);
    if (broker == NULL || broker->held || b == NULL || !b->connected) return UNKNOWN;
    const struct seen_replica *seen = seen_replica_find(b, p->raft_group, r->replica_id);
    return seen == NULL || seen_is_damaged(seen) ? ILL : WELL;
}

void ailments_look(struct ailments *a, const struct wanted *w, const struct seen *s,
                   uint64_t now_ms)
{
    if (a->replace_after_ms == 0) return;
    for (size_t i = 0; i < w->brokers_n; i++)
        note(a, (struct ailment_key){ 0, (uint64_t)w->brokers[i].place.node_id },
             w->brokers[i].held ? ILL : WELL, now_ms);
    for (size_t i = 0; i < w->partitions_n; i++) {
        const struct wanted_partition *p = &w->partitions[i];
        for (size_t j = 0; j < p->n; j++)
            note(a, (struct ailment_key){ p->raft_group, p->replicas[j].replica_id },
                 health_of(w, s, p, &p->replicas[j]), now_ms);
    }
}

void ailments_prune(struct ailments *a, bool (*exists)(void *arg, struct ailment_key key),
                    void *arg)
{
    struct ailment *x, *next;
    HASH_ITER(hh, a->by_key, x, next)
    {
        if (!exists(arg, x->key)) forget(a, x);
    }
}

uint64_t ailments_due_ms(const struct ailments *a, struct ailment_key key)
{
    const struct ailment *x = a != NULL ? find(a, key) : NULL;
    return x != NULL ? x->since_ms + a->replace_after_ms : 0;
}
