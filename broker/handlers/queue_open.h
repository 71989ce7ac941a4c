/* LEADER_CALL_QUEUE_OPEN, which does for a queue what a member's first heartbeat does for a share
 * group: the coordinator takes the group over from mirrors, and creates its state in the partitions.
 * It replies once no change is pending for the caller's partition.
 *
 * Used only on the event loop. */
#ifndef FLOTILLA_BROKER_HANDLERS_QUEUE_OPEN_H
#define FLOTILLA_BROKER_HANDLERS_QUEUE_OPEN_H

#include "broker/coordinator/leader_channel.h"
#include "proto/gen/share_calls.h"

/* The caller sets the call's timeout and callback. Returns false, without a callback, while
 * __consumer_offsets is being created. */
bool queue_open_start(const struct request *r, struct leader_call *call,
                      const struct queue_open_call *body);
/* LEADER_CALL_SHARE_FINAL has the same body. */
bool queue_open_decode(struct slice body, struct queue_open_call *out);
void queue_open_serve(void *broker, struct partition *p, struct slice body,
                      struct leader_caller caller);

#endif
