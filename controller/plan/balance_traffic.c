/* Step 7 of balance.h: traffic. A busy broker passes a hot partition to a quieter broker, and gets a cold
 * one back, so that the counts of the earlier steps stay as they are. A leadership can only pass to
 * another replica of its partition, so either way may lead through further brokers.
 *
 * The planner remembers nothing, and measurements are noisy. Three rules keep a steady load from
 * causing moves for ever:
 *
 * - A measure is evened out only if a broker is well above the mean, and then further than that.
 * - An exchange must clearly reduce the variance, and not merely reverse a difference.
 * - The hot and the cold partition must differ by more than noise does. */
#include "common/base/assert.h"
#include "controller/plan/balance_model.h"

#define TRIGGER_RATIO 1.1 /* of a broker's traffic to the mean */
#define GOAL_RATIO 1.05
#define HOT_TO_COLD_MIN 1.5
/* Copying must take no more bytes than the traffic that it moves takes in this time. */
#define PAYBACK_SECONDS 86400.0

enum { RETURN_PASSES_MAX = 8, PASSES_MAX = RETURN_PASSES_MAX + 2, RELAY_TARGETS = 3 };

enum pass_kind {
    PASS_LEADERSHIP, /* to another replica */
    PASS_LEADER,     /* the replica of the preferred leader, which is copied */
    PASS_FOLLOWER,
};

struct pass {
    enum pass_kind kind;
    int partition, from, to;
};

/* Passes of different partitions that together leave all counts unchanged. */
struct exchange {
    struct pass passes[PASSES_MAX];
    size_t n;
    double cold; /* the most traffic that one of the returning passes has */
};

/* A broker's first step on the coldest chain of leaderships to the busy broker. */
struct way_back {
    struct pass pass;
    double traffic; /* of the whole chain */
    size_t passes;
    bool is_known, is_final;
};

/* The search for one exchange that relieves `busy`. */
struct search {
    struct model *m;
    enum pass_kind kind; /* of the hot partition */
    enum balance_measure measure;
    int busy;
    struct way_back ways[LIMIT_BROKERS]; /* not used for followers */
};

static double load_of(const struct search *s, int broker)
{
    return (double)s->m->brokers[broker].load.traffic[s->measure];
}

static double traffic_of(const struct search *s, struct pass pass)
{
    return (double)model_traffic(s->m, pass.partition, pass.from, s->measure);
}

static bool exceeds(const struct model *m, enum balance_measure measure, double load, double ratio)
{
    double mean = (double)m->open_traffic[measure] / (double)m->open_n;
    return load > ratio * mean && load > mean + (double)m->plan->traffic_tolerance;
}

bool balance_traffic_objects(const struct model *m, int partition, int from, int to)
{
    static const enum balance_measure lasting[] = { BALANCE_SERVED_LASTINGLY,
                                                    BALANCE_WRITTEN_LASTINGLY };
    for (size_t i = 0; i < sizeof lasting / sizeof *lasting; i++) {
        uint64_t added = model_traffic(m, partition, from, lasting[i]);
        double load = (double)(m->brokers[to].load.traffic[lasting[i]] + added);
        if (added > 0 && exceeds(m, lasting[i], load, GOAL_RATIO)) return true;
    }
    return false;
}

/* ---- passes ---- */

static bool is_possible(const struct model *m, struct pass pass)
{
    if (pass.partition == MODEL_NONE) return false;
    const struct placement *p = &m->placements[pass.partition];
    if ((p->brokers[0] == pass.from) == (pass.kind == PASS_FOLLOWER)) return false;
    if (pass.kind != PASS_LEADERSHIP) return model_can_move(m, pass.partition, pass.from, pass.to);
    /* Brokers that are low on disk hand their leaderships away by themselves. */
    return placement_has(p, pass.to) && m->plan->brokers[pass.to].room_bytes > 0;
}

static bool has_partition(const struct exchange *x, int partition)
{
    for (size_t i = 0; i < x->n; i++)
        if (x->passes[i].partition == partition) return true;
    return false;
}

static void add_cold(const struct search *s, struct exchange *x, struct pass pass)
{
    x->passes[x->n++] = pass;
    if (traffic_of(s, pass) > x->cold) x->cold = traffic_of(s, pass);
}

/* Adds the replica of `from` that has the least traffic, and then the fewest bytes. */
static bool add_coldest_replica(const struct search *s, struct exchange *x, enum pass_kind kind,
                                int from)
{
    struct pass best = { .partition = MODEL_NONE };
    for (size_t i = 0; i < s->m->brokers[from].partitions_n; i++) {
        const struct pass pass = { kind, model_next_partition(s->m, from), from, s->busy };
        if (!is_possible(s->m, pass) || has_partition(x, pass.partition)) continue;
        const struct balance_partition *all = s->m->plan->partitions, *p = &all[pass.partition];
        const struct balance_partition *q =
            best.partition != MODEL_NONE ? &all[best.partition] : NULL;
        if (q == NULL || p->traffic[s->measure] < q->traffic[s->measure] ||
            (p->traffic[s->measure] == q->traffic[s->measure] && p->size_bytes < q->size_bytes))
            best = pass;
    }
    if (best.partition != MODEL_NONE) add_cold(s, x, best);
    return best.partition != MODEL_NONE;
}

