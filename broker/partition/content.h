/* content -- a second state machine, for partitions whose records the broker itself understands. It is fed
 * with every committed batch, on every replica alike and in the order of the log, and its bytes are part
 * of the replica's state: of its checkpoint, and of the copy that one far behind gets.
 *
 * rule    pure: the same batches make the same content everywhere. No clock, no effects */
#ifndef FLOTILLA_BROKER_PARTITION_CONTENT_H
#define FLOTILLA_BROKER_PARTITION_CONTENT_H

#include "common/base/buf.h"
#include "common/base/status.h"
#include "proto/record_batch.h"

struct content_type {
    void *(*begin)(void); /* empty */
    void (*end)(void *content);
    /* Whatever is not OK ends the process: these records are ours alone, and to skip one would let
     * replicas differ. Transactional batches arrive when they commit in Raft, before their outcome
     * is known, and their marker arrives later (proto/txn_marker.h). */
    enum status (*apply)(void *content, const struct record_batch *b);
    /* As it is now, to be saved while more is applied. It holds the loop up: it copies, and no more. */
    void *(*freeze)(const void *content);
    /* By a job. */
    struct buf *(*save)(void *take_frozen);
    /* Into an empty one. MALFORMED, UNSUPPORTED_VERSION. */
    enum status (*load)(void *content, struct slice bytes);
};

#endif
