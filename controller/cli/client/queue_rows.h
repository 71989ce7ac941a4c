/* One row for each queue, which is an SQS queue or a share group, added up from what every broker says
 * about the partitions that it leads. A figure is null unless each of its partitions was counted. */
#ifndef FLOTILLA_CLI_QUEUE_ROWS_H
#define FLOTILLA_CLI_QUEUE_ROWS_H

#include "controller/cli/client/brokers.h"

/* Sets *out to an array of objects by name. An SQS queue and a share group may have the same one.
 * `name` is NULL for all queues. Returns CLI_DONE or has reported what failed, and warns of the brokers
 * that gave no counts. */
int queue_rows_get(struct cli *cli, struct brokers *b, const char *name, json_t **out);

/* Warns of the queues whose dead letters go to this one, and of the share groups that read its topic.
 * `rows` are those of all queues. Returns an array of their names. */
json_t *queue_rows_dependents(struct cli *cli, const json_t *rows, const char *name);

static inline bool queue_is_sqs(const json_t *row)
{
    return strcmp(tree_text(row, "type"), "sqs") == 0;
}

static inline bool queue_is_fifo(const json_t *row)
{
    return json_is_true(json_object_get(row, "is_fifo"));
}

#endif
