/* Nodes that are short of CPU time, in runs that have a workload. They lag, and so extend their own
 * and their peers' timeouts, while all other faults go on. A starved broker also runs only one election
 * at a time, so that the few partitions of a run meet its election queue. */
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/node/node.h"
#include "common/raft/host_private.h"
#include "tests/sim/random/storm.h"
#include "tests/sim/random/storm_tally.h"

enum { LOOK_MS = 20 };

struct starvation {
    struct storm *s;
    uint64_t ends_ms[FLOTILLA_NODES + 1]; /* 0: that node is not starved */
    bool is_looking;
};

static void feed(struct starvation *x, int node)
{
    x->ends_ms[node] = 0;
    sim_process_limit_cpu(flotilla_process(x->s->f, node), 0);
}

static void look_at_host(struct storm *s, struct host *h)
{
    if (h->campaigns.running_n <= 1) h->campaigns.running_max = 1;
    tally_corner(s->tally, "a starved node lags", h->lag.sustained_ms > 0);
    tally_corner(s->tally, "an election is queued", h->campaigns.waiting_n > 0);
}

static void look(void *arg)
{
    struct starvation *x = arg;
    x->is_looking = false;
    for (int node = 1; node <= FLOTILLA_NODES; node++) {
        if (x->ends_ms[node] == 0) continue;
        const struct node *n = flotilla_node(x->s->f, node);
        if (n != NULL) look_at_host(x->s, n->host);
        if (x->ends_ms[node] <= sim_now_ms(x->s->sim))
            feed(x, node);
        else
            x->is_looking = true;
    }
    if (x->is_looking) sim_at(x->s->sim, LOOK_MS, look, x);
}

static bool starve_node(struct storm *s, int node, int32_t core_ppm, int32_t ms)
{
    struct starvation *x = s->starvation;
    if (node == 0) return false;
    sim_process_limit_cpu(flotilla_process(s->f, node), (uint32_t)core_ppm);
    x->ends_ms[node] = sim_now_ms(s->sim) + (uint64_t)ms;
    if (!x->is_looking) sim_at(s->sim, LOOK_MS, look, x);
    x->is_looking = true;
    return true;
}

static bool starve(struct storm *s, const int32_t *a)
{
    return starve_node(s, storm_node(s, a[0]), a[1], a[2]);
}

static bool starve_brokers(struct storm *s, const int32_t *a)
{
    for (int n = 1; n <= flotilla_brokers(s->f); n++) starve_node(s, BROKER(n), a[0], a[1]);
    return true;
}

#define NODE { ARGUMENT_NODE, 0, 0 }
#define CORE_PPM { ARGUMENT_NUMBER, 500, 4000 }
#define MS(least, most) { ARGUMENT_MS, (least), (most) }

static const struct verb verbs[] = {
    { "starve", 3, { NODE, CORE_PPM, MS(1000, 10000) }, starve, false },
    { "starve-brokers", 2, { CORE_PPM, MS(1000, 10000) }, starve_brokers, false },
};

static void begin(struct storm *s)
{
    s->starvation = calloc(1, sizeof *s->starvation);
    ASSERT(s->starvation != NULL);
    s->starvation->s = s;
}

static void calm(struct storm *s)
{
    struct starvation *x = s->starvation;
    for (int node = 1; node <= FLOTILLA_NODES; node++)
        if (x->ends_ms[node] != 0) feed(x, node);
    while (x->is_looking) flotilla_run(s->f, LOOK_MS);
}

static void finish(struct storm *s)
{
    free(s->starvation);
}

const struct storm_part starvation_part = {
    .verbs = { .part = "starvation",
               .at = verbs,
               .n = sizeof verbs / sizeof *verbs,
               .scope = VERBS_OF_ANY_WORKLOAD },
    .begin = begin,
    .calm = calm,
    .end = finish,
};
