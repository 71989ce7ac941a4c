/* Reads committed records of many partitions in one round trip, with one Fetch for each leader. */
#ifndef FLOTILLA_CLI_MIRROR_PARTITION_FETCH_H
#define FLOTILLA_CLI_MIRROR_PARTITION_FETCH_H

#include "controller/cli/commands/mirror/remote.h"
#include "proto/gen/fetch.h"

enum {
    FETCH_ROUND_BYTES = 16 << 20, /* from one broker */
    FETCH_WAIT_SHORT_MS = 100,
    /* Kafka 3.6 and 3.7 interrupt a read from their bucket when the wait ends, which can break the
     * broker (KAFKA-15776, KAFKA-15931). */
    FETCH_WAIT_REMOTE_MS = 20000,
};

struct partition_fetch {
    struct slice topic;
    int32_t partition;
    int64_t offset;
    int32_t wait_ms; /* a Fetch gets the longest of its partitions */
    void *owner;
    /* Results, in the round's arena. Exactly one of the first two is set. */
    const struct fetch_partition_result *result; /* may have an error code */
    const char *failure;
    bool is_crowded_out; /* it got no records, but others did, or a quota applied */
};

/* Only the first partition of each leader gets a batch above `partition_bytes`. */
struct fetch_round *fetch_round_start(struct remote *r, struct partition_fetch *items, size_t n,
                                      int32_t partition_bytes, struct arena *a);
/* Fills in the results. */
void fetch_round_wait(struct fetch_round *round);

#endif
