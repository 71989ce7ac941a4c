/* The part of `flotilla cluster status` about transactions. It is pure. */
#ifndef FLOTILLA_CLI_TRANSACTION_STATUS_H
#define FLOTILLA_CLI_TRANSACTION_STATUS_H

#include "common/config/text.h"
#include "proto/gen/cluster_status.h"

/* Names the partitions with a transaction that has outlived transaction.max.timeout.ms. */
void transaction_status_add(const struct cluster_status_response *s, struct config_text *text);
/* False if there is such a partition; `line` then names the first. */
bool transaction_status_is_clear(const struct cluster_status_response *s, char *line, size_t size);

#endif
