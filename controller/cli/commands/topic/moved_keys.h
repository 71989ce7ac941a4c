/* More partitions send keys to other partitions. This finds what depends on their present ones:
 * compaction, deduplication, and the backlog of a share group that delivers in the order of keys. */
#ifndef FLOTILLA_CONTROLLER_CLI_COMMANDS_TOPIC_MOVED_KEYS_H
#define FLOTILLA_CONTROLLER_CLI_COMMANDS_TOPIC_MOVED_KEYS_H

#include "controller/cli/client/cli.h"

/* Warns of each dependency, and returns whether there is one. A setting or a group that the user may
 * not read is left out. Records that cannot be counted are assumed to exist. */
bool moved_keys_warn(struct cli *cli, const char *topic);

#endif
