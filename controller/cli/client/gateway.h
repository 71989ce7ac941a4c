/* Lets every command start from a broker's address.
 *
 * Kafka's admin APIs and ClusterStatus go to a broker, so they need no route to the controllers. For
 * the other control APIs the broker names the controllers and the command connects to them, which
 * keeps those APIs behind the controllers' `allow` list and authentication. */
#ifndef FLOTILLA_CLI_GATEWAY_H
#define FLOTILLA_CLI_GATEWAY_H

#include "controller/cli/client/cli.h"

bool gateway_serves(const struct exchange *x);
/* As controllers_ask. */
enum status gateway_ask(struct cli *cli, const struct exchange *x, const void *request,
                        uint64_t timeout_ms, struct arena *a, void *response, struct err *err);
/* Gives `controllers` its addresses, unless it has some. Only then is `cli` used. */
enum status gateway_locate(struct cli *cli, struct controllers *controllers, uint64_t timeout_ms,
                           struct err *err);

#endif
