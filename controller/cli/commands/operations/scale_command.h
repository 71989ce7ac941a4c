/* flotilla cluster scale: makes the brokers 1 to N the brokers of the cluster. */
#ifndef FLOTILLA_CLI_SCALE_COMMAND_H
#define FLOTILLA_CLI_SCALE_COMMAND_H

#include "controller/cli/arguments/command.h"

extern const char cluster_scale_help[];
extern const char cluster_scale_examples[];
extern const struct option cluster_scale_options[];
int cluster_scale_run(struct cli *cli, const struct args *args);

#endif
