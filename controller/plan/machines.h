/* Questions about the machines on which a partition's replicas are. Pure. */
#ifndef FLOTILLA_CONTROLLER_PLAN_MACHINES_H
#define FLOTILLA_CONTROLLER_PLAN_MACHINES_H

#include "controller/plan/reconcile.h"

/* The machines that can keep replicas: those with a broker that is not being decommissioned. Counting
 * stops at LIMIT_REPLICATION. */
size_t machines_count(const struct wanted *w);
/* Whether two of the assigned replicas are on one machine, although one of `machines` has none. */
bool machines_are_shared(const struct wanted *w, size_t machines, const struct wanted_partition *p);
/* Whether a partition keeps its quorum after the loss of any one machine, and of any one rack. */
struct survival {
    bool machine, rack;
    size_t machines_used;
};
/* Fills best[n] with what a new partition of n replicas would survive if all brokers were online. */
void machines_best_survival(const struct wanted *w, struct survival best[LIMIT_REPLICATION + 1]);
/* "machine" or "rack" if the loss of one costs the partition its quorum, although another placement
 * would survive that. Otherwise NULL. */
const char *machines_quorum_domain(const struct wanted *w,
                                   const struct survival best[LIMIT_REPLICATION + 1],
                                   const struct wanted_partition *p);
/* Whether the two brokers are on one of several machines, and no partition has a replica on both. */
bool machines_may_stop_together(const struct wanted *w, int32_t broker, int32_t other);

#endif
