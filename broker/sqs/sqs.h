/* Amazon SQS's JSON and Query protocols, and SNS's. It keeps no state between requests, and reaches the
 * cluster only through the exchange. docs/internals/sqs.md has the design. */
#ifndef FLOTILLA_BROKER_SQS_SQS_H
#define FLOTILLA_BROKER_SQS_SQS_H

#include "broker/gateway/exchange.h"

extern const struct exchange_protocol sqs_protocol;

#endif
