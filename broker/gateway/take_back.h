/* Ends the leases of a receive that no client has got, so that their records are available again and
 * the delivery does not count. It names the receive and not the leases, which this broker may never
 * have learned of. Private to broker/gateway.
 *
 * A take-back belongs to the gateway, and outlives its HTTP request. Used only on the event loop. */
#ifndef FLOTILLA_BROKER_GATEWAY_TAKE_BACK_H
#define FLOTILLA_BROKER_GATEWAY_TAKE_BACK_H

#include "proto/gen/queue.h"
#include "proto/gen/relay.h"

enum { TAKE_BACKS_MAX = 4096 };

struct gateway;

/* One call of the Queue API's action `receive`. No other call has its attempt id. */
struct receive_attempt {
    struct uuid topic_id;
    int32_t partition;
    int32_t visibility_ms;
    uint64_t attempt_id;
    uint64_t call_id; /* in the leader channel */
};

/* `user` is an envelope without a request. The leases in `kept` stay. Everything is copied. */
void take_back_start(struct gateway *g, struct relay_request user,
                     const struct receive_attempt *attempt, struct queue_message_array kept);
/* The leases then expire by themselves. */
void take_back_cancel_all(struct gateway *g);

#endif
