/* flotilla group reset. */
#ifndef FLOTILLA_CLI_GROUP_RESET_H
#define FLOTILLA_CLI_GROUP_RESET_H

#include "controller/cli/client/cli.h"

extern const struct option group_reset_options[];
int group_reset_run(struct cli *cli, const struct args *args);

#endif
