/* Finds the streams groups that more partitions in a topic may stop. */
#ifndef FLOTILLA_CONTROLLER_CLI_COMMANDS_TOPIC_STREAMS_READERS_H
#define FLOTILLA_CONTROLLER_CLI_COMMANDS_TOPIC_STREAMS_READERS_H

#include "controller/cli/client/cli.h"

/* Warns of each group, and returns a new array of their ids. Only the brokers know the groups. If they
 * cannot be asked, it warns of that instead, because growing a topic needs only the controllers. */
json_t *streams_readers_warn(struct cli *cli, const char *topic, int32_t partitions);

#endif
