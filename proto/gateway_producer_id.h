/* The producer ids under which brokers write for clients of the HTTP API. They lie between those of
 * InitProducerId and those of forwarders, and a partition treats them as a client's. */
#ifndef FLOTILLA_PROTO_GATEWAY_PRODUCER_ID_H
#define FLOTILLA_PROTO_GATEWAY_PRODUCER_ID_H

#include "proto/forwarder_id.h"

#define GATEWAY_PRODUCER_ID_MIN (INT64_C(1) << 61)

static inline bool producer_id_is_gateway(int64_t producer_id)
{
    return producer_id >= GATEWAY_PRODUCER_ID_MIN && producer_id < FORWARDER_ID_MIN;
}

#endif
