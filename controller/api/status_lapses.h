/* The facts of a ClusterStatus response that a failing node cannot report about its present state:
 * repeated restarts, whether it has stopped cleanly, and a certificate whose expiry has disconnected it. */
#ifndef FLOTILLA_CONTROLLER_API_STATUS_LAPSES_H
#define FLOTILLA_CONTROLLER_API_STATUS_LAPSES_H

#include "controller/context/context.h"
#include "proto/gen/cluster_status.h"

/* `s` must have its controllers, brokers and operations. Returns false if the arena is full. */
bool status_add_lapses(struct controller *c, struct arena *arena,
                       struct cluster_status_response *s);

#endif
