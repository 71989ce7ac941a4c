/* The missed topics, missing controllers and rejected brokers of a ClusterStatus response. Pure. */
#ifndef FLOTILLA_CLI_OUTSIDER_VIEW_H
#define FLOTILLA_CLI_OUTSIDER_VIEW_H

#include "common/base/text.h"
#include "controller/cli/format/show.h"
#include "proto/gen/cluster_status.h"

/* Adds missed_topics, missing_controllers and rejected_brokers to the status as JSON. */
void outsider_view_put(const struct cluster_status_response *s, json_t *status);
/* Adds the table of rejected brokers. */
void outsider_view_add(const struct cluster_status_response *s, struct text *text);

#endif
