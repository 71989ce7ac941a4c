/* `flotilla cluster upgrade`: shows the feature level and what each process supports, and raises the
 * level with --finalize. */
#ifndef FLOTILLA_CLI_UPGRADE_COMMAND_H
#define FLOTILLA_CLI_UPGRADE_COMMAND_H

#include "controller/cli/arguments/command.h"

extern const char upgrade_command_help[];
extern const char upgrade_command_examples[];
extern const struct option upgrade_command_options[];

int upgrade_command_run(struct cli *cli, const struct args *args);

#endif
