/* Steps 4 and 5 of balance.h: replica counts and disk use. Both take the pairs of open brokers from
 * the most unequal on, and start over after every move. */
#include <stdlib.h>

#include "common/base/assert.h"
#include "controller/plan/balance_model.h"

enum pair_result {
    PAIR_EVEN,  /* and so is `from` with every fuller broker than `to` */
    PAIR_STUCK, /* uneven, but no move helps */
    PAIR_MOVED,
};

struct evening {
    double (*key)(const struct model *m, int broker);
    enum pair_result (*step)(struct model *m, int from, int to);
};

static bool move_once(struct model *m, const struct evening *e, bool *is_stuck)
{
    model_sort_open(m, e->key);
    for (size_t high = m->open_n; high-- > 0 && model_has_budget(m);) {
        for (size_t low = 0; low < high; low++) {
            int from = m->open[high], to = m->open[low];
            bool *stuck = &is_stuck[(size_t)from * m->plan->brokers_n + (size_t)to];
            m->steps++;
            enum pair_result result = *stuck ? PAIR_STUCK : e->step(m, from, to);
            if (result == PAIR_MOVED) return true;
            if (result == PAIR_EVEN) break;
            *stuck = true;
        }
    }
    return false;
}

/* Other moves can free a pair that was stuck, so passes are repeated until one moves nothing. */
static void even_out(struct model *m, const struct evening *e)
{
    for (bool has_moved = true; has_moved;) {
        bool *is_stuck = calloc(m->plan->brokers_n * m->plan->brokers_n + 1, sizeof *is_stuck);
        ASSERT(is_stuck != NULL);
        has_moved = false;
        while (move_once(m, e, is_stuck)) has_moved = true;
        free(is_stuck);
    }
}

static double distance(double a, double b)
{
    return a > b ? a - b : b - a;
}

/* Disks count as equally large unless the size of every open one is known. */
static double capacity_of(const struct model *m, int broker)
{
    return m->knows_capacities ? (double)m->plan->brokers[broker].capacity_bytes : 1;
}

/* The bytes that would have to move for both disks to be equally full. It can be negative. */
static double excess_bytes(const struct model *m, int from, int to)
{
    double a = capacity_of(m, from), b = capacity_of(m, to);
    return ((double)m->brokers[from].load.bytes * b - (double)m->brokers[to].load.bytes * a) /
           (a + b);
}

/* ---- counts ---- */

static double replica_count(const struct model *m, int broker)
{
    return m->brokers[broker].load.replicas;
}

/* Prefers the topic that is spread least evenly over the two, then the size that evens their disks. */
static enum pair_result even_counts(struct model *m, int from, int to)
{
    uint32_t surplus = (m->brokers[from].load.replicas - m->brokers[to].load.replicas) / 2;
    if (surplus == 0) return PAIR_EVEN;
    double ideal_bytes = excess_bytes(m, from, to) / surplus, best_miss = 0;
    int best = MODEL_NONE, best_skew = 0, sampled = 0;
    for (size_t i = 0; i < m->brokers[from].partitions_n && sampled < MODEL_SAMPLE; i++) {
        int p = model_next_partition(m, from);
        if (p == MODEL_NONE || !model_can_move(m, p, from, to)) continue;
        int skew = model_topic_load(m, p, from)->replicas - model_topic_load(m, p, to)->replicas;
        double miss = distance((double)model_size(m, p), ideal_bytes);
        sampled++;
        if (best != MODEL_NONE && (skew < best_skew || (skew == best_skew && miss >= best_miss)))
            continue;
        best = p;
        best_skew = skew;
        best_miss = miss;
    }
    if (best == MODEL_NONE) return PAIR_STUCK;
    model_move(m, best, from, to, BALANCE_EVENNESS);
    return PAIR_MOVED;
}

void balance_counts(struct model *m)
{
    even_out(m, &(struct evening){ .key = replica_count, .step = even_counts });
}

/* ---- disk use ---- */

static double disk_use(const struct model *m, int broker)
{
    return (double)m->brokers[broker].load.bytes / capacity_of(m, broker);
}

/* Of the replicas that can move from `from` to `to`, the one whose size is nearest to `bytes`. Even
 * traffic matters more than even disks, unless `from` is out of room. */
static int nearest_in_size(struct model *m, int from, int to, double bytes)
{
    int best = MODEL_NONE;
    for (size_t i = 0; i < m->brokers[from].partitions_n; i++) {
        int p = model_next_partition(m, from);
        if (p == MODEL_NONE || !model_can_move(m, p, from, to)) continue;
        if (m->brokers[from].room_bytes > 0 && balance_traffic_objects(m, p, from, to)) continue;
        if (best == MODEL_NONE || distance((double)model_size(m, p), bytes) <
                                      distance((double)model_size(m, best), bytes))
            best = p;
    }
    return best;
}

/* The gain must at least halve an overshoot, so that nothing moves back, and must be worth the
 * bytes that are copied for it. */
static bool is_worthwhile(double excess, double out_bytes, double back_bytes)
{
    double gain = out_bytes - back_bytes;
    return gain > 0 && gain <= 1.5 * excess && gain >= (out_bytes + back_bytes) / 8;
}

static bool give_one(struct model *m, int from, int to, double excess)
{
    int out = nearest_in_size(m, from, to, excess);
    if (out == MODEL_NONE || !is_worthwhile(excess, (double)model_size(m, out), 0)) return false;
    model_move(m, out, from, to, BALANCE_EVENNESS);
    return true;
}

static bool exchange(struct model *m, int full, int empty, double excess)
{
    int back = nearest_in_size(m, empty, full, 0);
    if (back == MODEL_NONE) return false;
    int out = nearest_in_size(m, full, empty, excess + (double)model_size(m, back));
    if (out == MODEL_NONE) return false;
    double out_bytes = (double)model_size(m, out);
    if (!is_worthwhile(excess, out_bytes, (double)model_size(m, back)))
        back = nearest_in_size(m, empty, full, out_bytes - excess);
    if (!is_worthwhile(excess, out_bytes, (double)model_size(m, back))) return false;
    model_move(m, out, full, empty, BALANCE_EVENNESS);
    model_move(m, back, empty, full, BALANCE_EVENNESS);
    return true;
}

/* An exchange keeps the counts even. A broker without room cannot take part in one, and relieving
 * it matters more than the counts. */
static enum pair_result even_disks(struct model *m, int from, int to)
{
    const struct model_broker *a = &m->brokers[from], *b = &m->brokers[to];
    double excess = excess_bytes(m, from, to);
    if (2 * excess <= (double)m->plan->disk_tolerance_bytes ||
        disk_use(m, from) <= 1.1 * disk_use(m, to))
        return PAIR_EVEN;
    bool may_give = a->load.replicas > b->load.replicas || a->room_bytes == 0;
    bool has_moved = (may_give && give_one(m, from, to, excess)) || exchange(m, from, to, excess);
    return has_moved ? PAIR_MOVED : PAIR_STUCK;
}

void balance_disks(struct model *m)
{
    even_out(m, &(struct evening){ .key = disk_use, .step = even_disks });
}
