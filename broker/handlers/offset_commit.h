/* What OffsetCommit and TxnOffsetCommit share: checking the partitions and the member, and writing
 * the offsets. The operation lives in its request's arena. */
#ifndef FLOTILLA_BROKER_HANDLERS_OFFSET_COMMIT_H
#define FLOTILLA_BROKER_HANDLERS_OFFSET_COMMIT_H

#include "broker/group/coordinator.h"
#include "common/rpc/request.h"
#include "proto/gen/offset_commit.h"

struct commit {
    struct request *request;
    struct offset_commit_request q;
    bool by_id; /* the request has topic ids instead of names */
    bool may_read_group;
    const struct coordinator_write_txn *txn; /* NULL outside a transaction */
    /* Unless it is NONE, every partition gets this error and nothing is written. */
    enum kafka_error error;
    /* Sends `a`, which has an error code for each partition, and so ends the request. */
    void (*answer)(struct commit *c);
    struct offset_commit_response a;
    /* private */
    struct broker *broker;
    int64_t now_ms;
    struct coordinator_write write;
    /* The partitions without an error, in the order of the request. */
    struct stored *records;
    struct offset_commit_value *values;
    struct offset_commit_partition_result **results;
    uint32_t n;
    const struct offset_move *reset; /* NULL for an ordinary commit */
    struct first_commit *first;      /* NULL unless it is the group's first in some topic */
};

/* Checks the member and queues the write in the same loop iteration. */
void offset_commit_run(struct commit *c);

#endif
