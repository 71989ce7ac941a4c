/* What tests of staging topics send and read: batches with headers, and the copies in a target. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_STAGING_CLIENT_H
#define FLOTILLA_TESTS_SIM_CLUSTER_STAGING_CLIENT_H

#include "common/config/staging_topic.h"
#include "proto/record.h"
#include "tests/sim/cluster/flotilla_kafka.h"

struct staged_record {
    const char *key, *value;   /* NULL: null */
    const char *headers[3][2]; /* names and values; NULL where there is none */
};

struct buf *staged_batch_new(const struct staged_record *records, uint32_t n,
                             struct record_batch_options options);

/* Writes one record to partition 0, and returns its offset. It runs the world, and repeats the
 * request for up to a minute. */
int64_t staged_send(struct kafka *k, const char *topic, struct staged_record record);

struct staged_copy {
    char value[32];          /* its beginning */
    char id[STAGED_ID_SIZE]; /* "" without the header */
    int64_t timestamp_ms;
    int64_t check_count; /* -1 without the header */
    bool is_expired, is_notice;
    uint32_t headers_n;
};

/* Reads a whole partition from its leader, and runs the world meanwhile. The caller frees the array. */
struct staged_copy *staged_copies_read(struct kafka *k, const char *topic, int32_t partition,
                                       size_t *n);

#endif
