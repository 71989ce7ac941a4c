/* Step 6 of balance.h: the preferred leaders. A leadership can only pass to another replica of the
 * same partition, so it may take a chain of partitions to relieve one broker at the cost of another. */
#include "common/base/assert.h"
#include "controller/plan/balance_model.h"

static double leader_count(const struct model *m, int broker)
{
    return m->brokers[broker].load.leaders;
}

static bool is_open(const struct model *m, int broker)
{
    return m->plan->brokers[broker].role == BALANCE_OPEN;
}

/* Brokers that are low on disk hand their leaderships away by themselves. */
static bool can_relieve(const struct model *m, int from, int to)
{
    return is_open(m, to) && m->plan->brokers[to].room_bytes > 0 &&
           m->brokers[to].load.leaders + 2 <= m->brokers[from].load.leaders;
}

/* The next partition in the broker's list if the broker is its preferred leader, else MODEL_NONE. */
static int next_led(struct model *m, int broker)
{
    int p = model_next_partition(m, broker);
    return p != MODEL_NONE && m->placements[p].brokers[0] == broker ? p : MODEL_NONE;
}

struct hand_over {
    int partition, to;
    int topic_skew;
};

static bool is_better(const struct model *m, const struct hand_over *a, const struct hand_over *b)
{
    uint32_t of_a = m->brokers[a->to].load.leaders, of_b = m->brokers[b->to].load.leaders;
    if (of_a != of_b) return of_a < of_b;
    if (a->topic_skew != b->topic_skew) return a->topic_skew > b->topic_skew;
    return m->plan->partitions[a->partition].reason > m->plan->partitions[b->partition].reason;
}

static bool hand_over_directly(struct model *m, int from)
{
    struct hand_over best = { .partition = MODEL_NONE };
    int sampled = 0;
    for (size_t i = 0; i < m->brokers[from].partitions_n && sampled < MODEL_SAMPLE; i++) {
        int p = next_led(m, from);
        for (size_t j = 1; p != MODEL_NONE && j < m->placements[p].n; j++) {
            struct hand_over x = { .partition = p, .to = m->placements[p].brokers[j] };
            if (!can_relieve(m, from, x.to)) continue;
            x.topic_skew =
                model_topic_load(m, p, from)->leaders - model_topic_load(m, p, x.to)->leaders;
            if (best.partition == MODEL_NONE || is_better(m, &x, &best)) best = x;
            sampled++;
        }
    }
    if (best.partition != MODEL_NONE) model_prefer(m, best.partition, best.to, BALANCE_EVENNESS);
    return best.partition != MODEL_NONE;
}

/* A breadth-first search. via[b] is the partition whose leadership would pass to broker b. Returns
 * the end of the shortest chain, or MODEL_NONE. */
static int find_chain(struct model *m, int from, int via[LIMIT_BROKERS])
{
    int queue[LIMIT_BROKERS] = { from };
    for (size_t i = 0; i < m->plan->brokers_n; i++) via[i] = MODEL_NONE;
    for (size_t head = 0, tail = 1; head < tail; head++) {
        for (size_t i = 0; i < m->brokers[queue[head]].partitions_n; i++) {
            int p = next_led(m, queue[head]);
            for (size_t j = 1; p != MODEL_NONE && j < m->placements[p].n; j++) {
                int to = m->placements[p].brokers[j];
                if (to == from || via[to] != MODEL_NONE || !is_open(m, to)) continue;
                via[to] = p;
                if (can_relieve(m, from, to)) return to;
                queue[tail++] = to;
            }
        }
    }
    return MODEL_NONE;
}

static bool hand_over_by_chain(struct model *m, int from)
{
    int via[LIMIT_BROKERS];
    int to = find_chain(m, from, via);
    if (to == MODEL_NONE) return false;
    while (to != from) {
        int previous = m->placements[via[to]].brokers[0];
        model_prefer(m, via[to], to, BALANCE_EVENNESS);
        to = previous;
    }
    return true;
}

static bool relieve_busiest(struct model *m, bool is_stuck[LIMIT_BROKERS])
{
    model_sort_open(m, leader_count);
    for (size_t high = m->open_n; high-- > 0 && model_has_budget(m);) {
        int from = m->open[high];
        if (leader_count(m, from) < leader_count(m, m->open[0]) + 2) return false;
        if (is_stuck[from]) continue;
        if (hand_over_directly(m, from) || hand_over_by_chain(m, from)) return true;
        is_stuck[from] = true;
    }
    return false;
}

void balance_leaders(struct model *m)
{
    bool is_stuck[LIMIT_BROKERS] = { false };
    ASSERT(m->plan->brokers_n <= LIMIT_BROKERS);
    while (relieve_busiest(m, is_stuck)) continue;
}
