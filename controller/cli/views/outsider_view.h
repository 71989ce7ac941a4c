/* The missing controllers and the rejected brokers of a ClusterStatus response. Pure. */
#ifndef FLOTILLA_CLI_OUTSIDER_VIEW_H
#define FLOTILLA_CLI_OUTSIDER_VIEW_H

#include "common/config/text.h"
#include "controller/cli/format/show.h"
#include "proto/gen/cluster_status.h"

/* Adds missing_controllers and rejected_brokers to the status as JSON. */
void outsider_view_put(const struct cluster_status_response *s, json_t *status);
/* Adds them for people, with what to do. */
void outsider_view_add(const struct cluster_status_response *s, struct config_text *text);

/* Each writes one line and returns true if there is such a node. */
bool outsider_view_missing_controller(const struct cluster_status_response *s, char *line,
                                      size_t size);
bool outsider_view_rejected_broker(const struct cluster_status_response *s, char *line,
                                   size_t size);

#endif
