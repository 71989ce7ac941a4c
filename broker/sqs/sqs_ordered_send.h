/* Produces the messages of one request to a FIFO queue, in their order and without duplicates.
 * Private to broker/sqs.
 *
 * 1. Produce the valid messages as one batch, and again without those that the leader calls duplicates.
 * 2. If the topic rejects the batch for its contents, produce the pending messages one after the
 *    other, so that only the faulty entries fail.
 *
 * Any other failure also fails all later messages, which would otherwise overtake the failed one. */
#ifndef FLOTILLA_BROKER_SQS_SQS_ORDERED_SEND_H
#define FLOTILLA_BROKER_SQS_SQS_ORDERED_SEND_H

#include "broker/gateway/dedup_batch.h"
#include "broker/sqs/sqs_batch.h"

struct sqs_ordered_send;

/* In a plan: adds the first call. Each entry without an error has its record at the same index. The
 * result lives in the request's arena, and must be closed. */
struct sqs_ordered_send *sqs_ordered_send_plan(struct sqs_request *r, struct sqs_batch *batch,
                                               const struct record *records);
/* Off the event loop, after that plan's run. It gives each entry without an error its call. */
bool sqs_ordered_send_finish(struct sqs_ordered_send *o);
/* The offset and the id of an entry that has succeeded. It is still valid after the close. */
const struct dedup_item *sqs_ordered_send_result(const struct sqs_ordered_send *o, size_t index);
void sqs_ordered_send_close(struct sqs_ordered_send *o);

#endif
