/* Reads ranges of committed records from the partitions of many topics. Each round trip serves all
 * leaders at once, so the number of round trips depends on the bytes and not on the topics. */
#ifndef FLOTILLA_CLI_MIRROR_REMOTE_READ_H
#define FLOTILLA_CLI_MIRROR_REMOTE_READ_H

#include "controller/cli/commands/mirror/remote.h"
#include "controller/cli/commands/records/record_commands.h"

struct remote_range {
    const char *topic;
    struct consume_range range; /* it skips what has been trimmed, and sets has_skipped */
    void *arg;                  /* of the callback, whose false ends only this range */
};

/* Follows new leaders, and may refresh the metadata. Returns an enum cli_exit, and has printed the reason
 * unless that is CLI_DONE. */
int remote_read_ranges(struct remote *r, struct remote_range *ranges, size_t n,
                       consume_record_cb on_record);

#endif
