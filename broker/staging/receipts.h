/* Receipts are control batches in which a staging partition records its delivered and expired messages.
 * A mirror and the bucket get only batches, not intents, so they learn from receipts what is pending.
 *
 * The leader appends one before it closes an intent. Messages that finished below feature level 5 get
 * theirs once, in a *baseline*. Nothing here has effects. */
#ifndef FLOTILLA_BROKER_STAGING_RECEIPTS_H
#define FLOTILLA_BROKER_STAGING_RECEIPTS_H

#include "broker/forwarding/forwarder.h"
#include "broker/staging/message_states.h"
#include "proto/gen/staging.h"

/* Both return the payload of a receipt, or NULL if it would name no message. */
struct buf *receipt_of_intent(const struct forward_intent *intent, uint64_t target_end_offset);
/* Covers finished offsets from *offset on, and advances that towards `end_offset`. */
struct buf *receipt_of_baseline(const struct message_states *m, uint64_t *offset,
                                uint64_t end_offset);

bool batch_is_receipt(const struct record_batch *b);
/* The result points into the batch and the arena. Returns false for what no leader writes. */
bool receipt_parse(const struct record_batch *b, struct arena *arena, struct staging_receipt *out);

#endif
