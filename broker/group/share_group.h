/* Share groups (KIP-932) at their coordinator: membership, assignment, and the creation, reset and
 * deletion of their delivery state, which lives in the partitions that they read.
 *
 * A group is in memory while it has members or unfinished work, and is otherwise only in the ledger.
 * It is owned by its desk and used only on the event loop.
 *
 * A function that starts a request returns NONE if the request's callback will run. Otherwise it
 * returns the error: GROUP_ID_NOT_FOUND also for a group of another type, and
 * COORDINATOR_LOAD_IN_PROGRESS if the client should try again soon. */
#ifndef FLOTILLA_BROKER_GROUP_SHARE_GROUP_H
#define FLOTILLA_BROKER_GROUP_SHARE_GROUP_H

#include "broker/group/coordinator.h"
#include "broker/group/share/share_members.h"
#include "proto/gen/share_group_heartbeat.h"

#define SHARE_PROTOCOL_TYPE "share"

struct share_group;

/* For the desk: it has opened; it is about to be freed. */
void share_groups_open(struct desk *d);
void share_groups_close(struct desk *d);

/* A request that waits. Its memory must stay until the callback. */
struct share_wait {
    /* Runs exactly once, never from inside the function that started the request. With NONE, the
     * request's changes are committed. MESSAGE_TOO_LARGE: they could not be stored. */
    void (*cb)(struct share_wait *w, enum kafka_error result);
    /* private */
    bool (*is_ready)(const struct share_group *g, const struct share_wait *w);
    enum kafka_error (*proceed)(struct share_group *g, struct share_wait *w);
    uint64_t until_ms;
    uint64_t own_write;    /* the number of the write with the request's own change; 0: none */
    uint64_t write_number; /* of the last write that it waits for */
    enum kafka_error result;
    struct list node;
};

/* ---- members ---- */

struct share_heartbeat {
    struct share_wait wait;
    const struct share_group_heartbeat_request *q; /* valid; its topic names get sorted */
    struct slice client_id, client_host;
    struct arena *arena;                     /* for the response */
    struct share_group_heartbeat_response a; /* if the result is NONE */
};

/* The errors also include UNKNOWN_MEMBER_ID, FENCED_MEMBER_EPOCH and GROUP_MAX_SIZE_REACHED. */
enum kafka_error share_group_heartbeat(struct desk *d, struct share_heartbeat *h);
/* Removes all members, unless the group is being loaded again. */
void share_group_evict(struct desk *d, struct slice group_id);

/* ---- administration; a group with members gives NON_EMPTY_GROUP ---- */

struct share_offsets_item {
    struct slice topic;
    int32_t partition;    /* only for a reset */
    int64_t start_offset; /* likewise; negative: by share.auto.offset.reset */
    /* An item that comes with an error is skipped. UNKNOWN_TOPIC_OR_PARTITION: it does not exist, or
     * there is no state to delete. REQUEST_TIMED_OUT: the change is stored, and takes effect when
     * the partition's leader confirms it. GROUP_MAX_SIZE_REACHED: the same, once the partition has
     * room for another group. */
    enum kafka_error error;
    struct slice finished; /* only for a copy: as in struct share_slot */
};

struct share_offsets_change {
    struct share_wait wait;
    struct slice group_id;
    struct share_offsets_item *items;
    uint32_t n;
};

/* Creates the group if it does not exist. */
enum kafka_error share_group_reset_offsets(struct desk *d, struct share_offsets_change *c);
/* A reset for mirrors and restores. The other partitions of a topic that is new to the group start at
 * their beginning, because they may have been added since the original group last ran.
 * BARRIER_DELETED deletes a topic's state, and a group that is left without any. While the group has
 * members, only the source offsets of its provisional topics change. */
enum kafka_error share_group_copy_offsets(struct desk *d, struct share_offsets_change *c);
/* Creates the state of a queue, also while the group has members, and waits for the one item's
 * partition. Existing state stays, and cannot be deleted while the topic is the group's queue. */
enum kafka_error share_group_open_queue(struct desk *d, struct share_offsets_change *c);
/* Whether the feed group's queue is a mirror's copy. Only that mirror may then change the group. */
bool share_feed_is_mirrored(const struct cluster *c, struct slice group_id);
enum drill_outcome { DRILL_UNDONE, DRILL_KEPT };
/* Starts a write after which only the topics that a standby still copies for the group are provisional.
 * To undo the drill, it also evicts the members. False: try again later. */
bool share_group_end_drill(struct desk *d, struct slice group_id, enum drill_outcome outcome);
enum kafka_error share_group_delete_offsets(struct desk *d, struct share_offsets_change *c);
/* Deletes the state in all partitions, and then the group. The result is COORDINATOR_NOT_AVAILABLE
 * if a partition does not confirm in time; the group then stays. */
enum kafka_error share_group_delete(struct desk *d, struct slice group_id, struct share_wait *w);
/* For a group without members: forgets deleted topics, initializes added partitions, and deletes the
 * group if it has long had no state, or is that of a deleted queue. */
void share_group_sweep(struct desk *d, struct slice group_id);

/* ---- looking; results are valid in this loop iteration ---- */

/* Whether the id is taken by a share group. */
bool share_group_has_id(const struct desk *d, struct slice group_id);
/* The number of members, without loading the group. */
uint32_t share_group_size(const struct desk *d, struct slice group_id);
/* Finds an existing group, and loads it if necessary. */
enum kafka_error share_group_open(struct desk *d, struct slice group_id, struct share_group **out);
/* The group's delivery state in one partition. */
struct share_presence {
    bool exists;                  /* true also if that cannot be told now */
    int64_t source_offset;        /* -1 unless it is provisional */
    struct slice source_finished; /* as in struct share_slot */
};
struct share_presence share_group_presence(struct desk *d, struct slice group_id,
                                           const struct cluster_topic *t, int32_t partition);
const struct share_members *share_group_members(const struct share_group *g);
const struct share_topics *share_group_topics(const struct share_group *g);

#endif
