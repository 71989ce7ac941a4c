/* What the controller leader concludes from the brokers' reports of their buckets. Brokers that are
 * offline are not considered: one that returns with another bucket finds no owner in it, and
 * therefore writes nothing. */
#ifndef FLOTILLA_CONTROLLER_API_REMOTE_AGREEMENT_H
#define FLOTILLA_CONTROLLER_API_REMOTE_AGREEMENT_H

#include "controller/context/context.h"
#include "proto/gen/cluster_status.h"

/* Whether this controller has a bucket and all live brokers have the same. Otherwise `err` is a
 * sentence that names a node. */
bool remote_buckets_agree(struct controller *c, struct err *err);

/* Sets `bucket` and `remote_findings`, for the brokers that `status` lists. False if the arena is full. */
bool status_add_remote(struct controller *c, struct arena *a,
                       struct cluster_status_response *status);

#endif
