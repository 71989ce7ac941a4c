/* The partitions in which one share group has delivery state, and the changes to that state which
 * the partitions' leaders have not confirmed yet. Only a READY partition is assigned to members.
 *
 * This is plain bookkeeping without effects. The group's coordinator owns it, stores it as one
 * record, and makes the calls that it lists as pending (broker/group/share_calls.h). */
#ifndef FLOTILLA_BROKER_GROUP_SHARE_SHARE_TOPICS_H
#define FLOTILLA_BROKER_GROUP_SHARE_SHARE_TOPICS_H

#include "broker/metadata/cluster.h"
#include "common/base/array.h"
#include "proto/gen/share_group_value.h"

/* The values of start_offset that are not offsets. They are stored. */
enum {
    SHARE_START_UNLESS_KNOWN = -1, /* by share.auto.offset.reset, unless the partition has state */
    SHARE_START_DEFAULT = -2,      /* by share.auto.offset.reset, replacing any state */
    SHARE_START_QUEUE = -3, /* at the beginning, unless the partition has state. Feature level 5. */
};

enum { SHARE_AWAITED_TOPICS_MAX = 256 }; /* more: the oldest is forgotten */

enum share_slot_state {
    SHARE_SLOT_ABSENT,  /* the leader has confirmed the deletion */
    SHARE_SLOT_PENDING, /* a change awaits the leader's confirmation */
    SHARE_SLOT_READY,
};

/* One partition. */
struct share_slot {
    enum share_slot_state state;
    bool is_refused;       /* it is PENDING, and its leader had no room for the group; not stored */
    int64_t start_offset;  /* while it is PENDING, unless the topic's state is being deleted */
    int64_t source_offset; /* of a provisional topic: the source's safe start offset, or 0 */
    /* What a mirror's source has finished above each of the two, encoded (common/base/offset_set.h).
     * Either may be NULL. Feature level 6. */
    struct buf *finished, *source_finished;
};

struct share_topic {
    struct uuid topic_id;
    struct slice name;
    bool is_deleting;    /* the group's state, not the topic; no slot is READY */
    bool is_provisional; /* this cluster is a standby, and a switch returns to the source offsets */
    struct share_slot *slots; /* by partition number */
    uint32_t slots_n, pending_n, refused_n;
    /* private */
    UT_hash_handle by_name, by_id;
};

/* A zeroed struct is empty. Its owner reads all fields, and clears the two flags. */
struct share_topics {
    int64_t state_epoch;       /* which the calls for all pending slots carry */
    uint64_t metadata_version; /* every topic here was created by this version of the metadata */
    uint64_t ready_version;    /* changes whenever the set of READY slots does */
    size_t pending_n, bytes;
    bool is_dirty;    /* it differs from the last record */
    bool needs_epoch; /* something new is pending, which the current epoch must not carry */
    /* private */
    struct share_topic *by_name, *by_id;
    ARRAY_OF(int64_t) awaited; /* hashes of names, oldest first; stored from feature level 8 */
};

void share_topics_close(struct share_topics *all);
/* Into an empty struct. Entries that make no sense are skipped. */
void share_topics_load(struct share_topics *all, const struct share_topics_value *stored);
/* The arena must have no limit. The names stay owned by `all`. */
void share_topics_store(const struct share_topics *all, struct arena *a,
                        struct share_topics_value *out);

const struct share_topic *share_topics_find(const struct share_topics *all, struct slice name);
/* NULL begins and ends. */
const struct share_topic *share_topics_next(const struct share_topics *all,
                                            const struct share_topic *after);

/* The group reads a topic of this name, but none exists. The next one will be newer than the
 * subscription, so it has no history to skip. The group awaits it until it has state there. */
void share_topics_await(struct share_topics *all, struct slice name);
bool share_topics_awaits(const struct share_topics *all, struct slice name);

/* Forgets the topics that were deleted, and awaits their names. Returns false if this broker's metadata
 * is older than that of an earlier coordinator. Only after it has returned true may a topic of `c` be
 * passed below. */
bool share_topics_check(struct share_topics *all, const struct cluster *c);
/* Makes the partitions pending that have no slot yet, unless the topic's state is being deleted. */
void share_topics_initialize(struct share_topics *all, const struct cluster *c,
                             const struct cluster_topic *topic);
/* Also initializes the topic's other partitions. Its state must not be being deleted. */
void share_topics_reset(struct share_topics *all, const struct cluster *c,
                        const struct cluster_topic *topic, int32_t partition, int64_t start_offset);
/* After share_topics_reset: these encoded offsets stay finished. */
void share_topics_keep_finished(struct share_topics *all, const struct share_topic *topic,
                                int32_t partition, struct slice finished);
/* Initializes a queue's partitions. The named one is asked even if it is READY, because a forced
 * recovery may have lost its state. */
void share_topics_open_queue(struct share_topics *all, const struct cluster *c,
                             const struct cluster_topic *topic, int32_t partition);
/* Gives the partitions that have no slot yet SHARE_START_QUEUE. If the topic's state is being deleted, it
 * takes that back, and the partitions that still have their state keep it. */
void share_topics_open_feed(struct share_topics *all, const struct cluster *c,
                            const struct cluster_topic *topic);
void share_topics_delete(struct share_topics *all, const struct share_topic *topic);
/* A change sets the topic's source offsets to 0. */
void share_topics_set_provisional(struct share_topics *all, const struct share_topic *topic,
                                  bool is_provisional);
void share_topics_set_source(struct share_topics *all, const struct share_topic *topic,
                             int32_t partition, int64_t source_offset, struct slice finished);
/* Resets the provisional topics to their source offsets. */
void share_topics_undo_drill(struct share_topics *all);
/* The leader has carried out what is pending for the partition. */
void share_topics_confirm(struct share_topics *all, struct uuid topic_id, int32_t partition);
/* The leader has no room for another group. The partition stays pending. */
void share_topics_refuse(struct share_topics *all, struct uuid topic_id, int32_t partition);

#endif
