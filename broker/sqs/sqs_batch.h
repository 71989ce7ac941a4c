/* The entries of a request for messages. A request for a single message is a batch of one, so that
 * each operation has one implementation. Private to broker/sqs. */
#ifndef FLOTILLA_BROKER_SQS_SQS_BATCH_H
#define FLOTILLA_BROKER_SQS_SQS_BATCH_H

#include "broker/sqs/sqs_call.h"

struct sqs_entry {
    const json_t *in;
    struct slice id;
    struct sqs_error error;
    const struct sqs_call *call; /* that carries the entry; NULL if it was invalid */
};

struct sqs_batch {
    struct sqs_entry entries[SQS_BATCH_MAX];
    size_t n;
};

bool sqs_batch_parse(struct sqs_request *r, struct sqs_batch *out);
/* Gives each entry the error of its call, and responds. `print` adds to the result of a successful
 * entry, and may be NULL. */
bool sqs_batch_respond(struct sqs_request *r, struct sqs_batch *batch,
                       void (*print)(void *arg, size_t index, json_t *out), void *arg);

#endif
