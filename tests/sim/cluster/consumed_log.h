/* What a consumer gets from one partition, so that a mirror can be compared with its source. The
 * batches must be uncompressed. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_CONSUMED_LOG_H
#define FLOTILLA_TESTS_SIM_CLUSTER_CONSUMED_LOG_H

#include "common/base/array.h"
#include "tests/sim/cluster/blocking_client.h"

struct consumed_record {
    int64_t offset, batch_offset;
    uint32_t batch_crc;
    int32_t batch_count;
    char key[8];    /* its beginning */
    char value[20]; /* its beginning; empty for a tombstone */
};

/* Zeroed, it is empty. */
struct consumed_log {
    int64_t start_offset; /* of the partition, as last reported */
    int64_t position;     /* the next offset to fetch */
    ARRAY_OF(struct consumed_record) records;
};

/* Adds the records of a response to a Fetch at `position`, except for aborted ones. Fails the test if
 * the response ends with an empty batch. */
void consumed_log_take(struct consumed_log *log, struct kafka *k,
                       const struct fetch_partition_result *result);
/* Reads from the log start to the end, and runs the world meanwhile. */
struct consumed_log consumed_log_read(struct kafka *k, const char *topic, int32_t partition,
                                      enum isolation isolation);
/* Reads on from `position`, as a consumer that stores its own offsets. If that is out of range, it
 * skips to the end, as clients do by default. */
void consumed_log_resume(struct consumed_log *log, struct kafka *k, const char *topic,
                         int32_t partition);
void consumed_log_close(struct consumed_log *log);

/* The first offset in [from, to) at which the two differ in a record or its batch; -1 if none. A
 * batch that has lost records to compaction or a trim on one side counts only by its records. */
int64_t consumed_log_difference(const struct consumed_log *a, const struct consumed_log *b,
                                int64_t from, int64_t to);

#endif
