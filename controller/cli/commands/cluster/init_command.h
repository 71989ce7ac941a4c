/* flotilla cluster init. Its row is in cluster_commands.c. */
#ifndef FLOTILLA_CLI_INIT_COMMAND_H
#define FLOTILLA_CLI_INIT_COMMAND_H

#include "controller/cli/client/cli.h"

extern const char cluster_init_help[], cluster_init_examples[];
extern const struct option cluster_init_options[];
int cluster_init_run(struct cli *cli, const struct args *args);

#endif
