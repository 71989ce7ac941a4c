/* Brokers write dead letters and staged messages under producer ids that no client can use. */
#ifndef FLOTILLA_PROTO_FORWARDER_ID_H
#define FLOTILLA_PROTO_FORWARDER_ID_H

#include <stdbool.h>
#include <stdint.h>

#define FORWARDER_ID_MIN (INT64_C(1) << 62)

static inline bool producer_id_is_forwarder(int64_t producer_id)
{
    return producer_id >= FORWARDER_ID_MIN;
}

#endif
