/* The members of one share group: what they subscribe to, what they should read (their target), and
 * what they were last told (their assignment). Members share partitions, so nothing is revoked: a
 * member gets its whole target at its next heartbeat.
 *
 * There are no effects here. The group's coordinator owns the struct and stores its changes. */
#ifndef FLOTILLA_BROKER_GROUP_SHARE_SHARE_MEMBERS_H
#define FLOTILLA_BROKER_GROUP_SHARE_SHARE_MEMBERS_H

#include "broker/group/core/partition_set.h"
#include "broker/group/share/share_topics.h"
#include "common/base/deadlines.h"

/* A topic name that at least one member subscribes to. */
struct share_subscribed {
    struct slice name;
    uint32_t members_n;
    /* private */
    struct share_member **members; /* while the targets are computed */
    UT_hash_handle hh;
};

struct share_member {
    struct slice id;
    int32_t epoch, previous_epoch; /* 0 until its first assignment */
    struct buf *metadata;          /* an encoded share_member_value */
    struct share_subscribed **topics;
    uint32_t topics_n;
    struct partition_set assigned, target;
    struct deadline session; /* in milliseconds */
    /* private */
    struct partition_set next_target;
    size_t bytes;
    UT_hash_handle hh;
};

struct share_members {
    int32_t epoch;        /* of the group; rises when members, subscriptions or partitions change */
    int32_t target_epoch; /* for which the targets were computed */
    uint32_t n;
    size_t bytes;
    bool has_new_topic; /* is subscribed to; the owner clears it */
    /* private */
    struct share_member *by_id;
    struct share_subscribed *subscribed;
    struct deadlines sessions;
};

void share_members_init(struct share_members *all);
void share_members_close(struct share_members *all);

struct share_member *share_members_find(const struct share_members *all, struct slice id);
/* In the order in which they joined. NULL begins and ends. */
struct share_member *share_members_next(const struct share_members *all,
                                        const struct share_member *after);
const struct share_subscribed *share_members_next_topic(const struct share_members *all,
                                                        const struct share_subscribed *after);

/* The id must not be empty. share_members_update must follow. */
struct share_member *share_members_add(struct share_members *all, struct slice id);
void share_members_remove(struct share_members *all, struct share_member *m);
void share_members_raise_epoch(struct share_members *all);

enum share_member_update { SHARE_MEMBER_SAME, SHARE_MEMBER_NEW_DETAILS, SHARE_MEMBER_NEW_TOPICS };
/* Replaces the member's metadata, whose topic names must be sorted and distinct. */
enum share_member_update share_members_update(struct share_members *all, struct share_member *m,
                                              const struct share_member_value *metadata);
/* False if the arena is full. The texts are valid until the next update. */
bool share_member_metadata(const struct share_member *m, struct arena *a,
                           struct share_member_value *out);

/* ---- sessions ---- */

void share_members_extend(struct share_members *all, struct share_member *m, uint64_t until_ms);
/* The member whose session ends first, or NULL. */
struct share_member *share_members_first_to_expire(const struct share_members *all);

/* ---- assignments ---- */

/* Computes every target from the READY partitions. Returns whether any target has changed. */
bool share_members_assign(struct share_members *all, const struct share_topics *topics);
/* Makes the member's target its assignment. `known_epoch` is the one in its heartbeat, which stays
 * valid in case the response is lost. Returns false if it is in the target's epoch already. */
bool share_members_advance(struct share_members *all, struct share_member *m, int32_t known_epoch);
/* Restores a stored assignment, which is also the target until the next share_members_assign. */
void share_members_load_assignment(struct share_members *all, struct share_member *m,
                                   const struct share_assignment_value *stored);
/* False if the arena is full. */
bool share_member_assignment(const struct share_member *m, struct arena *a,
                             struct share_assignment_value *out);

#endif