/* ---- the coldest chains of leaderships, by Dijkstra's algorithm ---- */

static bool is_colder(const struct way_back *a, const struct way_back *b)
{
    if (!b->is_known) return true;
    return a->traffic != b->traffic ? a->traffic < b->traffic : a->passes < b->passes;
}

static void extend_ways(struct search *s, int to)
{
    struct model *m = s->m;
    for (size_t i = 0; i < m->brokers[to].partitions_n; i++) {
        int partition = model_next_partition(m, to);
        if (partition == MODEL_NONE) continue;
        const struct pass pass = { PASS_LEADERSHIP, partition, m->placements[partition].brokers[0],
                                   to };
        const struct way_back way = { .pass = pass,
                                      .traffic = s->ways[to].traffic + traffic_of(s, pass),
                                      .passes = s->ways[to].passes + 1,
                                      .is_known = true };
        struct way_back *known = &s->ways[pass.from];
        if (!known->is_final && m->plan->brokers[pass.from].role == BALANCE_OPEN &&
            is_possible(m, pass) && is_colder(&way, known))
            *known = way;
    }
}

static void find_ways_back(struct search *s)
{
    struct model *m = s->m;
    for (size_t i = 0; i < m->plan->brokers_n; i++) s->ways[i] = (struct way_back){ 0 };
    s->ways[s->busy].is_known = true;
    for (int next = s->busy; next != MODEL_NONE;) {
        s->ways[next].is_final = true;
        if (s->ways[next].passes < RETURN_PASSES_MAX) extend_ways(s, next);
        next = MODEL_NONE;
        m->steps += m->open_n;
        for (size_t i = 0; i < m->open_n; i++) {
            const struct way_back *way = &s->ways[m->open[i]];
            if (way->is_known && !way->is_final &&
                (next == MODEL_NONE || is_colder(way, &s->ways[next])))
                next = m->open[i];
        }
    }
}

static bool add_way_back(const struct search *s, struct exchange *x, int from)
{
    if (!s->ways[from].is_known) return false;
    for (; from != s->busy; from = s->ways[from].pass.to) add_cold(s, x, s->ways[from].pass);
    return true;
}

/* ---- one exchange ---- */

/* Neither the broker's excess nor the partition's traffic is only a burst. */
static bool is_lasting(const struct model *m, struct pass hot)
{
    const uint64_t *traffic = m->plan->partitions[hot.partition].traffic;
    double load = (double)m->brokers[hot.from].load.traffic[BALANCE_SERVED_LASTINGLY];
    return exceeds(m, BALANCE_SERVED_LASTINGLY, load, TRIGGER_RATIO) &&
           2 * traffic[BALANCE_SERVED_LASTINGLY] >= traffic[BALANCE_SERVED_RECENTLY];
}

/* Adds the hot partition that comes nearest to closing a difference of `gap` between two brokers. */
static bool add_hot(const struct search *s, struct exchange *x, int from, int to, double gap)
{
    struct pass best = { .partition = MODEL_NONE };
    double best_miss = 0;
    for (size_t i = 0; i < s->m->brokers[from].partitions_n; i++) {
        const struct pass pass = { s->kind, model_next_partition(s->m, from), from, to };
        if (!is_possible(s->m, pass) || has_partition(x, pass.partition)) continue;
        double hot = traffic_of(s, pass), miss = hot - x->cold - gap / 2;
        if (miss < 0) miss = -miss;
        if (hot <= HOT_TO_COLD_MIN * x->cold || hot - x->cold > gap * 2 / 3 ||
            (s->kind == PASS_LEADER && !is_lasting(s->m, pass)) ||
            (best.partition != MODEL_NONE && miss >= best_miss))
            continue;
        best = pass;
        best_miss = miss;
    }
    if (best.partition != MODEL_NONE) x->passes[x->n++] = best;
    return best.partition != MODEL_NONE;
}

/* The traffic that the first `n` passes bring to a broker. It is negative if they take more away. */
static double change_of(const struct search *s, const struct exchange *x, size_t n, int broker)
{
    double change = 0;
    for (size_t i = 0; i < n; i++) {
        if (x->passes[i].to == broker) change += traffic_of(s, x->passes[i]);
        if (x->passes[i].from == broker) change -= traffic_of(s, x->passes[i]);
    }
    return change;
}

/* Between two brokers, the bound on the sum of squares holds if at most two thirds of their
 * difference moves. */
