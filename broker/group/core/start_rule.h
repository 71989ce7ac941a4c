/* Decides where a group starts in a partition in which it has no commit.
 *
 * Kafka leaves that to the client's auto.offset.reset, whose default skips to the log end. That is
 * meant for records from before the subscription. A partition that was empty at its assignment, or is
 * newer than the subscription, has none of those, so a group that has commits starts at its log start.
 * In any other partition, it starts where its member was seen to begin (broker/lag/lag_starts.h).
 *
 * The age of a topic needs no clock, because the controllers draw Raft group ids in rising order.
 * A client may resolve its pattern itself, so the coordinator cannot tell a pattern's new topic from
 * one that a deployment has added to a list. Both are new until the group has had START_LEARNING_MS to
 * subscribe to them, and has not.
 *
 * These functions have no effects. broker/group/group_starts.h stores their facts. */
#ifndef FLOTILLA_BROKER_GROUP_CORE_START_RULE_H
#define FLOTILLA_BROKER_GROUP_CORE_START_RULE_H

#include "proto/gen/start_value.h"

enum {
    START_BY_POLICY = -1, /* Kafka's "no offset" */
    /* KafkaJS resolves a pattern only when it starts. Within the default retention, a topic still has
     * its first records. */
    START_LEARNING_MS = 7 * 24 * 3600 * 1000,
};

/* A topic, when the group is first seen to use it. */
struct start_topic_facts {
    bool is_subscribed; /* otherwise the group assigns its own partitions, or has no members now */
    bool has_commits;   /* in this topic */
    uint64_t first_raft_group;
    int32_t partitions_n;
};

struct topic_start_value start_rule_topic(const struct group_start_value *group,
                                          struct start_topic_facts topic);

/* A partition without a commit. The two values are NULL if none is stored. */
struct start_facts {
    bool has_commits; /* in any topic, including one that was deleted */
    int32_t index;
    const struct topic_start_value *topic;
    const struct partition_start_value *partition;
};

/* START_BY_POLICY, or an offset, which may be below the log start offset. */
int64_t start_rule_offset(struct start_facts facts);

/* Whether the log has lost only the committed offset itself. A consumer that has read a whole
 * transaction commits the offset of its marker. */
bool start_rule_may_be_marker(int64_t committed_offset, int64_t log_start_offset);

/* The next value for a group that has members now. If known_raft_group changes, the caller must first
 * store the topics that they subscribe to. */
struct group_start_value start_rule_advance(struct group_start_value group,
                                            uint64_t newest_raft_group, int64_t wall_ms);

#endif
