/* One row for each queue, which is an SQS queue or a share group, added up from what every broker says
 * about the partitions that it leads. A figure is null unless each of its partitions was counted. */
#ifndef FLOTILLA_CLI_QUEUE_ROWS_H
#define FLOTILLA_CLI_QUEUE_ROWS_H

#include "controller/cli/client/brokers.h"

/* Sets *out to an array of objects by name. An SQS queue and a share group may have the same one.
 * `name` is NULL for all queues. Returns CLI_DONE or has reported what failed, and warns of the brokers
 * that gave no counts. */
int queue_rows_get(struct cli *cli, struct brokers *b, const char *name, json_t **out);

#endif
