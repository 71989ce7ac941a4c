/* The cluster commands that show settings and the use of resources. Their rows are in
 * cluster_commands.c. */
#ifndef FLOTILLA_CLI_INSPECT_COMMANDS_H
#define FLOTILLA_CLI_INSPECT_COMMANDS_H

#include "controller/cli/client/cli.h"

extern const char cluster_config_help[], cluster_config_examples[];
extern const struct option cluster_config_options[];
int cluster_config_run(struct cli *cli, const struct args *args);

extern const char cluster_disk_help[], cluster_disk_examples[];
extern const struct option cluster_disk_options[];
int cluster_disk_run(struct cli *cli, const struct args *args);

extern const char cluster_connections_help[], cluster_connections_examples[];
extern const struct option cluster_connections_options[];
int cluster_connections_run(struct cli *cli, const struct args *args);

extern const char cluster_log_level_help[], cluster_log_level_examples[];
extern const struct option cluster_log_level_options[];
int cluster_log_level_run(struct cli *cli, const struct args *args);

#endif
