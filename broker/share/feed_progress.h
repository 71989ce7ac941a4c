/* How far the subscriptions of a topic have come in one partition (controller/api/feed_survey.h).
 *
 * Used only on the event loop, at the partition's leader. */
#ifndef FLOTILLA_BROKER_SHARE_FEED_PROGRESS_H
#define FLOTILLA_BROKER_SHARE_FEED_PROGRESS_H

#include "broker/metadata/cluster.h"
#include "broker/partition/partition.h"
#include "proto/gen/list_offsets.h"

/* Lists the subscriptions that are behind the high watermark or have no state: of one queue, or with a
 * zero id of all. Returns false if the arena is full, or a change of them is not in the log yet. */
bool share_feed_progress(const struct cluster *cluster, const struct partition *p,
                         struct uuid queue_id, struct arena *a,
                         struct list_offsets_feed_array *out);

#endif
