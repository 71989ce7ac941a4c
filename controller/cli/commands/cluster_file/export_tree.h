/* Turns what a cluster holds into the sections of a file: sorted, without defaults, and spelled as
 * people write it. The values mean the same. Pure. */
#ifndef FLOTILLA_CLI_EXPORT_TREE_H
#define FLOTILLA_CLI_EXPORT_TREE_H

#include "controller/cli/commands/cluster_file/live_cluster.h"

/* An object with the sections that are not empty. `groups` is the table of all commands. What a file
 * cannot express becomes a remark of `live`. */
json_t *export_tree(struct live_cluster *live, const struct command_group *groups,
                    const struct mirror_selection *selection);

#endif
