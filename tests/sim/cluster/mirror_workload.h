/* A migration between two simulated clusters, with the checkers of the invariants M1 to M5
 * (docs/development/simulation.md). A broken invariant ends the test.
 *
 * Plain and transactional producers write to the source, and two groups consume there until they
 * move. At the target, readers follow every replica, and producers keep trying to write. Only the
 * topic MIRROR_FRAGILE_TOPIC may lose records at the source. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_MIRROR_WORKLOAD_H
#define FLOTILLA_TESTS_SIM_CLUSTER_MIRROR_WORKLOAD_H

#include "tests/sim/cluster/two_clusters.h"

#define MIRROR_DURABLE_TOPIC "durable"
#define MIRROR_FRAGILE_TOPIC "fragile"
enum { MIRROR_GROUPS = 2 };

struct mirror_workload;

struct mirror_tally {
    uint64_t records, refusals, promotions, failovers, divergences, lost_offsets;
};

/* Creates the topics and the mirror, and starts the clients. Both clusters must outlive it. */
struct mirror_workload *mirror_workload_new(struct served_cluster *source,
                                            struct served_cluster *target);
void mirror_workload_free(struct mirror_workload *w);

/* The group commits once more at the source, and then joins at the target. */
void mirror_workload_move_group(struct mirror_workload *w, int group);
/* From now on the fragile topic may be reported as diverged. */
void mirror_workload_allow_divergence(struct mirror_workload *w);

/* Runs the world until the source's producers have stopped, with no transaction open. */
void mirror_workload_stop_producers(struct mirror_workload *w);

/* The following run the world. These two return whether the controllers have accepted the request. */

/* Stops the source's producers, and promotes the durable topic. */
bool mirror_workload_promote(struct mirror_workload *w);
/* The source's producers continue. */
bool mirror_workload_fail_over(struct mirror_workload *w);
/* Requires that the faults have ended. Completes the migration, compares the logs, and deletes the
 * mirror. The clients and checkers have stopped when it returns. */
struct mirror_tally mirror_workload_judge(struct mirror_workload *w);

#endif
