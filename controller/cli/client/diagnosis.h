/* Finds out why a broker closes the connection instead of responding, which is all that Kafka's
 * protocol does about a missing login or an unknown request. */
#ifndef FLOTILLA_CLI_DIAGNOSIS_H
#define FLOTILLA_CLI_DIAGNOSIS_H

#include "controller/cli/client/brokers.h"

/* Both follow a request that BROKERS_ANY answered with CLOSED, and ask the same broker. If they
 * return true, repeating the request is pointless and `err` says why. Otherwise `err` is unchanged. */

/* Call it only without credentials. */
bool diagnose_missing_login(struct cli *cli, struct brokers *b, struct err *err);

/* Sends one of Flotilla's own requests again, so it must be idempotent. */
bool diagnose_unsupported(struct cli *cli, struct brokers *b, const struct exchange *x,
                          const void *request, struct err *err);

#endif
