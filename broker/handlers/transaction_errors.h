/* What the handlers of the transaction APIs share. */
#ifndef FLOTILLA_BROKER_HANDLERS_TRANSACTION_ERRORS_H
#define FLOTILLA_BROKER_HANDLERS_TRANSACTION_ERRORS_H

#include "broker/context/context.h"
#include "proto/kafka_error.h"

/* The error code of a coordinator's result for this API and version. Old versions do not know
 * PRODUCER_FENCED. */
int16_t transaction_error_code(const struct request *r, enum kafka_error error);

/* Why this broker cannot serve transactions, as a message that is also logged. NULL if it can. */
const char *transactions_unavailable(struct request *r);

#endif
