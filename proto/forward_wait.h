/* Why a partition's leader cannot forward records (broker/forwarding/forwarder.h). Heartbeats carry
 * these numbers to `flotilla cluster status`. */
#ifndef FLOTILLA_PROTO_FORWARD_WAIT_H
#define FLOTILLA_PROTO_FORWARD_WAIT_H

enum forward_wait {
    FORWARD_WAIT_NONE = 0,
    FORWARD_WAIT_TARGET_MISSING = 1,
    FORWARD_WAIT_PARTITION_MISSING = 2,
    FORWARD_WAIT_TARGET_REFUSES = 3,
    FORWARD_WAIT_TARGET_FULL = 4,
    FORWARD_WAIT_TARGET_UNDER_REPLICATED = 5,
    FORWARD_WAIT_TARGET_UNAVAILABLE = 6,
    FORWARD_WAIT_SOURCE_UNREADABLE = 7,
    FORWARD_WAIT_TARGET_MISNAMED = 8,
    FORWARD_WAIT_OWNER_DENIED = 9,
    FORWARD_WAIT_CHECK_TOPIC_MISSING = 10,
    FORWARD_WAIT_FILTER_INVALID = 11,
    FORWARD_WAIT_SUBSCRIPTION_INVALID = 12,
    FORWARD_WAIT_FEED_GROUP_UNAVAILABLE = 13,
};

/* A word for JSON and logs, and a clause for people. Both accept the numbers of newer versions. */
const char *forward_wait_name(int wait);
const char *forward_wait_text(int wait);

#endif
