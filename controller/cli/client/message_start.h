/* The option --start of the commands that list messages by topic name, and then by partition. */
#ifndef FLOTILLA_CLI_MESSAGE_START_H
#define FLOTILLA_CLI_MESSAGE_START_H

#include "controller/cli/client/cli.h"

/* Written as [TOPIC:]PARTITION-OFFSET. */
struct message_place {
    const char *topic; /* NULL: the list's first or only topic */
    int32_t partition;
    int64_t offset;
};

/* Parses --start. Returns CLI_DONE, or CLI_USAGE after reporting the mistake. */
int message_start_parse(struct cli *cli, struct message_place *out);
/* The first offset that a list from `start` has in this partition. INT64_MAX if it has none. */
int64_t message_start_in(struct message_place *start, const char *topic, int32_t partition);

#endif
