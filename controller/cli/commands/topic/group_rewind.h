/* Moves consumer groups back to the ends that a restore will give to lost partitions. It runs before
 * that restore, while no producer can use the later offsets again. Share groups cannot be moved, so a
 * queue keeps its records for them (queue_hold.h). */
#ifndef FLOTILLA_CLI_GROUP_REWIND_H
#define FLOTILLA_CLI_GROUP_REWIND_H

#include "controller/cli/client/cli.h"
#include "proto/gen/restore_cluster.h"

/* Prints each move; with --dry-run it only prints. Returns an enum cli_exit. Without --ignore-groups it
 * fails if a group has members or cannot be read, and then moves none. */
int group_rewind_all(struct cli *cli, const struct restore_cluster_preview *preview,
                     bool holds_queue);

#endif
