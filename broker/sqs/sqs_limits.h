/* The limits of the SQS interface. docs/reference/sqs.md states them for users. */
#ifndef FLOTILLA_BROKER_SQS_SQS_LIMITS_H
#define FLOTILLA_BROKER_SQS_SQS_LIMITS_H

#include "common/config/sqs_queue.h"

/* Flotilla has no accounts or regions, but clients expect them in URLs and ARNs. */
#define SQS_ACCOUNT "000000000000"
#define SQS_DEFAULT_REGION "us-east-1"

/* These are Amazon's. */
enum {
    SQS_MESSAGE_BYTES_MAX = 1024 * 1024, /* the body and the attributes; also of a whole batch */
    SQS_BATCH_MAX = 10,
    SQS_ATTRIBUTES_MAX = 10,
    SQS_ATTRIBUTE_NAME_MAX = 256, /* also of a type */
    SQS_NAME_MAX = 80,            /* of a new queue and of a batch entry's id */
    SQS_GROUP_ID_MAX = 128,       /* also of a deduplication id */
    SQS_WAIT_MAX_S = 20,
    SQS_DELAY_MAX_S = 15 * 60,
    SQS_VISIBILITY_MAX_S = 12 * 3600,
    SQS_RETENTION_MAX_S = 14 * 24 * 3600,
    SQS_RECEIVE_COUNT_MAX = 1000,
    SQS_LISTING_MAX = 1000,
};

enum {
    SQS_TRACE_HEADER_MAX = 4096,
    /* The largest batch of messages, with the headers that are added to them. */
    SQS_RECORD_BATCH_BYTES_MAX = SQS_MESSAGE_BYTES_MAX + 128 * 1024,
    /* Kafka producers are not bound by Amazon's limits, so this bounds a response. */
    SQS_DELIVERED_ATTRIBUTES_MAX = 64,
};

#endif
