/* Names the groups that would not resume where they stood at the source if the copying ended now.
 * Afterwards the status no longer reports them. */
#ifndef FLOTILLA_CLI_FAILOVER_WARNINGS_H
#define FLOTILLA_CLI_FAILOVER_WARNINGS_H

#include "controller/cli/client/cli.h"

/* It only warns, because nothing may stop a failover. The command has its controllers already. */
void failover_warnings_print(struct cli *cli, const char *mirror);

#endif
