/* Stores the messages of one request in a queue or an SNS topic. Private to broker/sqs. */
#ifndef FLOTILLA_BROKER_SQS_SQS_SEND_H
#define FLOTILLA_BROKER_SQS_SQS_SEND_H

#include "broker/sqs/sqs_batch.h"
#include "broker/sqs/sqs_message.h"

/* What differs between the services. Each entry has its message at the same index. */
struct sqs_send_rules {
    /* Off the event loop. It may fail single entries. */
    bool (*parse)(struct sqs_request *r, struct sqs_batch *batch, struct sqs_message *messages);
    /* In a plan. The first can fail the request, and the second fails one entry. */
    bool (*check)(struct sqs_request *r, const struct sqs_batch *batch,
                  const struct sqs_message *messages);
    bool (*apply)(struct sqs_request *r, struct sqs_message *m, struct sqs_error *e);
    /* Adds to the result of a stored message. */
    void (*print)(const struct sqs_message *m, struct arena *a, json_t *out);
};

bool sqs_send(struct sqs_request *r, const struct sqs_send_rules *rules);
/* For `apply`. Without a deduplication id, the message gets the hash of its body. */
void sqs_send_make_fifo(struct sqs_request *r, struct sqs_message *m);

#endif
