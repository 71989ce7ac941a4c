/* Finds the partitions that have taken far more writes than the rest of their topic for a minute.
 * Only the controller leader sees the traffic of all partitions. Pure. */
#ifndef FLOTILLA_CONTROLLER_API_HOT_PARTITIONS_H
#define FLOTILLA_CONTROLLER_API_HOT_PARTITIONS_H

#include "common/health/problems.h"
#include "controller/plan/seen.h"
#include "controller/reconcile/traffic.h"

/* Returns false if a partition seems hot, but this leader has not observed a whole minute yet. */
bool hot_partitions_add_findings(const struct wanted *w, const struct traffic_history *traffic,
                                 uint64_t now_ms, struct problems *ps);

#endif
