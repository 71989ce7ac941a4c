/* ClusterStatus for callers inside the controller. */
#ifndef FLOTILLA_CONTROLLER_API_STATUS_H
#define FLOTILLA_CONTROLLER_API_STATUS_H

#include "controller/context/context.h"
#include "proto/gen/cluster_status.h"

/* One page of the leader's status with its problems, valid until the caller returns to the event loop.
 * Returns false if this controller cannot respond as the leader, or if the arena is full. */
bool status_page(struct controller *c, int32_t first_partition, int32_t partitions_max,
                 struct arena *arena, struct cluster_status_response *out);

#endif
