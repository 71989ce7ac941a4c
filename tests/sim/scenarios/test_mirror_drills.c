/* Trial consumers on a standby, and what a switch leaves of their progress. */
#include "proto/gen/delete_share_group_offsets.h"
#include "proto/gen/offset_commit.h"
#include "proto/gen/offset_delete.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/mirrored_group_story.h"
#include "tests/sim/cluster/share_consumer.h"
#include "tests/sim/cluster/sim_operator.h"

TEST_FIXTURE(set_up, mirror_story_end)

static void drill(void)
{
    become_standby();
    commit(TARGET, "t", 9);
    assert_int_equal(position(), 9);
}

TEST(drill_raises_no_alarm_and_a_failover_resumes_at_the_lower_offset)
{
    drill();
    commit(TARGET, "u", 1);
    commit(SOURCE, "t", 4);
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    assert_int_equal(findings().n, 0);
    flotilla_kill(t.source.f, BROKER(1), SIM_POWER_LOSS);
    flotilla_stop(t.target.f, BROKER(1));
    flotilla_start(t.target.f, BROKER(1));
    assert_int_equal(copied("t"), 9);
    assert_int_equal(heartbeat(TARGET, JOIN), 0); /* killed before it can leave */
    fail_over();
    assert_int_equal(position(), 4);
    assert_int_equal(copied("u"), 1);
}

TEST(promotion_undoes_a_drill_and_later_commits_are_final)
{
    drill();
    promote();
    assert_int_equal(position(), 2);
    commit(TARGET, "t", 7);
    commit(SOURCE, "u", 3); /* this consumer moves later */
    restart_standby();
    assert_int_equal(position(), 7);
    assert_int_equal(copied("u"), 3);
}

TEST(a_promoted_group_starts_at_the_beginning_of_a_topic_that_is_newer_than_its_copy)
{
    struct offset_fetch_topic topic = { .name = slice_of_text("later"),
                                        .partition_indexes = { .at = &(int32_t){ 0 }, .n = 1 } };
    struct offset_fetch_request fetch = { .group_id = slice_of_text("g"),
                                          .topics = { .at = &topic, .n = 1 } };
    struct offset_fetch_response fetched;
    struct consumer_group_heartbeat_request join;
    struct consumer_group_heartbeat_response joined;
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    fill(SOURCE, "later", 1);
    await_state("later", DESCRIBE_MIRRORS_STATE_MIRRORING);
    promote();
    await_state("later", DESCRIBE_MIRRORS_STATE_PROMOTED);
    consumer_group_heartbeat_request_init(&join);
    join.group_id = join.member_id = fetch.group_id;
    join.rebalance_timeout_ms = PATIENCE_MS;
    join.subscribed_topic_names = words_of("later");
    join.topic_partitions.is_null = false;
    EVENTUALLY(heartbeat(TARGET, JOIN) == 0);
    CALL(TARGET, 1, API_CONSUMER_GROUP_HEARTBEAT, consumer_group_heartbeat, 1, &join, &joined);
    assert_int_equal(joined.error_code, 0);
    CALL(TARGET, 1, API_OFFSET_FETCH, offset_fetch, 7, &fetch, &fetched);
    assert_int_equal(fetched.topics.at->partitions.at->committed_offset, 0);
}

TEST(deleting_the_mirror_undoes_a_drill)
{
    drill();
    delete_mirror_and_keep_topics();
    assert_int_equal(position(), 2);
}

TEST(promoted_group_keeps_its_commits)
{
    drill();
    act_on_groups(ALTER_MIRROR_ACTION_TAKE_OVER_GROUPS, "g");
    flotilla_run(t.target.f, 2000);
    delete_mirror_and_keep_topics();
    assert_int_equal(position(), 9);
}

TEST(source_that_passes_a_drill_replaces_it)
{
    drill();
    commit(SOURCE, "t", 10);
    EVENTUALLY(copied("t") == 10);
}

