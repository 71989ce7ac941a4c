/* The findings about mirrors in a ClusterStatus response. Pure. */
#ifndef FLOTILLA_CLI_MIRROR_FINDINGS_H
#define FLOTILLA_CLI_MIRROR_FINDINGS_H

#include "controller/cli/format/show.h"
#include "proto/gen/cluster_status.h"

json_t *mirror_findings_rows(const struct cluster_status_response *s);

#endif
