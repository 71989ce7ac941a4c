/* Shows the problems of a status with their causes first. The partitions that a broker's problem
 * explains are summarized beneath it, and so are the listeners that an expired certificate makes
 * unreachable, whose `brief` has its message as the cause. Pure. */
#ifndef FLOTILLA_CLI_CAUSE_VIEW_H
#define FLOTILLA_CLI_CAUSE_VIEW_H

#include "common/base/text.h"
#include "proto/gen/cluster_status.h"

void cause_view_add(const struct cluster_status_response *s, struct text *text);
/* Whether a summary covers the partition. */
bool cause_view_explains(const struct cluster_status_response *s,
                         const struct cluster_status_partition *p);

#endif
