/* Turns the leases and record batches in a leader's response into the messages of ReceiveMessage. It
 * decompresses, so it runs off the event loop. Private to broker/sqs. */
#ifndef FLOTILLA_BROKER_SQS_SQS_LEASED_H
#define FLOTILLA_BROKER_SQS_SQS_LEASED_H

#include "broker/sqs/sqs_call.h"
#include "broker/sqs/sqs_message.h"

/* `call` is a successful receive. Messages that are left out become available again. */
bool sqs_leased_print(struct sqs_request *r, const struct sqs_call *call,
                      const struct sqs_selection *wanted);

#endif