TEST(drill_before_the_standby_or_the_group_existed_is_undone)
{
    commit(TARGET, "t", 9);
    become_standby();
    mirror_offsets_commit(TARGET, "ours", "t", 0, 8);
    mirror_offsets_commit(TARGET, "late", "t", 0, 8);
    mirror_offsets_commit(TARGET, "late", "u", 0, 8);
    mirror_offsets_commit(SOURCE, "late", "t", 0, 3);
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    fail_over();
    assert_int_equal(position(), 2);
    assert_int_equal(mirror_offsets_read(TARGET, "ours", "t", 0), 0);
    assert_int_equal(mirror_offsets_read(TARGET, "late", "t", 0), 3);
    assert_int_equal(mirror_offsets_read(TARGET, "late", "u", 0), 0);
}

TEST(drill_does_not_keep_an_offset_that_the_source_has_deleted)
{
    drill();
    delete_source_group();
    EVENTUALLY(copied("u") == -1);
    fail_over();
    assert_int_equal(position(), 0);
}

TEST(drill_of_a_group_that_has_not_committed_at_the_source_is_undone)
{
    delete_source_group();
    flotilla_run(t.target.f, 2 * TWO_ROUNDS_MS); /* until its mark is erased */
    assert_int_equal(heartbeat(SOURCE, JOIN), 0);
    drill();
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    fail_over();
    assert_int_equal(position(), 0);
}

static int16_t delete_copied_group(const char *id)
{
    struct delete_groups_request q = { .groups_names = words_of(id) };
    struct delete_groups_response a;
    CALL(TARGET, 1, API_DELETE_GROUPS, delete_groups, 2, &q, &a);
    return a.results.at->error_code;
}

TEST(standby_refuses_to_delete_the_offsets_that_a_switch_needs)
{
    struct offset_delete_request q = { .group_id = slice_of_text("g") };
    struct offset_delete_response a;
    struct delete_share_group_offsets_request share_q = { .group_id = slice_of_text("s") };
    struct delete_share_group_offsets_response share_a;
    drill();
    share_consumer_reset(&(struct share_consumer){ SOURCE, "s", .topic = "t" }, 4);
    mirror_offsets_commit(TARGET, "ours", "t", 0, 8);
    EVENTUALLY(share_consumer_start_offset(&(struct share_consumer){ TARGET, "s", .topic = "t" }) ==
               4);
    flotilla_kill(t.source.f, BROKER(1), SIM_POWER_LOSS);
    restart_standby();
    assert_int_equal(delete_copied_group("g"), KAFKA_POLICY_VIOLATION);
    assert_int_equal(delete_copied_group("s"), KAFKA_POLICY_VIOLATION);
    CALL(TARGET, 1, API_OFFSET_DELETE, offset_delete, 0, &q, &a);
    assert_int_equal(a.error_code, KAFKA_POLICY_VIOLATION);
    CALL(TARGET, 1, API_DELETE_SHARE_GROUP_OFFSETS, delete_share_group_offsets, 0, &share_q,
         &share_a);
    assert_int_equal(share_a.error_code, KAFKA_POLICY_VIOLATION);
    assert_int_equal(delete_copied_group("ours"), 0);
    fail_over();
    assert_int_equal(position(), 2);
    assert_int_equal(delete_copied_group("g"), 0);
}

TEST(group_that_is_deleted_after_a_promotion_is_not_copied_again)
{
    become_standby();
    promote();
    assert_int_equal(delete_copied_group("g"), 0);
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    assert_int_equal(copied("t"), -1);
    assert_int_equal(findings().n, 0);
}

TEST(dry_run_of_a_deletion_knows_the_refusal_of_a_standby)
{
    struct sim_operator op = { TARGET->f, .admin = TARGET->admin };
    assert_int_equal(operator_runs(&op, "group delete g --dry-run"), 0);
    become_standby();
    assert_int_equal(operator_runs(&op, "group delete g --dry-run"), 1);
    assert_int_equal(operator_runs(&op, "group delete-offsets g t --dry-run"), 1);
    expect_words(slice_of_text(op.error), "this standby needs its offsets");
    assert_int_equal(copied("t"), 2);
}

