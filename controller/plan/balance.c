/* Steps 1 to 3 of balance.h, which look at one partition at a time. */
#include "controller/plan/balance_model.h"

size_t balance_copies(const struct balance_partition *p)
{
    size_t copies = 0;
    for (size_t i = 0; i < p->to.n; i++) copies += !placement_has(&p->from, p->to.brokers[i]);
    return copies;
}

static bool is_better_target(const struct model *m, int partition, int from, int a, int b)
{
    const struct balance_load *x = &m->brokers[a].load, *y = &m->brokers[b].load;
    int crowd = model_crowd(m, partition, a, from) - model_crowd(m, partition, b, from);
    int in_topic =
        model_topic_load(m, partition, a)->replicas - model_topic_load(m, partition, b)->replicas;
    if (crowd != 0) return crowd < 0;
    if (x->replicas != y->replicas) return x->replicas < y->replicas;
    return in_topic != 0 ? in_topic < 0 : x->bytes < y->bytes;
}

/* The broker for a new replica, which replaces the one on `from` unless that is MODEL_NONE. */
static int best_target(struct model *m, int partition, int from)
{
    int best = MODEL_NONE;
    m->steps += m->open_n;
    for (size_t i = 0; i < m->open_n; i++) {
        int broker = m->open[i];
        if (model_can_add(m, partition, broker) &&
            (best == MODEL_NONE || is_better_target(m, partition, from, broker, best)))
            best = broker;
    }
    return best;
}

/* Whether the broker's machine or rack would have half of the replicas, or more. */
static bool concentrates_quorum(const struct model *m, int partition, int from, int to)
{
    size_t requested = m->plan->partitions[partition].replication;
    size_t replicas = requested > 0 ? requested : m->placements[partition].n;
    int crowd = model_crowd(m, partition, to, from);
    size_t on_machine = 1 + (size_t)(crowd / PLACEMENT_CROWD_MACHINE);
    size_t in_rack = 1 + (size_t)(crowd % PLACEMENT_CROWD_MACHINE / PLACEMENT_CROWD_RACK);
    return 2 * on_machine >= replicas || 2 * in_rack >= replicas;
}

/* Like best_target, but it waits for a frozen broker rather than let one machine or rack hold the
 * quorum. A replica on an offline broker cannot wait, because it protects nothing where it is. */
static int safe_target(struct model *m, int partition, int from)
{
    int to = best_target(m, partition, from);
    if (to == MODEL_NONE || !concentrates_quorum(m, partition, from, to) ||
        (from != MODEL_NONE && m->plan->brokers[from].is_offline))
        return to;
    for (int other = 0; other < (int)m->plan->brokers_n; other++) {
        if (m->plan->brokers[other].role != BALANCE_FROZEN ||
            placement_has(&m->placements[partition], other) ||
            concentrates_quorum(m, partition, from, other))
            continue;
        m->plan->partitions[partition].awaited = &m->plan->brokers[other];
        return MODEL_NONE;
    }
    return to;
}

static bool is_more_dispensable(const struct model *m, int partition, int a, int b)
{
    enum balance_role role_a = m->plan->brokers[a].role, role_b = m->plan->brokers[b].role;
    int crowd = model_crowd(m, partition, a, a) - model_crowd(m, partition, b, b);
    int leader = m->placements[partition].brokers[0];
    if (role_a != role_b) return role_a > role_b;
    if (crowd != 0) return crowd > 0;
    if (a == leader || b == leader) return b == leader;
    return m->brokers[a].load.replicas > m->brokers[b].load.replicas;
}

static int most_dispensable(const struct model *m, int partition)
{
    const struct placement *p = &m->placements[partition];
    int best = p->brokers[0];
    for (size_t i = 1; i < p->n; i++)
        if (is_more_dispensable(m, partition, p->brokers[i], best)) best = p->brokers[i];
    return best;
}

static void set_replication(struct model *m, int partition)
{
    const struct placement *p = &m->placements[partition];
    size_t replication = m->plan->partitions[partition].replication;
    while (replication > 0 && p->n > replication)
        model_move(m, partition, most_dispensable(m, partition), MODEL_NONE, BALANCE_REPLICATION);
    while (p->n < replication) {
        int to = safe_target(m, partition, MODEL_NONE);
        if (to == MODEL_NONE) return;
        model_move(m, partition, MODEL_NONE, to, BALANCE_REPLICATION);
    }
}

static void prefer_least_leading(struct model *m, int partition)
{
    const struct placement *p = &m->placements[partition];
    int best = p->brokers[0];
    uint32_t fewest = m->brokers[best].load.leaders - 1; /* without this partition */
    for (size_t i = 1; i < p->n; i++) {
        int broker = p->brokers[i];
        if (m->plan->brokers[broker].role != BALANCE_OPEN ||
            m->brokers[broker].load.leaders >= fewest)
            continue;
        best = broker;
        fewest = m->brokers[broker].load.leaders;
    }
    model_prefer(m, partition, best, BALANCE_DRAIN);
}

static void drain(struct model *m, int partition)
{
    struct balance_partition *result = &m->plan->partitions[partition];
    const struct placement *p = &m->placements[partition];
    int leader = p->brokers[0];
    for (size_t i = 0; i < p->n; i++) {
        int from = p->brokers[i];
        if (m->plan->brokers[from].role != BALANCE_DRAINED) continue;
        int to = safe_target(m, partition, from);
        if (to == MODEL_NONE) break;
        if (result->reason == BALANCE_UNCHANGED)
            result->drained_broker = m->plan->brokers[from].node_id;
        model_move(m, partition, from, to, BALANCE_DRAIN);
    }
    if (p->brokers[0] != leader) prefer_least_leading(m, partition);
}

static void spread(struct model *m, int partition)
{
    for (;;) {
        int from = most_dispensable(m, partition);
        int crowd = model_crowd(m, partition, from, from);
        if (crowd == 0 || m->plan->brokers[from].role != BALANCE_OPEN) return;
        int to = best_target(m, partition, from);
        if (to == MODEL_NONE || model_crowd(m, partition, to, from) >= crowd) return;
        model_move(m, partition, from, to, BALANCE_EVENNESS);
    }
}

static void for_each_partition(struct model *m, void (*step)(struct model *m, int partition))
{
    for (size_t i = 0; i < m->plan->partitions_n && model_has_budget(m); i++) step(m, (int)i);
}

void balance_plan(struct balance *b)
{
    struct model m;
    model_init(&m, b);
    for_each_partition(&m, set_replication);
    for_each_partition(&m, drain);
    if (b->evens_out) {
        for_each_partition(&m, spread);
        balance_counts(&m);
        if (b->disk_tolerance_bytes > 0) balance_disks(&m);
        balance_leaders(&m);
    }
    b->is_partial = !model_has_budget(&m);
    if (b->evens_out && b->traffic_tolerance > 0) balance_traffic(&m);
    model_finish(&m);
}
