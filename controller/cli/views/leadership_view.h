/* The postponed returns of leadership to preferred replicas in a ClusterStatus response. Pure. */
#ifndef FLOTILLA_CLI_LEADERSHIP_VIEW_H
#define FLOTILLA_CLI_LEADERSHIP_VIEW_H

#include "common/base/text.h"
#include "proto/gen/cluster_status.h"

/* Adds a paragraph if there are any. */
void leadership_view_add(const struct cluster_status_response *s, struct text *text);
/* Fills `line` if it returns true. */
bool leadership_view_returns_within(const struct cluster_status_response *s, uint64_t ms,
                                    char *line, size_t size);

#endif
