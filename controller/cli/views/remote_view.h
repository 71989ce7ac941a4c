/* Tiered storage for people and for JSON: the responses of DescribeRemote and CheckRemote, and the
 * findings of ClusterStatus. Pure. */
#ifndef FLOTILLA_CLI_REMOTE_VIEW_H
#define FLOTILLA_CLI_REMOTE_VIEW_H

#include "common/base/text.h"
#include "controller/cli/format/show.h"
#include "proto/gen/cluster_status.h"
#include "proto/gen/describe_remote.h"

/* `location` is that of the controller leader's bucket, with which the nodes' are compared. */
json_t *remote_view_nodes(const struct remote_node_array *nodes, struct slice location);
void remote_view_add_nodes(struct text *text, const struct remote_node_array *nodes,
                           struct slice location);
/* The number of nodes whose state is not "ok". */
size_t remote_view_failing_nodes(const struct remote_node_array *nodes, struct slice location);

json_t *remote_view_topic(const struct describe_remote_topic *topic);
/* Adds a table with a row for each of the topic's partitions. */
void remote_view_add_partitions(struct text *text, const struct describe_remote_topic *topic);

json_t *remote_view_status(const struct describe_remote_response *r);
void remote_view_add_status(struct text *text, const struct describe_remote_response *r);

/* Sets "bucket" and "remote_findings" in the tree of the cluster's status. */
void remote_findings_put(const struct cluster_status_response *s, json_t *tree);

#endif
