/* What the commands of the form `mirror VERB MIRROR [TOPIC...]` share. A function that returns an int
 * returns an enum cli_exit, and has printed the reason unless that is CLI_DONE. */
#ifndef FLOTILLA_CLI_MIRROR_CHANGE_H
#define FLOTILLA_CLI_MIRROR_CHANGE_H

#include "controller/cli/client/confirm.h"
#include "controller/cli/commands/mirror/mirror_client.h"

const char *mirror_name_given(const struct cli *cli);
extern const struct pin_kind mirror_pin_kind;
/* Of the mirror that the arguments name, in cli->arena. */
const struct pin *mirror_pin_given(struct cli *cli);
/* A request for the mirror and the topics that the arguments name. --dry-run makes it validate only. */
struct alter_mirror_request mirror_request_given(struct cli *cli, enum alter_mirror_action action);

/* `effect` completes the sentence "3 topics ...". */
int mirror_change_show(struct cli *cli, const struct string_array *changed, const char *effect);
int mirror_change_run(struct cli *cli, const struct alter_mirror_request *q, const char *effect);
/* Ends a dry run with "would <verb> topics a, b", and the keys of `take_tree`, which may be NULL. */
int mirror_change_preview(struct cli *cli, const struct alter_mirror_request *q, const char *verb,
                          json_t *take_tree);

#endif
