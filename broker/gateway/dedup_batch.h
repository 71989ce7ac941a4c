/* The records that one request sends to one partition of a topic that deduplicates.
 *
 * 1. dedup_batch_init sets aside each record whose id an earlier record of the request has.
 * 2. The sender produces dedup_batch_encode's batch, with produce_request.deduplicates set.
 * 3. dedup_batch_read takes the response. A leader that finds duplicates names them and appends
 *    nothing, so the sender returns to step 2 while records are pending.
 *
 * After an error, the pending records have that error. The others keep their result.
 *
 * It is plain data of the sender. Nothing here has effects, and any thread may call it. */
#ifndef FLOTILLA_BROKER_GATEWAY_DEDUP_BATCH_H
#define FLOTILLA_BROKER_GATEWAY_DEDUP_BATCH_H

#include "proto/gen/produce.h"
#include "proto/record.h"

enum dedup_state { DEDUP_PENDING, DEDUP_STORED, DEDUP_DUPLICATE };

struct dedup_item {
    const struct record *record; /* the sender sets only this */
    enum dedup_state state;
    /* Unless it is pending: of the record itself, or of the original of a duplicate. */
    int64_t offset;
    struct uuid message_id; /* of the header sqs:id; zero if that is no UUID */
    /* private */
    struct slice id;
    const struct dedup_item *first; /* the earliest with this id, if that is another item */
};

struct dedup_batch {
    struct dedup_item *items;
    uint32_t n;
    uint32_t pending_n;
};

void dedup_batch_init(struct dedup_batch *b, struct dedup_item *items, uint32_t n);
/* The pending records, of which there must be one. The caller owns the result. */
struct buf *dedup_batch_encode(const struct dedup_batch *b);
/* `result` has no error, and is the response to the latest encoded batch. */
void dedup_batch_read(struct dedup_batch *b, const struct produce_partition_result *result);

#endif
