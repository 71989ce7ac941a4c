/* The part of `flotilla cluster status` about records that wait to be forwarded. It is pure. */
#ifndef FLOTILLA_CLI_FORWARD_STATUS_H
#define FLOTILLA_CLI_FORWARD_STATUS_H

#include "common/config/text.h"
#include "proto/gen/cluster_status.h"

/* Names the partitions whose delayed messages, check requests or dead letters wait, and says why. */
void forward_status_add(const struct cluster_status_response *s, struct config_text *text);
/* False if records wait; `line` then names the first such partition. */
bool forward_status_is_clear(const struct cluster_status_response *s, char *line, size_t size);

#endif
