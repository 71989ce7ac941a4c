/* Sends Redrive requests, for flotilla queue redrive and flotilla dlq. */
#ifndef FLOTILLA_CLI_REDRIVE_CLIENT_H
#define FLOTILLA_CLI_REDRIVE_CLIENT_H

#include "controller/cli/client/brokers.h"
#include "proto/gen/redrive.h"

/* Repeats the request through passing failures until the command's timeout, and reports nothing. Returns
 * the error code. It is UNSUPPORTED_VERSION also if the brokers do not know the API. The response is
 * in the command's arena. */
int16_t redrive_client_ask(struct cli *cli, struct brokers *b, const struct redrive_request *q,
                           struct redrive_response *out);
/* The same, and reports a failure. */
int redrive_client_require(struct cli *cli, struct brokers *b, const struct redrive_request *q,
                           struct redrive_response *out);

#endif
