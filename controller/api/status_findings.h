/* The findings of a ClusterStatus response, which say what is wrong with applications. Brokers report
 * them in their heartbeats, and the leader keeps them only in memory. */
#ifndef FLOTILLA_CONTROLLER_API_STATUS_FINDINGS_H
#define FLOTILLA_CONTROLLER_API_STATUS_FINDINGS_H

#include "common/health/problem_table.h"
#include "controller/api/handlers.h"
#include "proto/gen/cluster_status.h"

/* Lists what `caller` may see, or everything if it is NULL. `s` must have its brokers. Returns false
 * if the arena is full. */
bool status_add_findings(struct controller *c, const struct request *caller, struct arena *a,
                         struct cluster_status_response *s);
/* Whether the coordinator of this group has reported its findings, or those of all if it is null. */
bool status_has_coordinators(struct controller *c, struct slice group);
/* False while a partition seems hot, but this leader has not observed it for long enough. */
bool status_knows_hot_partitions(struct controller *c);

#endif
