#include "tests/sim/cluster/two_clusters.h"

#include <stdio.h>

#include "common/base/assert.h"

enum { READY_MS = 20000 };

struct served_cluster served_cluster_start(struct flotilla *take_f)
{
    struct served_cluster c = { .f = take_f };
    int brokers[FLOTILLA_BROKERS + 1] = { 0 };
    char host[64];
    ASSERT(flotilla_brokers(c.f) <= FLOTILLA_BROKERS);
    for (int n = 1; n <= flotilla_brokers(c.f); n++) brokers[n - 1] = n;
    flotilla_start_all(c.f);
    flotilla_settle(c.f, READY_MS);
    snprintf(host, sizeof host, "client-of-%s", flotilla_host(c.f, BROKER(1)));
    c.client = kafka_new(c.f, host, brokers);
    snprintf(host, sizeof host, "admin-of-%s", flotilla_host(c.f, BROKER(1)));
    c.admin = sysadmin_new(c.f, host);
    return c;
}

void served_cluster_free(struct served_cluster *c)
{
    sysadmin_free(c->admin);
    kafka_free(c->client);
    flotilla_free(c->f);
}

struct two_clusters two_clusters_start(uint64_t seed, const struct flotilla_opts *source,
                                       const struct flotilla_opts *target)
{
    static const struct flotilla_opts usual = { .controllers = 1, .brokers = 3 };
    struct two_clusters t;
    struct flotilla *f = flotilla_new(seed, target != NULL ? target : &usual);
    t.source = served_cluster_start(
        flotilla_new_beside(f, SOURCE_PREFIX, source != NULL ? source : &usual));
    t.target = served_cluster_start(f);
    return t;
}

void two_clusters_free(struct two_clusters *t)
{
    served_cluster_free(&t->source);
    served_cluster_free(&t->target);
}

static void each_link(struct flotilla *a, struct flotilla *b,
                      void (*change)(struct sim_process *, struct sim_process *, enum sim_ways))
{
    for (int i = 1; i <= BROKER(flotilla_brokers(a)); i++)
        for (int j = 1; j <= BROKER(flotilla_brokers(b)); j++)
            if (flotilla_process(a, i) != NULL && flotilla_process(b, j) != NULL)
                change(flotilla_process(a, i), flotilla_process(b, j), SIM_BOTH_WAYS);
}

void clusters_cut(struct flotilla *a, struct flotilla *b)
{
    each_link(a, b, sim_cut);
}

void clusters_heal(struct flotilla *a, struct flotilla *b)
{
    each_link(a, b, sim_heal);
}
