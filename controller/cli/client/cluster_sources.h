/* Reads everything that can name the command's cluster, and sets cli->cluster to the result of
 * cluster_choose. The credentials of a profile or properties file replace those of the environment. */
#ifndef FLOTILLA_CLI_CLUSTER_SOURCES_H
#define FLOTILLA_CLI_CLUSTER_SOURCES_H

#include "controller/cli/client/cli.h"

/* Returns an enum cli_exit. `may_read_files` may be NULL. If it objects to the paths that the options,
 * the environment and the profile name, this fails silently before any of them is read. */
int cluster_sources_select(struct cli *cli, bool (*may_read_files)(const struct cli *cli));

#endif
