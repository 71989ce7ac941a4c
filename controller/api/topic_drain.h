/* Lets a topic's records reach its subscribers and the bucket before the topic is deleted:
 *
 * 1. Ask the leaders for their ends, and wait until every subscription and the uploads have passed them.
 * 2. If none has moved for five seconds, the rest are stalled. A subscriber has no veto, so store a note of
 *    each one's loss (stored_subscriptions.h), which counts once the topic is gone.
 *
 * If a subscription still moves when the request's time is over, the deletion fails, and nothing is lost.
 * Uploads never fail a deletion. They get 15 seconds, or five if they fail or their partitions have no leader.
 * What arrives meanwhile is left to topic_seal.h.
 *
 * Used only on the event loop. It lives in the request's arena. */
#ifndef FLOTILLA_CONTROLLER_API_TOPIC_DRAIN_H
#define FLOTILLA_CONTROLLER_API_TOPIC_DRAIN_H

#include "controller/api/admin.h"
#include "controller/state/query.h"

/* Whether the topic's last records go to the bucket. */
bool topic_drain_uploads(struct admin_call *c, const struct topic_row *topic);

/* on_done runs exactly once, and from inside if the topic has neither subscribers nor uploads. */
void topic_drain_start(struct admin_call *c, const struct topic_row *topic, int32_t timeout_ms,
                       void (*on_done)(void *arg, struct admin_outcome outcome), void *arg);

#endif
