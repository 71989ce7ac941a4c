/* Sends Redrive requests, for flotilla queue redrive and flotilla dlq. */
#ifndef FLOTILLA_CLI_REDRIVE_CLIENT_H
#define FLOTILLA_CLI_REDRIVE_CLIENT_H

#include "controller/cli/client/brokers.h"
#include "proto/gen/redrive.h"

/* Repeats the request through passing failures until the command's timeout, and reports nothing. Returns
 * the error code. The response is in the command's arena. */
int16_t redrive_client_ask(struct cli *cli, struct brokers *b, const struct redrive_request *q,
                           struct redrive_response *out);
/* The same, and reports a failure. */
int redrive_client_require(struct cli *cli, struct brokers *b, const struct redrive_request *q,
                           struct redrive_response *out);
/* Whether the broker of the last request is older than the feature level. It closes the connection
 * after a request that it does not know, as one does that has died. */
bool redrive_client_lacks_level(struct cli *cli, struct brokers *b, int level);

/* redrive_command.c: moves the request's chosen dead letters, however many they are, out of `topic`,
 * and waits for that. It reports failures. */
int redrive_move_chosen(struct cli *cli, struct brokers *b, const struct redrive_request *q,
                        const char *topic, int64_t *moved);

#endif
