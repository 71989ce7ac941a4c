/* Finds the history of a partition, which a share group without share.auto.offset.reset leaves out:
 *
 * 1. It is what other share groups have finished, including deleted ones. A record that was only
 *    delivered, purged, or acknowledged by `flotilla consume` is no history. Neither is the work
 *    of a connected group in its first minute, so services that start together all get the backlog.
 * 2. If no share group has used the partition, it ends at the highest commit of a consumer group,
 *    apart from the commits of `flotilla consume`.
 *
 * The coordinator does not ask for it if the subscription is older than the topic (share_topics.h).
 *
 * Owned by its starter and used only on the event loop, at the partition's leader. */
#ifndef FLOTILLA_BROKER_SHARE_SHARE_READERS_H
#define FLOTILLA_BROKER_SHARE_SHARE_READERS_H

#include "broker/share/share_impl.h"

/* The group has just been initialized. */
void share_readers_note_start(struct share_delivery *d, const struct share_change *change);
/* Step 1. False: no share group has used the partition. */
bool share_readers_add_history(const struct share_partition *sp, struct offset_set *history);
/* Replaces both steps with queue retention, which keeps a job until every group has finished it. */
void share_readers_add_queue_history(const struct share_partition *sp, struct offset_set *history);

/* Step 2. */
struct share_readers {
    struct share_service *service;
    struct partition *partition;
    int64_t read_offset; /* of the furthest consumer group so far */
    /* OK: the coordinators have answered. Otherwise the start is unknown.
     * The partition is held until the callback returns. */
    void (*cb)(struct share_readers *r, enum status result);
    /* private */
    struct leader_call call;
};

/* Asks each partition of __consumer_offsets in turn. False: this broker does not know that topic. */
bool share_readers_start(struct share_readers *r);

#endif
