/* order -- AdminCommand (1015): what a person tells the controllers, sent, answered and, with --wait,
 * seen through. For the commands on brokers, controllers and partitions. */
#ifndef FLOTILLA_CLI_ORDER_H
#define FLOTILLA_CLI_ORDER_H

#include "controller/cli/client/await.h"
#include "controller/cli/client/confirm.h"
#include "proto/gen/admin_command.h"

/* "3" -> 3; otherwise it is said what is meant. */
bool order_parse_id(struct cli *cli, const char *what, const char *text, int32_t *out);
/* "1,2,3", given to --option: as many as a partition may have replicas, in cli->arena. */
bool order_parse_brokers(struct cli *cli, const char *option, const char *text,
                         struct int32_array *out);
/* "orders-3": the topic's name may hold dashes itself, the last one counts. */
bool order_parse_partition(struct cli *cli, const char *text, struct slice *topic,
                           int32_t *partition);
/* The name of such a pin is the node's id, which order_parse_id has accepted. */
extern const struct pin_kind broker_pin_kind, controller_pin_kind;
/* Sends it. `what` is how errors call it ("broker 3"). With await != NULL and --wait it waits. Then
 * says what the controllers said. */
int order_send(struct cli *cli, const struct admin_command_request *q, const char *what,
               const struct await *await);
/* The dry run of order_send: the controllers check the request, and change nothing. `action` is a verb
 * phrase whose object is `what`. */
int order_preview(struct cli *cli, const struct admin_command_request *q, const char *action,
                  const char *what);

#endif
