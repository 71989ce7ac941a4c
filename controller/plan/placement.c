#include "controller/plan/placement.h"

#include <string.h>

#include "common/base/assert.h"
#include "controller/plan/crowd.h"

int placement_replication(int wish, size_t brokers_usable)
{
    if (wish != REPLICATION_WISH) return wish;
    if (brokers_usable == 0) return 0;
    return brokers_usable >= REPLICATION_WISH_FULL ? REPLICATION_WISH_FULL : 1;
}

size_t placement_usable(const struct placement_broker *brokers, size_t n)
{
    size_t usable = 0;
    for (size_t i = 0; i < n; i++) usable += brokers[i].usable;
    return usable;
}

/* ---- is it sensible? ---- */

enum placement_error placement_check(int partitions, int wish, size_t brokers_usable,
                                     struct err *why)
{
    if (partitions < 1 || partitions > LIMIT_PARTITIONS_PER_TOPIC) {
        err_set(why, "Number of partitions must be between 1 and %d, not %d.",
                LIMIT_PARTITIONS_PER_TOPIC, partitions);
        return PLACEMENT_INVALID_PARTITIONS;
    }
    if (wish != REPLICATION_WISH && (wish < 1 || wish > LIMIT_REPLICATION)) {
        err_set(why,
                "Replication factor must be between 1 and %d, or -1 to choose it from "
                "the number of brokers, not %d.",
                LIMIT_REPLICATION, wish);
        return PLACEMENT_INVALID_REPLICATION;
    }
    if (brokers_usable == 0) {
        err_set(why, "No broker is available to host a replica.");
        return PLACEMENT_INVALID_REPLICATION;
    }
    if (wish > 0 && (size_t)wish > brokers_usable) {
        err_set(why, "Replication factor: %d larger than available brokers: %zu.", wish,
                brokers_usable);
        return PLACEMENT_INVALID_REPLICATION;
    }
    return PLACEMENT_OK;
}

bool placement_has_majority(const struct placement_broker *brokers, size_t n, int wish,
                            struct err *why)
{
    size_t usable = placement_usable(brokers, n), online = 0;
    int replication = placement_replication(wish, usable);
    for (size_t i = 0; i < n; i++) online += brokers[i].usable && !brokers[i].is_offline;
    if (2 * online > (size_t)replication) return true;
    err_set(why,
            "Only %zu of %zu brokers are online, but a partition with replication factor %d needs "
            "%d. Start the others, or decommission those that are permanently lost.",
            online, usable, replication, replication / 2 + 1);
    return false;
}

static const struct placement_broker *find(const struct placement_broker *brokers, size_t n,
                                           int32_t node_id)
{
    for (size_t i = 0; i < n; i++)
        if (brokers[i].node_id == node_id) return &brokers[i];
    return NULL;
}

enum placement_error placement_check_assignment(const int32_t *assigned, size_t assigned_n,
                                                const struct placement_broker *brokers, size_t n,
                                                struct err *why)
{
    if (assigned_n < 1 || assigned_n > LIMIT_REPLICATION) {
        err_set(why, "A replica assignment must name between 1 and %d brokers, not %zu.",
                LIMIT_REPLICATION, assigned_n);
        return PLACEMENT_INVALID_ASSIGNMENT;
    }
    for (size_t i = 0; i < assigned_n; i++) {
        const struct placement_broker *b = find(brokers, n, assigned[i]);
        if (b == NULL || !b->usable || b->is_held) {
            err_set(why, "Broker %d is %s.", (int)assigned[i],
                    b == NULL      ? "not known"
                    : b->is_closed ? "being decommissioned"
                                   : "not available");
            return PLACEMENT_INVALID_ASSIGNMENT;
        }
        for (size_t j = 0; j < i; j++)
            if (assigned[j] == assigned[i]) {
                err_set(why, "Broker %d is named twice in the replica assignment.",
                        (int)assigned[i]);
                return PLACEMENT_INVALID_ASSIGNMENT;
            }
    }
    return PLACEMENT_OK;
}

/* ---- choosing ---- */

bool placement_has(const struct placement *p, int32_t node_id)
{
    for (size_t i = 0; i < p->n; i++)
        if (p->brokers[i] == node_id) return true;
    return false;
}

/* Where the chosen ones stand: looked up once, not for each candidate. */
struct chosen {
    const struct placement_broker *at[LIMIT_REPLICATION];
    size_t n;
};

