/* Finds the Kafka Streams applications that more partitions in a topic may stop, whether they use the
 * streams protocol or the classic one. */
#ifndef FLOTILLA_CONTROLLER_CLI_COMMANDS_TOPIC_STREAMS_READERS_H
#define FLOTILLA_CONTROLLER_CLI_COMMANDS_TOPIC_STREAMS_READERS_H

#include "controller/cli/client/cli.h"

/* Warns of each group, and appends its id to the array `groups`. It also warns if a group is hidden from
 * the user or a broker cannot be asked, and does not fail then, because growing a topic needs only the
 * controllers. Returns false only if it is known that no group stops. */
bool streams_readers_warn(struct cli *cli, const char *topic, int32_t partitions, json_t *groups);

#endif
