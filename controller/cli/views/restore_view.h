/* A restore from the bucket: its preview, and its part of a ClusterStatus response. Pure. */
#ifndef FLOTILLA_CONTROLLER_CLI_FORMAT_RESTORE_VIEW_H
#define FLOTILLA_CONTROLLER_CLI_FORMAT_RESTORE_VIEW_H

#include "controller/cli/format/show.h"
#include "proto/gen/cluster_status.h"
#include "proto/gen/restore_cluster.h"

/* The response has a preview. */
json_t *restore_preview_tree(const struct restore_cluster_response *r);
/* The preview has one topic. */
json_t *restore_topic_tree(const struct restore_cluster_preview *p);
/* Texts from malloc. */
char *restore_preview_text(const struct restore_cluster_preview *p);
char *restore_topic_text(const struct restore_cluster_preview *p);
char *restore_history_text(const struct restore_cluster_response *r);
/* Whether intact records lie behind a missing object, and would not return. */
bool restore_stops_at_gap(const struct restore_cluster_topic *t);

#endif
