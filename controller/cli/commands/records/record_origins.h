/* Tells whether a line of `produce --input json` has the key of the record that it was exported from.
 * Only then does it belong in that record's partition, which any client's partitioner may have chosen.
 * The line does not show an edit, so the record is read again.
 *
 * Owned by the command. Set the public fields, zero the others, and end with record_origins_forget. */
#ifndef FLOTILLA_CLI_RECORD_ORIGINS_H
#define FLOTILLA_CLI_RECORD_ORIGINS_H

#include "controller/cli/client/offsets.h"

struct origin_window;

struct record_origins {
    struct cli *cli;
    struct brokers *brokers;
    const char *topic;
    /* private */
    bool is_unreadable;
    struct offsets offsets;
    struct origin_window *windows; /* by partition; NULL while `offsets` is closed */
    uint32_t windows_n;
};

enum origin { ORIGIN_SAME_KEY, ORIGIN_OTHER_KEY, ORIGIN_UNKNOWN };

/* It reports nothing. The origin is unknown if the record is gone, or the topic cannot be read. */
enum origin record_origins_compare(struct record_origins *o, int32_t partition, int64_t offset,
                                   struct slice key);
/* Frees what has been read. Later calls also find the records that have arrived since. */
void record_origins_forget(struct record_origins *o);

#endif
