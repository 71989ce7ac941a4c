/* Stores and reads the facts of core/start_rule.h, from feature level 8. They are records in
 * __consumer_offsets, so they survive a change of the coordinator. They are no commits: they keep no
 * group alive, and go with it.
 *
 * | Record          | Written at                                                              |
 * | group_start     | the group's first OffsetFetch with members, or its first commit         |
 * | topic_start     | the same, in each topic                                                 |
 * | partition_start | an OffsetFetch, first commit or lag survey that finds a partition empty |
 *
 * The survey also writes partition_start when a member waits in a quiet partition, and when the log
 * start has passed a commit, either without an unread record or after the member has seen the error.
 * The sweep adds the first two for a group whose commits are older than the feature level.
 *
 * A struct group_starts is valid within one event-loop iteration. */
#ifndef FLOTILLA_BROKER_GROUP_GROUP_STARTS_H
#define FLOTILLA_BROKER_GROUP_GROUP_STARTS_H

#include "broker/group/core/start_rule.h"
#include "broker/group/group_topics.h"
#include "common/base/array.h"

struct group_starts {
    bool is_asked_by_member; /* the caller may set it: a member with a valid epoch asks */
    /* private */
    struct desk *desk;
    struct slice id;
    const struct ledger_group *stored; /* may be NULL */
    struct group_topics subscribed;    /* its group is NULL if there are no members */
    struct group_start_value value;
    enum { GROUP_START_ABSENT, GROUP_START_STORED, GROUP_START_CHANGED } state;
    ARRAY_OF(struct start_record) records; /* to be written */
};

void group_starts_open(struct group_starts *s, struct desk *d, struct slice group_id);
/* Writes what was noted. Returns whether there was anything, in which case w->cb will run. `w` may be
 * NULL. */
bool group_starts_close(struct group_starts *s, struct coordinator_write *w);

/* ---- reading; what was only noted does not count ---- */

/* START_BY_POLICY, or an offset, which may be below the log start offset. `t` is NULL if this broker knows no
 * topic of that name. The result says nothing about a partition with a commit. */
int64_t group_starts_offset(struct group_starts *s, struct slice name,
                            const struct cluster_topic *t, int32_t partition);
/* Where a consumer with this commit resumes. That is later only if the offsets in between have been
 * deleted, and had no record for it or the group has learned of their loss. */
int64_t group_starts_resume(const struct group_starts *s, const struct cluster_topic *t,
                            int32_t partition, int64_t committed_offset);
/* Visits the partitions that have a start and no commit, except in topics that the members
 * have given up. */
void group_starts_each(struct group_starts *s,
                       void (*each)(void *arg, const struct cluster_topic *t, int32_t partition,
                                    int64_t offset),
                       void *arg);
/* Whether the group has lost offsets with a deleted topic. */
bool group_starts_has_lost_topic(const struct group_starts *s);
/* Whether a member may subscribe to the topic. Always false below the feature level. */
bool group_starts_is_subscribed(struct group_starts *s, struct slice topic);

/* ---- noting ---- */

/* The group subscribes to the topic, or commits in it. Returns whether that is news. */
bool group_starts_note_topic(struct group_starts *s, const struct cluster_topic *t);
/* The log of a partition without a commit starts and ends at `offset`. The caller has seen that the
 * group subscribes to the topic, or commits in it. */
void group_starts_note_empty(struct group_starts *s, const struct cluster_topic *t,
                             int32_t partition, int64_t offset);
/* The member of a partition without a commit has begun at `offset`, and has read nothing. */
void group_starts_note_waiting(struct group_starts *s, const struct cluster_topic *t,
                               int32_t partition, int64_t offset);
/* That member may have fetched at `offset`, which withdraws a later start of the kind above. */
void group_starts_note_fetch(struct group_starts *s, const struct cluster_topic *t,
                             int32_t partition, int64_t offset);
/* The log now starts at `offset`, above the group's commit. Only markers lay in between, or the group
 * has learned of the loss. */
void group_starts_note_passed(struct group_starts *s, const struct cluster_topic *t,
                              int32_t partition, int64_t offset);
/* The group is losing offsets because their topic was deleted. */
void group_starts_note_deleted_topic(struct group_starts *s);
/* Adds missing records, and lets the topics that the members have passed over become old. */
void group_starts_refresh(struct group_starts *s, uint64_t newest_raft_group);
uint64_t group_starts_newest_raft_group(const struct cluster *c);

/* Once an offset is deleted or has expired, the client's policy decides again. Returns true with the
 * record that says so, if one is needed. */
bool group_starts_withdrawal(const struct ledger_group *g, const struct cluster_topic *t,
                             int32_t partition, struct stored *out);
/* The same, as part of `s`. */
void group_starts_withdraw(struct group_starts *s, const struct cluster_topic *t,
                           int32_t partition);

/* Whether that record of ledger_next_start is about a deleted topic. */
bool group_starts_is_obsolete(const struct cluster *c, const struct coordinator_key *key);

#endif
