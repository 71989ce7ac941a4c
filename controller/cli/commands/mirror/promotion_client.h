/* A promotion that either completes or leaves the mirror as it was. An int is an enum
 * cli_exit, whose reason has been printed unless that is CLI_DONE. The command has the option --force. */
#ifndef FLOTILLA_CLI_MIRROR_PROMOTION_CLIENT_H
#define FLOTILLA_CLI_MIRROR_PROMOTION_CLIENT_H

#include "controller/cli/commands/mirror/mirror_client.h"

/* Fails if the promotion would leave an item of the inventory behind. *before gets the earliest phase
 * of the request's topics. */
int promotion_check(struct cli *cli, const struct alter_mirror_request *q,
                    enum mirror_phase *before);
/* Sends the request and waits for the promotion. After a failure, it returns the topics to `before`. */
int promotion_complete(struct cli *cli, const struct alter_mirror_request *q,
                       enum mirror_phase before, struct string_array *changed);

/* What to say if the command ends while the promotion goes on. In cli->arena. */
const char *promotion_notice(struct cli *cli, const char *mirror);
/* Whether a switch of these topics concerns the item. No patterns mean the whole mirror. */
bool promotion_concerns(const struct string_array *topics, const struct mirror_item *item);

#endif