static int16_t commit_as(const char *member, int32_t epoch, int64_t offset)
{
    struct offset_commit_partition p = { .committed_offset = offset };
    struct offset_commit_topic topic = { .name = slice_of_text("t"),
                                         .partitions = { .at = &p, .n = 1 } };
    struct offset_commit_request q;
    struct offset_commit_response a;
    offset_commit_request_init(&q);
    q.group_id = slice_of_text("g");
    q.member_id = slice_of_text(member);
    q.generation_id_or_member_epoch = epoch;
    q.topics = (struct offset_commit_topic_array){ .at = &topic, .n = 1 };
    CALL(TARGET, 1, API_OFFSET_COMMIT, offset_commit, 9, &q, &a);
    return a.topics.at->partitions.at->error_code;
}

static int16_t commit_as_member(int64_t offset)
{
    return commit_as("g", consumer_epoch, offset);
}

static void expect_trial_member_fenced_by(void (*switch_over)(void))
{
    become_standby();
    assert_int_equal(heartbeat(TARGET, JOIN), 0);
    switch_over();
    assert_int_not_equal(commit_as_member(9), 0);
    EVENTUALLY(commit_as_member(9) == KAFKA_UNKNOWN_MEMBER_ID);
    assert_int_equal(position(), 2);
    EVENTUALLY(heartbeat(TARGET, JOIN) == 0);
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    assert_int_equal(commit_as_member(5), 0);
    assert_int_equal(position(), 5);
}

TEST(trial_member_cannot_commit_after_a_failover)
{
    expect_trial_member_fenced_by(fail_over);
}

TEST(trial_member_cannot_commit_after_a_promotion)
{
    expect_trial_member_fenced_by(promote);
}

TEST(trial_member_cannot_commit_after_the_deletion_of_the_mirror)
{
    expect_trial_member_fenced_by(delete_mirror_and_keep_topics);
}

TEST(trial_member_cannot_commit_after_a_deletion_that_its_coordinator_missed)
{
    expect_trial_member_fenced_by(delete_mirror_while_the_coordinator_is_down);
}

TEST(member_of_a_promoted_group_stays_across_the_switch)
{
    become_standby();
    assert_int_equal(heartbeat(TARGET, JOIN), 0);
    act_on_groups(ALTER_MIRROR_ACTION_TAKE_OVER_GROUPS, "g");
    fail_over();
    assert_int_equal(commit_as_member(9), 0);
}

TEST(trial_member_cannot_commit_after_the_switch_of_its_topic)
{
    expect_trial_member_fenced_by(promote_one_topic);
}

TEST(consumer_that_reads_only_a_local_topic_keeps_its_commits)
{
    become_standby();
    fill(TARGET, "local", 1);
    commit(TARGET, "local", 7);
    fail_over();
    commit(TARGET, "local", 8);
    assert_int_equal(copied("local"), 8);
}

/* ---- consumers that assign their own partitions ---- */

static void expect_assigned_consumer_fenced_by(void (*switch_over)(void))
{
    become_standby();
    assert_int_equal(position(), 2);
    switch_over();
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    assert_int_equal(commit_as("", -1, 9), KAFKA_UNKNOWN_MEMBER_ID);
    assert_int_equal(commit_as("", -1, 9), KAFKA_UNKNOWN_MEMBER_ID);
    assert_int_equal(position(), 2);
    assert_int_equal(commit_as("", -1, 5), 0);
    assert_int_equal(position(), 5);
}

TEST(assigned_trial_consumer_cannot_commit_after_a_failover)
{
    expect_assigned_consumer_fenced_by(fail_over);
}

TEST(assigned_trial_consumer_cannot_commit_after_the_switch_of_its_topic)
{
    expect_assigned_consumer_fenced_by(promote_one_topic);
}

TEST(assigned_trial_consumer_cannot_commit_after_the_deletion_of_the_mirror)
{
    expect_assigned_consumer_fenced_by(delete_mirror_and_keep_topics);
}

TEST(assigned_consumer_of_a_promoted_group_goes_on_across_the_switch)
{
    drill();
    act_on_groups(ALTER_MIRROR_ACTION_TAKE_OVER_GROUPS, "g");
    fail_over();
    commit(TARGET, "t", 10);
    delete_mirror_and_keep_topics();
    commit(TARGET, "t", 10);
    assert_int_equal(position(), 10);
}
