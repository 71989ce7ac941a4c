/* What the queue commands share: finding the named queue, and running SQS's own operations on it, which
 * a broker does for the command. */
#ifndef FLOTILLA_CLI_QUEUE_CLIENT_H
#define FLOTILLA_CLI_QUEUE_CLIENT_H

#include "controller/cli/client/offsets.h"
#include "controller/cli/client/queue_rows.h"
#include "proto/gen/queue.h"
#include "proto/gen/queue_admin.h"

/* The row (queue_rows.h) of the queue that the command's argument names. The caller frees *out.
 * Returns CLI_DONE or has reported what failed. */
int queue_client_find(struct cli *cli, struct brokers **b, json_t **out);

/* The share group of that row. Fails if the user may not learn it. */
int queue_client_group(struct cli *cli, struct brokers *b, const json_t *row, const char **out);

struct sqs_outcome {
    enum cli_exit exit;
    const char *message; /* of the error; with CLI_DONE, the JSON of the response */
    struct slice cause;  /* null, or one of proto/queue_cause.h */
};

/* It reports nothing. */
struct sqs_outcome queue_client_run(struct cli *cli, struct brokers *b,
                                    enum queue_admin_operation operation, const json_t *parameters);

/* Sends a Queue request to the leader of its partition, and reports a failure. */
int queue_client_ask_leader(struct offsets *topic, struct queue_request *q,
                            struct queue_response *out);

#endif
