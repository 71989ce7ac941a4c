/* flotilla mirror return: undoes a failover or a promotion between two Flotilla clusters. */
#ifndef FLOTILLA_CLI_MIRROR_RETURN_COMMAND_H
#define FLOTILLA_CLI_MIRROR_RETURN_COMMAND_H

#include "controller/cli/client/cli.h"

extern const struct option return_command_options[];
int return_command_run(struct cli *cli, const struct args *args);

#endif
