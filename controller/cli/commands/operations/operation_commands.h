/* The commands that start, list and cancel operations. The tables of their groups refer to these. */
#ifndef FLOTILLA_CLI_OPERATION_COMMANDS_H
#define FLOTILLA_CLI_OPERATION_COMMANDS_H

#include "controller/cli/arguments/command.h"

extern const struct option cluster_rebalance_options[];
int cluster_rebalance_run(struct cli *cli, const struct args *args);

extern const struct option cluster_operations_options[];
int cluster_operations_run(struct cli *cli, const struct args *args);

extern const struct option cluster_cancel_options[];
int cluster_cancel_run(struct cli *cli, const struct args *args);

int cluster_throttle_run(struct cli *cli, const struct args *args);

extern const char topic_replication_help[];
extern const char topic_replication_examples[];
extern const struct option topic_replication_options[];
int topic_replication_run(struct cli *cli, const struct args *args);

#endif
