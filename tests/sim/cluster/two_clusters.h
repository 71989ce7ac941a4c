/* A source and a target cluster in one simulated world, for tests of mirroring. One seed determines
 * both, and running either runs both.
 *
 * The source's hosts are "source-broker1" and so on. The target has the usual names. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_TWO_CLUSTERS_H
#define FLOTILLA_TESTS_SIM_CLUSTER_TWO_CLUSTERS_H

#include "tests/sim/cluster/blocking_client.h"
#include "tests/sim/cluster/flotilla_sysadmin.h"

#define SOURCE_PREFIX "source-"

struct served_cluster {
    struct flotilla *f;
    struct kafka *client; /* knows all brokers */
    struct sysadmin *admin;
};

/* Starts all nodes, waits until they are ready, and connects the clients. */
struct served_cluster served_cluster_start(struct flotilla *take_f);
void served_cluster_free(struct served_cluster *c);

struct two_clusters {
    struct served_cluster source, target;
};

/* NULL options mean one controller and three brokers. */
struct two_clusters two_clusters_start(uint64_t seed, const struct flotilla_opts *source,
                                       const struct flotilla_opts *target);
void two_clusters_free(struct two_clusters *t);

/* Partitions the network between all nodes of `a` and all nodes of `b`. Clients still reach both. */
void clusters_cut(struct flotilla *a, struct flotilla *b);
void clusters_heal(struct flotilla *a, struct flotilla *b);

#endif
