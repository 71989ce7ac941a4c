/* Names the groups that would not resume where they stood at the source if the copying ended now.
 * Afterwards the status no longer reports them. */
#ifndef FLOTILLA_CLI_FAILOVER_WARNINGS_H
#define FLOTILLA_CLI_FAILOVER_WARNINGS_H

#include "controller/cli/client/cli.h"
#include "proto/gen/describe_mirrors.h"

/* It only warns, because nothing may stop a failover. The command has its controllers already. */
void failover_warnings_print(struct cli *cli, const char *mirror);
/* A promotion can wait, so it fails for a group that may skip records, unless --force is given. */
int failover_warnings_check_promotion(struct cli *cli, const struct describe_mirrors_mirror *m);
/* Whether that check needs reports of coordinators that the description does not have yet. */
bool failover_warnings_lack_groups(const struct cli *cli, const struct describe_mirrors_mirror *m);

#endif
