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
/* Whether a finding that the status lacks has ended, because the node that judges it has looked. */
bool status_knows_finding(struct controller *c, const struct cluster_status_response *s,
                          enum problem_code code, struct slice topic, struct slice group);

#endif
