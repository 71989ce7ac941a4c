/* How far the subscriptions of a topic have come in one partition (proto/feed_request.h).
 *
 * Used only on the event loop, at the partition's leader. */
#ifndef FLOTILLA_BROKER_SHARE_FEED_PROGRESS_H
#define FLOTILLA_BROKER_SHARE_FEED_PROGRESS_H

#include "broker/metadata/cluster.h"
#include "broker/partition/partition.h"

/* Every matching record below the result is in that queue, or with FEED_ALL_QUEUES in every subscribed
 * one. It is at most the high watermark. */
int64_t share_feed_progress(const struct cluster *cluster, const struct partition *p,
                            struct slice queue);

#endif
