/* What a subscription makes of a topic's record: the input of its filter, and the queue's record.
 * The record may come from Publish or from any Kafka producer.
 *
 * Nothing here has effects, and any thread may call it. Results live in the arena, which must have no
 * limit, and may point into the original. */
#ifndef FLOTILLA_BROKER_SQS_SNS_DELIVERY_H
#define FLOTILLA_BROKER_SQS_SNS_DELIVERY_H

#include "common/filter/message_filter.h"
#include "proto/record.h"

/* Make it once for each record, and give it to the filters of all subscriptions. */
struct filter_input *sns_delivery_filter_input(const struct record *r, struct arena *a);

/* A larger copy becomes a notice that says where the original is. As for dead letters, the queue's
 * max.message.bytes does not apply: it limits compressed batches, and the topic has admitted this one. */
enum { SNS_DELIVERY_BYTES_MAX = 16 << 20 };

struct sns_delivery {
    /* Where the original is. */
    const char *topic;
    int32_t partition;
    int64_t offset;
    bool is_fifo_topic; /* the envelope gets a SequenceNumber */

    bool is_raw;            /* otherwise the body is SNS's envelope */
    struct slice topic_arn; /* for the envelope */
    struct slice queue;     /* its name */
    bool is_fifo_queue;
};

/* Returns the key, the value and the headers of the queue's record. Every original gets one, and the
 * same arguments give the same result. If `original` is NULL because it is too large to read or has
 * left the log, the result is the notice. */
struct record sns_delivery_compose(const struct record *original, const struct sns_delivery *d,
                                   struct arena *a);

#endif
