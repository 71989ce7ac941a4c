/* What the controller leader knows about the nodes with an outdated data directory, for the status
 * and for the commands that replace or accept them. */
#ifndef FLOTILLA_CONTROLLER_API_STATUS_OUTDATED_H
#define FLOTILLA_CONTROLLER_API_STATUS_OUTDATED_H

#include "controller/context/context.h"
#include "controller/plan/dependence.h"

struct cluster_status_response;

struct dependents {
    uint32_t n;
    char names[400]; /* "orders-0, orders-3 and 12 more" */
};

/* Whether another process is that node, so that an outdated one is only a clone. */
bool outdated_has_original(struct controller *c, struct process_id node);
/* The partitions that depend on an outdated or wiped broker, by enum dependence. Returns the newest
 * other copy of those partitions that awaits a decision, if it is newer than this one, or NULL. */
const struct outdated_node *outdated_dependents(struct controller *c, int32_t broker,
                                                struct dependents out[DEPENDENCES]);
/* False if the arena is full. */
bool status_add_outdated(struct controller *c, struct arena *arena,
                         struct cluster_status_response *out);

struct hello_assigned_replica_array;
/* What an accepted broker needs to find its superseded replicas. False if the metadata cannot be
 * read or the arena is full. */
bool outdated_list_assigned(struct controller *c, int32_t broker, struct arena *arena,
                            struct hello_assigned_replica_array *out);

#endif
