/* What the gateway must know about the APIs that it carries. Pure. */
#ifndef FLOTILLA_BROKER_GATEWAY_GATEWAY_APIS_H
#define FLOTILLA_BROKER_GATEWAY_GATEWAY_APIS_H

#include "common/base/arena.h"
#include "common/base/status.h"
#include "proto/kafka_error.h"

/* The `error` of a struct exchange_call for the result of a struct relayed. */
enum kafka_error gateway_delivery_error(enum status result);
bool gateway_call_is_receive(int16_t api_key, const void *request);
/* Whether the call appends or removes records, so that it would harm newer ones if it ran late. */
bool gateway_call_changes_log(int16_t api_key, const void *request);
/* NULL if the body is malformed or the arena is full. The result borrows the body. */
void *gateway_decode_response(int16_t api_key, int16_t version, struct slice body, struct arena *a);
/* Whether the response says that the call belongs to another leader. */
bool gateway_response_redirects(int16_t api_key, int16_t version, struct slice body);
enum gateway_produce_result {
    GATEWAY_PRODUCE_STORED,
    GATEWAY_PRODUCE_DUPLICATES, /* the leader has named them, and stored nothing */
    GATEWAY_PRODUCE_REJECTED,   /* this attempt has stored nothing */
    GATEWAY_PRODUCE_UNKNOWN,    /* another attempt can find out */
    GATEWAY_PRODUCE_SEQUENCE_LOST,
};
enum gateway_produce_result gateway_produce_result(int16_t version, struct slice body);
/* Of a response to Produce, Fetch or Queue. */
int32_t gateway_response_throttle_ms(int16_t api_key, int16_t version, struct slice body);

#endif
