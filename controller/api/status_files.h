/* The part of ClusterStatus by which the brokers' files are compared. */
#ifndef FLOTILLA_CONTROLLER_API_STATUS_FILES_H
#define FLOTILLA_CONTROLLER_API_STATUS_FILES_H

#include "controller/context/context.h"
#include "proto/gen/cluster_status.h"

/* Returns false if the arena is full. */
bool status_add_files(struct controller *c, struct arena *arena,
                      struct cluster_status_response *out);

#endif