static struct chosen chosen_of(const struct placement *p, const struct placement_broker *brokers,
                               size_t n)
{
    struct chosen chosen = { .n = 0 };
    for (size_t i = 0; i < p->n; i++) {
        const struct placement_broker *b = find(brokers, n, p->brokers[i]);
        if (b != NULL) chosen.at[chosen.n++] = b;
    }
    return chosen;
}

static uint32_t crowd_of(const struct placement_broker *candidate, const struct chosen *chosen)
{
    uint32_t crowd = 0;
    for (size_t i = 0; i < chosen->n; i++) {
        const struct placement_broker *b = chosen->at[i];
        if (b->machine != 0 && b->machine == candidate->machine) crowd += PLACEMENT_CROWD_MACHINE;
        if (b->rack[0] != '\0' && strcmp(b->rack, candidate->rack) == 0)
            crowd += PLACEMENT_CROWD_RACK;
    }
    return crowd;
}

static bool is_better(const struct placement_broker *a, uint32_t crowd_a,
                      const struct placement_broker *b, uint32_t crowd_b, bool is_first)
{
    if (a->is_offline != b->is_offline) return b->is_offline;
    if (crowd_a != crowd_b) return crowd_a < crowd_b;
    if (a->is_disk_low != b->is_disk_low) return b->is_disk_low;
    /* One replica goes to a broker that leads the least of this topic, so that it can lead. */
    if (is_first && a->topic_leaders != b->topic_leaders)
        return a->topic_leaders < b->topic_leaders;
    if (a->topic_replicas != b->topic_replicas) return a->topic_replicas < b->topic_replicas;
    if (a->replicas != b->replicas) return a->replicas < b->replicas;
    return a->node_id < b->node_id;
}

static struct placement_broker *next_best(struct placement_broker *brokers, size_t n,
                                          int replication, const struct placement *p)
{
    const struct chosen chosen = chosen_of(p, brokers, n);
    struct placement_broker *best = NULL;
    uint32_t crowd_best = 0;
    for (size_t i = 0; i < n; i++) {
        struct placement_broker *b = &brokers[i];
        if (!b->usable || placement_has(p, b->node_id)) continue;
        uint32_t crowd = (uint32_t)crowd_with_exposure((int)crowd_of(b, &chosen), replication);
        if (best == NULL || is_better(b, crowd, best, crowd_best, p->n == 0)) {
            best = b;
            crowd_best = crowd;
        }
    }
    return best;
}

void placement_extend(struct placement_broker *brokers, size_t n, int replication,
                      struct placement *out)
{
    ASSERT(replication <= LIMIT_REPLICATION);
    while (out->n < (size_t)replication) {
        struct placement_broker *b = next_best(brokers, n, replication, out);
        if (b == NULL) return;
        out->brokers[out->n++] = b->node_id;
        b->replicas++;
    }
}

static bool leads_less(const struct placement_broker *a, const struct placement_broker *b)
{
    if (a->topic_leaders != b->topic_leaders) return a->topic_leaders < b->topic_leaders;
    return a->leaders < b->leaders;
}

/* Of the chosen ones the one that leads least comes first; the others keep their order. */
static void lead_by_least(struct placement_broker *brokers, size_t n, struct placement *p)
{
    size_t least = 0;
    for (size_t i = 1; i < p->n; i++)
        if (leads_less(find(brokers, n, p->brokers[i]), find(brokers, n, p->brokers[least])))
            least = i;
    int32_t leader = p->brokers[least];
    memmove(&p->brokers[1], &p->brokers[0], least * sizeof p->brokers[0]);
    p->brokers[0] = leader;
    for (size_t i = 0; i < n; i++) brokers[i].leaders += brokers[i].node_id == leader;
}

void placement_begin_topic(struct placement_broker *brokers, size_t n)
{
    for (size_t i = 0; i < n; i++) brokers[i].topic_replicas = brokers[i].topic_leaders = 0;
}

void placement_count_in_topic(struct placement_broker *brokers, size_t n, const struct placement *p)
{
    for (size_t i = 0; i < n && p->n > 0; i++) {
        brokers[i].topic_replicas += placement_has(p, brokers[i].node_id);
        brokers[i].topic_leaders += brokers[i].node_id == p->brokers[0];
    }
}

void placement_choose(struct placement_broker *brokers, size_t n, int replication,
                      struct placement *out)
{
    ASSERT(replication >= 1);
    out->n = 0;
    placement_extend(brokers, n, replication, out);
    ASSERT(out->n == (size_t)replication);
    lead_by_least(brokers, n, out);
    placement_count_in_topic(brokers, n, out);
}
