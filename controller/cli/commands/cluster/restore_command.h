/* `flotilla cluster restore`: previews a restore from the bucket, begins it, and follows it. */
#ifndef FLOTILLA_CONTROLLER_CLI_COMMANDS_CLUSTER_RESTORE_COMMAND_H
#define FLOTILLA_CONTROLLER_CLI_COMMANDS_CLUSTER_RESTORE_COMMAND_H

#include "controller/cli/arguments/command.h"

extern const char restore_command_help[];
extern const struct option restore_command_options[];

int restore_command_run(struct cli *cli, const struct args *args);

#endif
