/* flotilla cluster status and flotilla cluster problem-codes */
#ifndef FLOTILLA_CLI_STATUS_COMMAND_H
#define FLOTILLA_CLI_STATUS_COMMAND_H

#include "controller/cli/client/cli.h"

extern const char status_command_help[], status_command_examples[];
extern const struct option status_command_options[];
int status_command_run(struct cli *cli, const struct args *args);

int problem_codes_run(struct cli *cli, const struct args *args);

#endif
