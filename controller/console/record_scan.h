/* One bounded step of reading ranges of a topic, from their oldest or from their newest records.
 *
 * A step keeps the best `count` records that pass the filter, and shrinks the ranges by what it has
 * dealt with. Repeating it until the ranges are empty yields every such record exactly once. It runs
 * on an HTTP thread, and nothing of it remains on the server. */
#ifndef FLOTILLA_CONTROLLER_CONSOLE_RECORD_SCAN_H
#define FLOTILLA_CONTROLLER_CONSOLE_RECORD_SCAN_H

#include "controller/cli/commands/records/record_commands.h"
#include "controller/cli/commands/records/record_filter.h"

enum { SCAN_COUNT_MAX = 500, SCAN_RANGES_MAX = 250 };

/* The offsets of one partition that are still to be read. */
struct scan_range {
    int32_t partition;
    int64_t begin, end;
    int64_t window; /* how many offsets to read at a time; 0 at first */
};

struct scan_record {
    int32_t partition;
    enum consume_outcome outcome;
    struct record record;
    /* private */
    /* A timestamp that never falls within a partition. Producers choose the real ones, and this
     * keeps the records of one partition in the order of their offsets. */
    int64_t order_ms;
    uint32_t range;
    uint8_t *bytes;
};

struct record_scan {
    /* Set these, and zero the others. */
    struct offsets *at;
    struct record_filter *filter;
    bool is_newest, shows_aborted;
    uint32_t count;
    struct scan_range *ranges; /* of different partitions */
    uint32_t ranges_n;
    /* results */
    struct scan_record *records; /* oldest first */
    uint32_t records_n;
    uint32_t next_range;    /* the next step should begin with it, so that each gets its turn */
    uint64_t scanned_bytes; /* of keys, values and headers */
    int64_t undecoded_n;    /* the filter's doubts, without those that a later step reads again */
    bool is_partial;        /* a range was not reached, and may hold better records */
    bool hides_aborted;     /* an aborted record passed the filter */
    int32_t throttle_ms;
};

/* Returns an enum cli_exit. Close the scan in any case. */
int record_scan_step(struct record_scan *s);
void record_scan_close(struct record_scan *s);

#endif
