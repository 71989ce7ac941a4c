/* Steps 1 to 3 of balance.h, which look at one partition at a time. */
#include "controller/plan/balance_model.h"
#include "controller/plan/crowd.h"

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

static enum exposure exposure_on(const struct model *m, int partition, int from, int to)
{
    return crowd_exposure(model_crowd(m, partition, to, from));
}

/* Like best_target, but it waits for a frozen broker rather than let one machine or rack hold the
 * quorum. A replica on an offline broker cannot wait, because it protects nothing where it is. */
static int safe_target(struct model *m, int partition, int from)
{
    int to = best_target(m, partition, from);
    if (to == MODEL_NONE || (from != MODEL_NONE && m->plan->brokers[from].is_offline)) return to;
    enum exposure exposure = exposure_on(m, partition, from, to);
    for (int other = 0; exposure != EXPOSURE_NONE && other < (int)m->plan->brokers_n; other++) {
        if (m->plan->brokers[other].role != BALANCE_FROZEN ||
            placement_has(&m->placements[partition], other) ||
            exposure_on(m, partition, from, other) >= exposure)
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

/* What dropping the surplus replicas would lead to. It leaves the model as it was. */
static enum exposure exposure_after_lowering(struct model *m, int partition)
{
    struct placement *p = &m->placements[partition];
    const struct placement before = *p;
    enum exposure worst = EXPOSURE_NONE;
    while (p->n > m->plan->partitions[partition].replication) {
        int dropped = most_dispensable(m, partition);
        size_t kept = 0;
        for (size_t i = 0; i < p->n; i++)
            if (p->brokers[i] != dropped) p->brokers[kept++] = p->brokers[i];
        p->n = kept;
    }
    for (size_t i = 0; i < p->n; i++) {
        enum exposure exposure = exposure_on(m, partition, p->brokers[i], p->brokers[i]);
        if (exposure > worst) worst = exposure;
    }
    *p = before;
    return worst;
}

/* Replicas on frozen brokers are dropped first. Returns a frozen broker whose return would give a
 * safer result, or NULL. */
static const struct balance_broker *awaited_for_lowering(struct model *m, int partition)
{
    const struct placement *p = &m->placements[partition];
    for (size_t i = 0; i < p->n; i++) {
        struct balance_broker *b = &m->plan->brokers[p->brokers[i]];
        if (b->role != BALANCE_FROZEN) continue;
        b->role = BALANCE_OPEN;
        enum exposure after_return = exposure_after_lowering(m, partition);
        b->role = BALANCE_FROZEN;
        if (after_return < exposure_after_lowering(m, partition)) return b;
    }
    return NULL;
}

static void set_replication(struct model *m, int partition)
{
    const struct placement *p = &m->placements[partition];
    size_t replication = m->plan->partitions[partition].replication;
    if (replication > 0 && p->n > replication) {
        m->plan->partitions[partition].awaited = awaited_for_lowering(m, partition);
        if (m->plan->partitions[partition].awaited != NULL) return;
    }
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

static bool move_apart(struct model *m, int partition, int from)
{
    int crowd = model_crowd(m, partition, from, from);
    int to = crowd > 0 ? best_target(m, partition, from) : MODEL_NONE;
    if (to == MODEL_NONE || model_crowd(m, partition, to, from) >= crowd) return false;
    model_move(m, partition, from, to, BALANCE_EVENNESS);
    return true;
}

/* If the most crowded replica has no better place, another may still have a free machine in its rack. */
static void spread(struct model *m, int partition)
{
    const struct placement *p = &m->placements[partition];
    for (bool has_moved = true; has_moved && model_has_budget(m);) {
        int from = most_dispensable(m, partition);
        if (m->plan->brokers[from].role != BALANCE_OPEN) return;
        has_moved = move_apart(m, partition, from);
        if (has_moved || exposure_on(m, partition, from, from) == EXPOSURE_MACHINE) continue;
        for (size_t i = 0; i < p->n && !has_moved; i++) {
            int other = p->brokers[i];
            int sum = model_crowd(m, partition, other, other) % CROWD_PER_EXPOSURE;
            has_moved = sum >= PLACEMENT_CROWD_MACHINE && move_apart(m, partition, other);
        }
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
