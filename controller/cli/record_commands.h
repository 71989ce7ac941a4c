/* record_commands -- produce and consume: for a first look, and for scripts that need no client. */
#ifndef FLOTILLA_CLI_RECORD_COMMANDS_H
#define FLOTILLA_CLI_RECORD_COMMANDS_H

#include "controller/cli/cli.h"

int produce_command_run(struct cli *cli, const struct args *args);
int consume_command_run(struct cli *cli, const struct args *args);

/* The value of --key with its escapes replaced, in the arena. Null if the option is not given. */
struct slice record_key_separator(struct cli *cli);

#endif
