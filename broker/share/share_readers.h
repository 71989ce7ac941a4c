/* Finds out whether any group has read a partition's topic. A share group that sets no start skips
 * only the records of such a topic.
 *
 * Owned by its starter and used only on the event loop, at the partition's leader. */
#ifndef FLOTILLA_BROKER_SHARE_SHARE_READERS_H
#define FLOTILLA_BROKER_SHARE_SHARE_READERS_H

#include "broker/share/share_impl.h"

struct share_readers {
    struct share_service *service;
    struct partition *partition;
    /* OK: a consumer group has committed in the topic. NOT_FOUND: none has. Otherwise it is unknown.
     * The partition is held until the callback returns. */
    void (*cb)(struct share_readers *r, enum status result);
    /* private */
    struct leader_call call;
};

/* Whether a share group, even one that was deleted lately, has passed a record of the partition. */
bool share_readers_include_share_group(const struct partition *p);
/* Asks each partition of __consumer_offsets in turn. False: this broker does not know that topic. */
bool share_readers_start(struct share_readers *r);

#endif
