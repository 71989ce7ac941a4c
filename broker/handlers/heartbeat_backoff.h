/* Paces the members that wait for a group of the consumer, share or streams protocol.
 *
 * Java's clients ignore their back-off while they join, and repeat a rejected heartbeat thousands of
 * times a second. Kafka's coordinators load within seconds, but here a group can wait for a mirror's
 * source or for a restore. */
#ifndef FLOTILLA_BROKER_HANDLERS_HEARTBEAT_BACKOFF_H
#define FLOTILLA_BROKER_HANDLERS_HEARTBEAT_BACKOFF_H

#include "common/rpc/throttle.h"
#include "proto/kafka_error.h"

enum { HEARTBEAT_BACKOFF_MS = 100 };

/* Called before the response is written. */
static inline void heartbeat_back_off(struct request *r, int16_t error)
{
    if (error == KAFKA_COORDINATOR_LOAD_IN_PROGRESS) request_throttle(r, HEARTBEAT_BACKOFF_MS);
}

#endif
