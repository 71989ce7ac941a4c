/* The partitions of a ClusterStatus response that needlessly have two replicas on one machine, or
 * their quorum on one machine or in one rack. Pure. */
#ifndef FLOTILLA_CLI_MACHINE_VIEW_H
#define FLOTILLA_CLI_MACHINE_VIEW_H

#include "common/config/text.h"
#include "proto/gen/cluster_status.h"

/* Adds a paragraph if there is such a partition. */
void machine_view_add(const struct cluster_status_response *s, struct config_text *text);
/* For --check: false, with the reason in `line`, if there is one. An upgrade must not stop at a
 * placement that the earlier release chose, so this passes until the upgrade is finalized. */
bool machine_view_is_clear(const struct cluster_status_response *s, char *line, size_t size);

#endif
