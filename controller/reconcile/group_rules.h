/* Decides whether ACLs for a Group: principal can match in this cluster. Mirrors ask it directly.
 * `acl add`, the checks of a migration and the table of problems get its verdict in ClusterStatus.
 *
 * It runs on the controller leader, which has the latest Hello of every node that it has reached. */
#ifndef FLOTILLA_CONTROLLER_RECONCILE_GROUP_RULES_H
#define FLOTILLA_CONTROLLER_RECONCILE_GROUP_RULES_H

#include "common/node/node.h"
#include "proto/gen/cluster_status.h"

/* A Deny is armed if some node accepts tokens, and every such node reads their groups. The result
 * has no counts of ACLs, and its `reason` is in *why. */
struct cluster_status_group_rules group_rules_judge(struct node *node, struct err *why);
/* Whether a Deny is armed, and the nodes take groups from this claim. */
bool group_rules_read_claim(struct node *node, const char *claim, struct err *why);

#endif
