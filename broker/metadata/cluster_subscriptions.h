/* Finds the subscriptions of queues (common/config/subscriptions.h) in the metadata.
 *
 * Used only on the event loop. Results are valid until the next cluster_apply. */
#ifndef FLOTILLA_BROKER_METADATA_CLUSTER_SUBSCRIPTIONS_H
#define FLOTILLA_BROKER_METADATA_CLUSTER_SUBSCRIPTIONS_H

#include "broker/metadata/cluster.h"
#include "broker/metadata/topic_index.h"
#include "common/config/subscriptions.h"

/* The active queues that subscribe to the topic, in no order. Here and below, a subscription that has
 * ended counts until its backlog is forwarded. */
struct topic_matches cluster_subscribers_of(const struct cluster *c, const char *topic);
/* The value of the queue's setting. Null if it has none, or if `queue` is NULL. */
struct slice cluster_subscriptions_text(const struct cluster_topic *queue);
/* Its last period. NULL if the queue has no such subscription, or this version cannot parse it.
 * `queue` may be NULL. */
const struct subscription *cluster_subscription(const struct cluster_topic *queue,
                                                const char *topic, struct arena *a);

/* The queue is a mirror's copy, or a switch has fenced it. Another cluster then forwards to it. */
bool cluster_queue_is_fed_elsewhere(const struct cluster_topic *queue);

static inline bool is_feed_group(struct slice group_id)
{
    return queue_name_before(group_id, FEED_GROUP_SUFFIX).n > 0;
}
/* NULL unless it is a feed group, and its queue exists. */
const struct cluster_topic *cluster_queue_of_feed(const struct cluster *c, struct slice group_id);
/* Whether it is the feed group of a queue that subscribes to the topic. */
bool cluster_has_feed(const struct cluster *c, struct slice group_id, struct slice topic);

#endif
