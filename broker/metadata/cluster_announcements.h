/* What other brokers announce besides their leaderships: that they shut down, and how many
 * partitions their topics have. Metadata responses use both, also without the controllers.
 *
 * The state belongs to struct cluster, and is never stored. */
#ifndef FLOTILLA_BROKER_METADATA_CLUSTER_ANNOUNCEMENTS_H
#define FLOTILLA_BROKER_METADATA_CLUSTER_ANNOUNCEMENTS_H

#include "broker/metadata/cluster.h"

void cluster_set_stopping(struct cluster *c, int32_t node_id, bool is_stopping);
/* `cb` is called whenever a broker announces that it leads a partition which another one led. */
void cluster_watch_replacements(struct cluster *c, void (*cb)(void *arg, int32_t former_leader),
                                void *arg);

/* The topic has `count` partitions, and `raft_group` is one of them. A broker that follows the
 * controllers ignores this, because its next image says the same. */
void cluster_announce_partition(struct cluster *c, struct uuid topic_id, int32_t count,
                                int32_t partition, uint64_t raft_group);
/* The topic's partitions, including those that this broker knows only from announcements. */
size_t cluster_announced_partitions(const struct cluster *c, const struct cluster_topic *t);
/* The leader of one of the latter. Returns false if none has announced itself. */
bool cluster_announced_leader(const struct cluster *c, const struct cluster_topic *t,
                              size_t partition, int32_t *broker, uint32_t *term);

/* Whether a request should wait for the controllers or for the announcements, because the metadata
 * may be from before a restart. All waiting ends `wait_ms` after the first request began it. */
bool cluster_awaits_catch_up(struct cluster *c, uint64_t now_ms, uint64_t wait_ms);

#endif
