/* The REST routes of docs/reference/http-api.md. They keep no state between requests, and reach the
 * cluster only through the exchange. */
#ifndef FLOTILLA_BROKER_REST_REST_H
#define FLOTILLA_BROKER_REST_REST_H

#include "broker/gateway/exchange.h"

extern const struct exchange_protocol rest_protocol;

#endif
