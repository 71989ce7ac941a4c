/* Applications that keep running across a failover, with the checkers of the invariants M6 to M9
 * (docs/development/simulation.md). A broken invariant ends the test.
 *
 * An idempotent producer writes to the input topic. A job writes each input value to the output topic,
 * and then commits its offset. Another consumer stores its own. Every function runs the world. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_FAILOVER_APPS_H
#define FLOTILLA_TESTS_SIM_CLUSTER_FAILOVER_APPS_H

#include "tests/sim/cluster/two_clusters.h"

#define FAILOVER_INPUT "input"
#define FAILOVER_OUTPUT "output"
#define FAILOVER_GROUP "job"

struct failover_apps;

/* The source must have both topics, with one partition each. */
struct failover_apps *failover_apps_new(struct two_clusters *clusters);
void failover_apps_free(struct failover_apps *a);

/* Writes one record, and processes all input, in the cluster that the applications use now. */
void failover_apps_step(struct failover_apps *a);
/* Reads the mirror's status, and checks M7 and M8 for a failover at this moment. Returns whether the
 * status was clean and made a claim. */
bool failover_apps_inspect(struct failover_apps *a);
/* After the failover. The producers keep their ids and sequences, and another one starts. */
void failover_apps_follow(struct failover_apps *a);
/* Checks M6, M7 and M9 against the standby's logs. */
void failover_apps_judge(struct failover_apps *a);

#endif
