/* The part of ClusterStatus that lists missing controllers and rejected brokers. */
#ifndef FLOTILLA_CONTROLLER_API_STATUS_OUTSIDERS_H
#define FLOTILLA_CONTROLLER_API_STATUS_OUTSIDERS_H

#include "controller/context/context.h"
#include "proto/gen/cluster_status.h"

/* False if the arena is full. */
bool status_add_outsiders(struct controller *c, struct arena *arena,
                          struct cluster_status_response *out);

#endif
