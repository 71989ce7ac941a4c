/* Whether a partition depends on a broker whose data directory is outdated. Pure. */
#ifndef FLOTILLA_CONTROLLER_PLAN_DEPENDENCE_H
#define FLOTILLA_CONTROLLER_PLAN_DEPENDENCE_H

#include "controller/plan/reconcile.h"

enum dependence {
    /* It has no replica there, or a majority of other voters has every committed record. */
    DEPENDENCE_NONE,
    /* Another voter is offline or behind. If the copy voted now, it could outvote a longer log. */
    DEPENDENCE_UNKNOWN,
    /* The other usable voters all run, and are too few for a majority, or their leader has
     * forgotten this voter. */
    DEPENDENCE_NEEDED,
    DEPENDENCES
};

struct dependence_query {
    const struct wanted *wanted;
    const struct seen *seen;
    int32_t broker;
    bool (*is_outdated)(void *arg, int32_t broker);
    void *arg;
};

enum dependence dependence_of(const struct dependence_query *q, const struct wanted_partition *p);

#endif
