/* Rates a broker as the place of a replica, by the partition's other replicas that would fail with
 * it. Placement and the balancer share this order, so that neither undoes the other. Pure. */
#ifndef FLOTILLA_CONTROLLER_PLAN_CROWD_H
#define FLOTILLA_CONTROLLER_PLAN_CROWD_H

#include "controller/plan/placement.h"

/* The smallest loss that would cost a partition its quorum, from best to worst. */
enum exposure { EXPOSURE_NONE, EXPOSURE_RACK, EXPOSURE_MACHINE };

enum { CROWD_PER_EXPOSURE = (LIMIT_REPLICATION + 1) * PLACEMENT_CROWD_MACHINE };

/* `sum` adds up the PLACEMENT_CROWD_ weights towards the other replicas. An exposure outweighs it:
 * two of five replicas on one machine are better than three in one rack. Fewer than three replicas
 * survive no loss, wherever they are. */
static inline int crowd_with_exposure(int sum, int replication)
{
    int on_machine = 1 + (sum / PLACEMENT_CROWD_MACHINE);
    int in_rack = 1 + (sum % PLACEMENT_CROWD_MACHINE / PLACEMENT_CROWD_RACK);
    if (replication < 3) return sum;
    if (2 * on_machine >= replication) return sum + (EXPOSURE_MACHINE * CROWD_PER_EXPOSURE);
    if (2 * in_rack >= replication) return sum + (EXPOSURE_RACK * CROWD_PER_EXPOSURE);
    return sum;
}

static inline enum exposure crowd_exposure(int crowd)
{
    return (enum exposure)(crowd / CROWD_PER_EXPOSURE);
}

#endif
