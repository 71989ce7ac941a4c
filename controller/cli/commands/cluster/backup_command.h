/* flotilla cluster backup */
#ifndef FLOTILLA_CLI_BACKUP_COMMAND_H
#define FLOTILLA_CLI_BACKUP_COMMAND_H

#include "controller/cli/client/cli.h"

extern const char backup_command_help[];
extern const struct option backup_command_options[];
int backup_command_run(struct cli *cli, const struct args *args);

#endif