static bool is_worthwhile(const struct search *s, const struct exchange *x)
{
    double relief = -change_of(s, x, x->n, s->busy), squares_change = 0, copied_bytes = 0;
    for (size_t i = 0; i < x->n; i++) {
        const struct pass pass = x->passes[i];
        double traffic = traffic_of(s, pass);
        double from = load_of(s, pass.from) + change_of(s, x, i, pass.from);
        double to = load_of(s, pass.to) + change_of(s, x, i, pass.to);
        squares_change += 2 * traffic * (to + traffic - from);
        if (pass.kind != PASS_LEADERSHIP) copied_bytes += (double)model_size(s->m, pass.partition);
    }
    return relief > 0 && squares_change <= -relief * relief &&
           copied_bytes <= relief * PAYBACK_SECONDS;
}

/* Completes an exchange that has its cold passes, and carries it out if it helps. The hot partition
 * goes to `to`, or to `relay`, which passes on one of its own. */
static bool try_exchange(const struct search *s, struct exchange x, int relay, int to)
{
    double gap = load_of(s, s->busy) - load_of(s, to);
    if (!add_hot(s, &x, s->busy, relay != MODEL_NONE ? relay : to, gap) ||
        (relay != MODEL_NONE && !add_hot(s, &x, relay, to, gap)) || !is_worthwhile(s, &x))
        return false;
    for (const struct pass *pass = x.passes; pass < x.passes + x.n; pass++) {
        if (pass->kind == PASS_LEADERSHIP)
            model_prefer(s->m, pass->partition, pass->to, BALANCE_TRAFFIC);
        else
            model_move(s->m, pass->partition, pass->from, pass->to, BALANCE_TRAFFIC);
    }
    return true;
}

/* ---- relieving one broker ---- */

static bool exchange_leaderships(const struct search *s, int relay, int to)
{
    struct exchange x = { .n = 0 };
    return add_way_back(s, &x, to) && try_exchange(s, x, relay, to);
}

/* If the busy broker already has a replica of all that `to` leads, it gets a leadership and a
 * follower's replica instead of a leader's replica. */
static bool exchange_replicas(const struct search *s, int to)
{
    struct exchange x = { .n = 0 }, y = { .n = 0 };
    if (add_coldest_replica(s, &x, s->kind, to) && try_exchange(s, x, MODEL_NONE, to)) return true;
    return s->kind == PASS_LEADER && add_way_back(s, &y, to) &&
           add_coldest_replica(s, &y, PASS_FOLLOWER, to) && try_exchange(s, y, MODEL_NONE, to);
}

/* `high` is the busy broker's position in `open`, which is sorted by traffic. */
static bool relieve(struct search *s, size_t high)
{
    const struct model *m = s->m;
    s->busy = m->open[high];
    if (s->kind != PASS_FOLLOWER) find_ways_back(s);
    for (size_t low = 0; low < high && model_has_budget(m); low++)
        if (s->kind == PASS_LEADERSHIP ? exchange_leaderships(s, MODEL_NONE, m->open[low])
                                       : exchange_replicas(s, m->open[low]))
            return true;
    for (size_t low = 0; s->kind == PASS_LEADERSHIP && low < high && low < RELAY_TARGETS; low++)
        for (size_t relay = 0; relay < high && model_has_budget(m); relay++)
            if (relay != low && exchange_leaderships(s, m->open[relay], m->open[low])) return true;
    return false;
}

static double served(const struct model *m, int broker)
{
    return (double)m->brokers[broker].load.traffic[BALANCE_SERVED_RECENTLY];
}

static double written(const struct model *m, int broker)
{
    return (double)m->brokers[broker].load.traffic[BALANCE_WRITTEN_LASTINGLY];
}

/* Makes one exchange for the busiest broker that is above the ratio and can be relieved. */
static bool relieve_busiest(struct search *s, enum pass_kind kind, double ratio)
{
    struct model *m = s->m;
    s->kind = kind;
    s->measure = kind == PASS_FOLLOWER ? BALANCE_WRITTEN_LASTINGLY : BALANCE_SERVED_RECENTLY;
    model_sort_open(m, kind == PASS_FOLLOWER ? written : served);
    for (size_t high = m->open_n; high-- > 0 && model_has_budget(m);) {
        if (!exceeds(m, s->measure, load_of(s, m->open[high]), ratio)) return false;
        if (relieve(s, high)) return true;
    }
    return false;
}

static bool even_out(struct search *s, enum pass_kind kind)
{
    if (!relieve_busiest(s, kind, TRIGGER_RATIO)) return false;
    while (relieve_busiest(s, kind, GOAL_RATIO)) continue;
    return true;
}

/* The loop ends because leaderships and leaders improve the same measure, which followers leave alone. */
void balance_traffic(struct model *m)
{
    struct search s = { .m = m };
    ASSERT(m->plan->brokers_n <= LIMIT_BROKERS);
    do {
        even_out(&s, PASS_LEADERSHIP);
    } while (relieve_busiest(&s, PASS_LEADER, TRIGGER_RATIO) || even_out(&s, PASS_FOLLOWER));
}
