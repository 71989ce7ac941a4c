/* Why leaders are not where they belong, by a ClusterStatus response: a broker is slow, or returns
 * to preferred replicas are backing off. Pure. */
#ifndef FLOTILLA_CLI_LEADERSHIP_VIEW_H
#define FLOTILLA_CLI_LEADERSHIP_VIEW_H

#include "common/config/text.h"
#include "proto/gen/cluster_status.h"

/* Adds a paragraph for each slow broker, and one for the postponed returns. */
void leadership_view_add(const struct cluster_status_response *s, struct config_text *text);
/* Both fill `line` if they return true. */
bool leadership_view_slow_broker(const struct cluster_status_response *s, char *line, size_t size);
bool leadership_view_returns_within(const struct cluster_status_response *s, uint64_t ms,
                                    char *line, size_t size);

#endif
