/* Finds where a share group that sets no start begins in a partition: behind what the furthest existing
 * group has read, because that is the topic's history. A group that has taken only a look, which is at
 * most one poll and less than half of the records, makes no history.
 *
 * Owned by its starter and used only on the event loop, at the partition's leader. */
#ifndef FLOTILLA_BROKER_SHARE_SHARE_READERS_H
#define FLOTILLA_BROKER_SHARE_SHARE_READERS_H

#include "broker/share/share_impl.h"

struct share_readers {
    struct share_service *service;
    struct partition *partition;
    int64_t read_offset; /* of the furthest group so far */
    /* OK: the coordinators have answered. Otherwise the start is unknown.
     * The partition is held until the callback returns. */
    void (*cb)(struct share_readers *r, enum status result);
    /* private */
    struct leader_call call;
};

/* Asks each partition of __consumer_offsets in turn. False: this broker does not know that topic. */
bool share_readers_start(struct share_readers *r);
/* The result. */
int64_t share_readers_start_offset(const struct share_readers *r);

#endif
