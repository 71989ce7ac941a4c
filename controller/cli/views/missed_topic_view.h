/* The topics of a ClusterStatus response that a recovery of the controllers has missed. Pure. */
#ifndef FLOTILLA_CLI_MISSED_TOPIC_VIEW_H
#define FLOTILLA_CLI_MISSED_TOPIC_VIEW_H

#include <jansson.h>

#include "common/config/text.h"
#include "proto/gen/cluster_status.h"

/* Adds a paragraph with the commands that adopt them, if there are any. */
void missed_topic_view_add(const struct cluster_status_response *s, struct config_text *text);
json_t *missed_topic_view_tree(const struct cluster_status_response *s);
/* For --check: false, with the reason in `line`, if there is one. An upgrade must not stop at what
 * an earlier release left behind, so this passes until the upgrade is finalized. */
bool missed_topic_view_is_clear(const struct cluster_status_response *s, char *line, size_t size);

#endif
