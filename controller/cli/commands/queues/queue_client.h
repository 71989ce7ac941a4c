/* What the queue commands share: finding the named queue, and running SQS's own operations on it, which
 * a broker does for the command. */
#ifndef FLOTILLA_CLI_QUEUE_CLIENT_H
#define FLOTILLA_CLI_QUEUE_CLIENT_H

#include "controller/cli/client/brokers.h"
#include "proto/gen/queue_admin.h"

/* NULL unless the row has a string there. */
static inline const char *queue_text(const json_t *row, const char *key)
{
    return json_string_value(json_object_get(row, key));
}

static inline bool queue_is_sqs(const json_t *row)
{
    return strcmp(queue_text(row, "type"), "sqs") == 0;
}

static inline bool queue_is_fifo(const json_t *row)
{
    return json_is_true(json_object_get(row, "is_fifo"));
}

/* The row (queue_rows.h) of the queue that the command's argument names. The caller frees *out.
 * Returns CLI_DONE or has reported what failed. */
int queue_client_find(struct cli *cli, struct brokers **b, json_t **out);

/* The share group of that row. Fails if the user may not learn it. */
int queue_client_group(struct cli *cli, struct brokers *b, const json_t *row, const char **out);

/* Warns of the queues whose dead letters go to this one, and of the share groups that read its topic.
 * Sets *out to their names. */
int queue_client_dependents(struct cli *cli, struct brokers *b, const char *name, json_t **out);

struct sqs_outcome {
    enum cli_exit exit;
    const char *message; /* of the error; with CLI_DONE, the JSON of the response */
};

/* It reports nothing. */
struct sqs_outcome queue_client_run(struct cli *cli, struct brokers *b,
                                    enum queue_admin_operation operation, const json_t *parameters);

#endif
