/* flotilla group pending: the unfinished records of a share group. */
#ifndef FLOTILLA_CLI_GROUP_PENDING_H
#define FLOTILLA_CLI_GROUP_PENDING_H

#include "controller/cli/client/cli.h"

extern const struct option group_pending_options[];
int group_pending_run(struct cli *cli, const struct args *args);

#endif
