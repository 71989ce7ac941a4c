/* Decides which findings and events a user may see. Every entrance uses these functions.
 *
 * Only structured names count. A text or a count that may concern other topics or groups is shown only
 * to users who may describe them all. Used only on the event loop. */
#ifndef FLOTILLA_RPC_VISIBILITY_H
#define FLOTILLA_RPC_VISIBILITY_H

#include "common/health/problems.h"
#include "common/rpc/authorize.h"
#include "proto/gen/cluster_status.h"

struct visibility {
    const struct request *request; /* NULL: the node itself, which sees everything */
    bool describes_all;            /* topics and groups */
    bool describes_cluster;        /* and so every client */
};

struct visibility visibility_of(const struct request *r);
/* The operation must be allowed on each name that is not null, or on the cluster if both are null. */
bool visibility_allows(struct visibility v, enum acl_operation operation, struct slice topic,
                       struct slice group);
/* Adds the visible findings. Returns false if further ones may exist that `ps` does not count. */
bool visibility_merge_findings(struct visibility v, const struct problem_array *findings,
                               struct problems *ps);
/* Reduces a status to its error, and to the findings that the sender of `r` may see. */
void visibility_keep_findings(struct request *r, struct cluster_status_response *status);

#endif
