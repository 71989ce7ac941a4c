#include "broker/group/core/start_rule.h"
#include "tests/lib/c/test.h"

static const struct group_start_value subscribed_at_10 = { .known_raft_group = 10,
                                                           .next_raft_group = 10 };

static int32_t first_new(struct start_topic_facts topic)
{
    topic.partitions_n = 4;
    return start_rule_topic(&subscribed_at_10, topic).first_new_partition;
}

TEST(only_a_subscribed_topic_without_commits_can_be_new_as_a_whole)
{
    assert_int_equal(first_new((struct start_topic_facts){ .is_subscribed = true,
                                                           .first_raft_group = 11 }),
                     0);
    assert_int_equal(first_new((struct start_topic_facts){ .is_subscribed = true,
                                                           .first_raft_group = 10 }),
                     4);
    assert_int_equal(first_new((struct start_topic_facts){ .first_raft_group = 11 }), 4);
    assert_int_equal(first_new((struct start_topic_facts){
                         .is_subscribed = true, .has_commits = true, .first_raft_group = 11 }),
                     4);
}

TEST(a_new_or_empty_partition_has_a_start_only_in_a_group_with_commits)
{
    const struct topic_start_value topic = { .first_new_partition = 2 };
    const struct partition_start_value empty = { .offset = 7 }, deleted = { .offset = START_BY_POLICY };
    assert_int_equal(start_rule_offset((struct start_facts){ true, 2, &topic, NULL }), 0);
    assert_int_equal(start_rule_offset((struct start_facts){ true, 1, &topic, NULL }),
                     START_BY_POLICY);
    assert_int_equal(start_rule_offset((struct start_facts){ true, 1, &topic, &empty }), 7);
    assert_int_equal(start_rule_offset((struct start_facts){ true, 2, &topic, &deleted }),
                     START_BY_POLICY);
    assert_int_equal(start_rule_offset((struct start_facts){ true, 2, NULL, NULL }),
                     START_BY_POLICY);
    assert_int_equal(start_rule_offset((struct start_facts){ false, 2, &topic, &empty }),
                     START_BY_POLICY);
}

TEST(a_topic_stays_new_for_the_whole_learning_time_after_it_was_first_seen)
{
    const int64_t seen_ms = 50 * (int64_t)START_LEARNING_MS;
    struct group_start_value v = start_rule_advance(subscribed_at_10, 11, seen_ms);
    v = start_rule_advance(v, 12, seen_ms + START_LEARNING_MS - 1);
    assert_int_equal(v.known_raft_group, 10);
    v = start_rule_advance(v, 12, seen_ms + START_LEARNING_MS);
    assert_int_equal(v.known_raft_group, 11);
    v = start_rule_advance(v, 12, seen_ms + START_LEARNING_MS + 1);
    assert_int_equal(v.known_raft_group, 11);
}
