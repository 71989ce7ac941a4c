/* Tells the batches of dead letters and of redrives from the others that brokers forward. Nothing
 * here has effects, and any thread may call it. */
#ifndef FLOTILLA_BROKER_PARTITION_FORWARDED_BATCH_H
#define FLOTILLA_BROKER_PARTITION_FORWARDED_BATCH_H

#include "proto/record_batch.h"

/* A batch attribute that Kafka does not use. Such a batch is never compressed, and the first header of
 * each record is REDRIVEN_HEADER. It counts only together with a forwarder's producer id, which no
 * client can use. Feature level 6. */
enum { BATCH_REDRIVEN = 0x4000 };
/* The value is the only share group that gets the record, or empty if every reader does. */
#define REDRIVEN_HEADER "__dlq.errors.redriven"

bool forwarded_batch_is_redriven(const struct record_batch *b);
/* The only share group that gets the batch; empty if every reader does. It points into the batch. */
struct slice forwarded_batch_addressee(const struct record_batch *b);
/* The same for a batch of the log, and cheap if it has none. */
static inline bool forwarded_batch_is_addressed(struct slice batch)
{
    enum { ATTRIBUTES_AT = 21 };
    struct record_batch b;
    return (batch.at[ATTRIBUTES_AT] & BATCH_REDRIVEN >> 8) != 0 &&
           record_batch_view(batch, &b) == STATUS_OK && forwarded_batch_addressee(&b).n > 0;
}

/* False also if the batch is compressed. */
bool forwarded_batch_has_dead_letters(const struct record_batch *b);

#endif
