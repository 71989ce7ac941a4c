/* The parts of ClusterStatus that describe operations and reassignments. */
#ifndef FLOTILLA_CONTROLLER_API_STATUS_OPERATIONS_H
#define FLOTILLA_CONTROLLER_API_STATUS_OPERATIONS_H

#include "controller/context/context.h"
#include "proto/gen/cluster_status.h"

/* Completes a response that already has its brokers and partitions. False if the arena is full. */
bool status_add_operations(struct controller *c, struct arena *a,
                           struct cluster_status_response *response);

#endif
