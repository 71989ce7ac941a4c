#include "broker/group/core/start_rule.h"

/* Commits in an unknown topic come from a mirror, a restore or an earlier release. Such a topic has
 * a history that the group may have skipped on purpose. */
struct topic_start_value start_rule_topic(const struct group_start_value *group,
                                          struct start_topic_facts topic)
{
    bool is_new = topic.is_subscribed && !topic.has_commits &&
                  topic.first_raft_group > group->known_raft_group;
    return (struct topic_start_value){ .first_new_partition = is_new ? 0 : topic.partitions_n };
}

int64_t start_rule_offset(struct start_facts facts)
{
    if (!facts.has_commits) return START_BY_POLICY;
    if (facts.partition != NULL) return facts.partition->offset;
    bool is_new = facts.topic != NULL && facts.index >= facts.topic->first_new_partition;
    return is_new ? 0 : START_BY_POLICY;
}

bool start_rule_may_be_marker(int64_t committed_offset, int64_t log_start_offset)
{
    return committed_offset >= 0 && committed_offset == log_start_offset - 1;
}

struct group_start_value start_rule_advance(struct group_start_value group,
                                            uint64_t newest_raft_group, int64_t wall_ms)
{
    if (wall_ms - group.next_since_ms >= START_LEARNING_MS)
        group.known_raft_group = group.next_raft_group;
    if (group.known_raft_group == group.next_raft_group &&
        newest_raft_group > group.next_raft_group) {
        group.next_raft_group = newest_raft_group;
        group.next_since_ms = wall_ms;
    }
    return group;
}
