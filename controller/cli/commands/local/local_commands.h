/* The commands that need no cluster: flotilla dev and flotilla complete. */
#ifndef FLOTILLA_CLI_LOCAL_COMMANDS_H
#define FLOTILLA_CLI_LOCAL_COMMANDS_H

#include "controller/cli/client/cli.h"

int dev_command_run(struct cli *cli, const struct args *args);
int complete_command_run(struct cli *cli, const struct args *args);

#endif
