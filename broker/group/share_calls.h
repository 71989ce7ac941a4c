/* The calls with which a share group's coordinator has the leaders of its partitions create, reset
 * or delete the group's delivery state: one for each pending slot. The leader channel repeats a
 * call until it gets a reply.
 *
 * Owned by the group and used only on the event loop. */
#ifndef FLOTILLA_BROKER_GROUP_SHARE_CALLS_H
#define FLOTILLA_BROKER_GROUP_SHARE_CALLS_H

#include "broker/coordinator/leader_channel.h"
#include "broker/group/share/share_topics.h"
#include "proto/gen/share_calls.h"

struct share_calls;

struct share_calls_reply {
    struct uuid topic_id;
    int32_t partition;
    enum kafka_error error;
    int64_t state_epoch; /* of the partition; -1 if it did not say */
};

struct share_calls_opts {
    struct leader_channel *channel;
    /* These five are read only during share_calls_start. */
    struct slice group_id;
    const struct group_config *config;
    int64_t wall_ms;
    uint64_t metadata_version;
    const struct share_topics *topics;
    /* Runs once for each call, never from inside share_calls_start. It may free the calls. */
    void (*on_reply)(void *owner, const struct share_calls_reply *reply);
    void *owner;
};

struct share_calls *share_calls_start(const struct share_calls_opts *opts);
/* Cancels the calls that have no reply. Here and below, `calls` may be NULL. */
void share_calls_free(struct share_calls *calls);
size_t share_calls_bytes(const struct share_calls *calls);

/* The body of a LEADER_CALL_SHARE. */
struct buf *share_calls_encode(const struct share_call *call);

#endif
