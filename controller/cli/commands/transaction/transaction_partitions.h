/* The transaction commands that ask the leaders of a topic's partitions instead of the coordinators.
 * Both return an enum cli_exit, and have reported the result. */
#ifndef FLOTILLA_CLI_TRANSACTION_PARTITIONS_H
#define FLOTILLA_CLI_TRANSACTION_PARTITIONS_H

#include "controller/cli/client/brokers.h"

/* Shows the open transactions of every partition. */
int transaction_partitions_list(struct cli *cli, struct brokers *b, const char *topic);
/* Writes an abort marker for the producer's open transaction in one partition. */
int transaction_partitions_abort(struct cli *cli, struct brokers *b, const char *topic,
                                 int32_t partition, int64_t producer_id);

#endif
