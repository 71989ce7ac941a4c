#include "controller/plan/machines.h"

#include <string.h>

#include "controller/plan/seen.h"

struct machine_set {
    int32_t at[LIMIT_REPLICATION];
    size_t n;
};

static void add(struct machine_set *set, int32_t machine)
{
    for (size_t i = 0; i < set->n && machine != 0; i++)
        if (set->at[i] == machine) return;
    if (set->n < LIMIT_REPLICATION) set->at[set->n++] = machine;
}

size_t machines_count(const struct wanted *w)
{
    struct machine_set set = { .n = 0 };
    for (size_t i = 0; i < w->brokers_n; i++)
        if (!w->brokers[i].place.is_closed) add(&set, w->brokers[i].place.machine);
    return set.n;
}

bool machines_are_shared(const struct wanted *w, size_t machines, const struct wanted_partition *p)
{
    const struct placement assigned = wanted_assignment(p);
    struct machine_set used = { .n = 0 };
    for (size_t i = 0; i < assigned.n; i++) {
        const struct wanted_broker *b = wanted_broker_find(w, assigned.brokers[i]);
        add(&used, b != NULL ? b->place.machine : 0);
    }
    return !p->deleting && used.n < assigned.n && used.n < machines;
}

static struct survival survival_of(const struct wanted *w, const struct placement *p)
{
    const struct placement_broker *on[LIMIT_REPLICATION];
    struct survival survives = { .machine = true, .rack = true };
    size_t n = 0;
    for (size_t i = 0; i < p->n; i++) {
        const struct wanted_broker *b = wanted_broker_find(w, p->brokers[i]);
        if (b != NULL) on[n++] = &b->place;
    }
    for (size_t i = 0; i < n; i++) {
        size_t on_machine = 1, in_rack = 1;
        for (size_t j = 0; j < i; j++) {
            on_machine += on[i]->machine != 0 && on[i]->machine == on[j]->machine;
            in_rack += on[i]->rack[0] != '\0' && strcmp(on[i]->rack, on[j]->rack) == 0;
        }
        survives.machines_used += on_machine == 1;
        survives.machine &= 2 * on_machine < p->n;
        survives.rack &= 2 * in_rack < p->n;
    }
    return survives;
}

void machines_best_survival(const struct wanted *w, struct survival best[LIMIT_REPLICATION + 1])
{
    struct placement_broker brokers[LIMIT_BROKERS];
    struct placement p = { .n = 0 };
    size_t n = 0;
    for (; n < w->brokers_n && n < LIMIT_BROKERS; n++) {
        brokers[n] = w->brokers[n].place;
        brokers[n].usable = !brokers[n].is_closed;
    }
    for (size_t replication = 0; replication <= LIMIT_REPLICATION; replication++) {
        placement_extend(brokers, n, (int)replication, &p);
        best[replication] = p.n == replication ? survival_of(w, &p) : (struct survival){ 0 };
    }
}

const char *machines_quorum_domain(const struct wanted *w,
                                   const struct survival best[LIMIT_REPLICATION + 1],
                                   const struct wanted_partition *p)
{
    if (p->deleting) return NULL;
    const struct placement assigned = wanted_assignment(p);
    const struct survival survives = survival_of(w, &assigned);
    if (best[assigned.n].machine && !survives.machine) return "machine";
    return best[assigned.n].rack && !survives.rack ? "rack" : NULL;
}

static bool has_replica_on(const struct wanted_partition *p, int32_t broker)
{
    for (size_t i = 0; i < p->n; i++)
        if (p->replicas[i].broker == broker) return true;
    return false;
}

bool machines_may_stop_together(const struct wanted *w, int32_t broker, int32_t other)
{
    const struct wanted_broker *a = wanted_broker_find(w, broker),
                               *b = wanted_broker_find(w, other);
    if (a == NULL || b == NULL || a->place.machine == 0 || a->place.machine != b->place.machine ||
        machines_count(w) < 2)
        return false;
    for (size_t i = 0; i < w->partitions_n; i++)
        if (has_replica_on(&w->partitions[i], broker) && has_replica_on(&w->partitions[i], other))
            return false;
    return true;
}
