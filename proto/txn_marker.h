/* Transaction markers: the control batches that end a transaction in one partition (KIP-98).
 *
 * A marker takes one offset. Its record has Kafka's key and value, plus the header `flotilla.txn`
 * with the transaction number, which clients ignore. Nothing here has effects. */
#ifndef FLOTILLA_PROTO_TXN_MARKER_H
#define FLOTILLA_PROTO_TXN_MARKER_H

#include "proto/record_batch.h"

/* The values are Kafka's control record types. */
enum txn_outcome { TXN_ABORT = 0, TXN_COMMIT = 1 };

/* The number in an operator's marker. A coordinator numbers transactions from 1. */
enum { TXN_NUMBER_NONE = 0 };

struct txn_marker {
    int64_t producer_id;
    int16_t producer_epoch;
    enum txn_outcome outcome;
    int32_t coordinator_epoch; /* reported by DescribeProducers; it fences nothing */
    int64_t txn_number;        /* rises with each transaction of the producer id */
};

static inline bool record_batch_is_marker(const struct record_batch *b)
{
    return (b->attributes & BATCH_CONTROL) != 0;
}

/* True for markers too. */
static inline bool record_batch_is_transactional(const struct record_batch *b)
{
    return (b->attributes & BATCH_TRANSACTIONAL) != 0;
}

/* The caller owns one reference. */
struct buf *txn_marker_batch(struct account *account, const struct txn_marker *marker,
                             int64_t timestamp_ms);
/* A batch that moves a consumer from `fetch_offset` to `end_offset` when no record lies between
 * them. It is sent, never stored. Its only record is a commit marker of no producer, just below
 * `fetch_offset`, so a client skips it even if it does not know control records. A batch spans at
 * most INT32_MAX offsets, so it may end earlier. The caller owns one reference. */
struct buf *txn_marker_gap_batch(uint64_t fetch_offset, uint64_t end_offset, uint32_t leader_epoch);
/* A batch in which a staging partition records deliveries. It is a commit marker of no producer, with
 * the payload in a header, so clients skip it. The caller owns one reference. */
struct buf *txn_marker_receipt_batch(struct account *account, struct slice payload,
                                     int64_t timestamp_ms);
/* The payload of such a batch, or null for any other. */
struct slice txn_marker_receipt_payload(const struct record_batch *b);
/* Returns MALFORMED unless the batch is a marker. */
enum status txn_marker_parse(const struct record_batch *b, struct txn_marker *out);

#endif
