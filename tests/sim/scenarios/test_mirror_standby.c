/* What a mirror's group offsets and findings say after takeovers, deletions and returns. */
#include "proto/gen/offset_delete.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/mirrored_group_story.h"

TEST_FIXTURE(set_up, mirror_story_end)

/* ---- drills ---- */

TEST(group_that_goes_on_at_the_source_after_a_drill_is_reported_and_copied_again)
{
    EVENTUALLY(heartbeat(TARGET, JOIN) == 0);
    assert_int_equal(heartbeat(TARGET, LEAVE), 0);
    commit(TARGET, "t", 9);
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    assert_int_equal(findings().n, 0); /* so far, it looks like a move */
    commit(SOURCE, "t", 4);
    EVENTUALLY(contains(findings(), "group_diverged: group g"));
    expect_words(describe()->group_problem, "mirror resume --group");
    assert_true(describe()->offsets_age_ms > THREE_ROUNDS_MS);

    act_on_groups(ALTER_MIRROR_ACTION_RESUME_GROUPS, "g");
    EVENTUALLY(copied("t") == 4 && findings().n == 0);
    commit(TARGET, "t", 5); /* the resumption does not apply to a later takeover */
    flotilla_stop(t.target.f, BROKER(1));
    flotilla_start(t.target.f, BROKER(1));
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    assert_int_equal(copied("t"), 5);
}

TEST(divergence_outlasts_a_restart_and_the_loss_of_the_source)
{
    commit(TARGET, "t", 9);
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    commit(SOURCE, "t", 4);
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    restart_standby();
    expect_words(describe()->group_problem, "mirror resume --group");
    flotilla_kill(t.source.f, BROKER(1), SIM_POWER_LOSS);
    restart_standby();
    expect_words(findings(), "group_diverged: group g");
    flotilla_start(t.source.f, BROKER(1));
    act_on_groups(ALTER_MIRROR_ACTION_RESUME_GROUPS, "g");
    EVENTUALLY(copied("t") == 4 && findings().n == 0);
}

TEST(divergence_outlasts_a_resumption_that_the_lost_source_cannot_serve)
{
    commit(TARGET, "t", 9);
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    commit(SOURCE, "t", 4);
    EVENTUALLY(contains(findings(), "group_diverged: group g"));
    flotilla_kill(t.source.f, BROKER(1), SIM_POWER_LOSS);
    act_on_groups(ALTER_MIRROR_ACTION_RESUME_GROUPS, "g");
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    expect_words(findings(), "group_diverged: group g");
    restart_standby();
    expect_words(findings(), "group_diverged: group g");
    flotilla_start(t.source.f, BROKER(1));
    EVENTUALLY(copied("t") == 4 && findings().n == 0);
    flotilla_kill(t.source.f, BROKER(1), SIM_POWER_LOSS);
    restart_standby();
    assert_false(contains(findings(), "group_diverged"));
}

TEST(move_at_the_source_while_the_coordinator_is_down_is_a_divergence)
{
    EVENTUALLY(heartbeat(TARGET, JOIN) == 0);
    assert_int_equal(heartbeat(TARGET, LEAVE), 0);
    commit(TARGET, "t", 9);
    restart_standby();
    assert_int_equal(findings().n, 0);
    flotilla_kill(t.target.f, BROKER(1), SIM_POWER_LOSS);
    commit(SOURCE, "t", 4);
    flotilla_start(t.target.f, BROKER(1));
    EVENTUALLY(contains(findings(), "group_diverged: group g"));
}

TEST(commit_without_a_join_takes_over_only_its_partition)
{
    commit(TARGET, "t", 5);
    flotilla_stop(t.target.f, BROKER(1));
    flotilla_start(t.target.f, BROKER(1));
    commit(SOURCE, "u", 7);
    EVENTUALLY(copied("u") == 7);
    assert_int_equal(copied("t"), 5);
    assert_int_equal(findings().n, 0);
}

TEST(resumption_spares_groups_that_run_here_or_that_the_source_lacks)
{
    commit(TARGET, "t", 5);
    mirror_offsets_commit(TARGET, "ours", "t", 0, 6);
    EVENTUALLY(heartbeat(TARGET, JOIN) == 0);
    act_on_groups(ALTER_MIRROR_ACTION_RESUME_GROUPS, "*");
    flotilla_run(t.target.f, 3000);
    assert_int_equal(heartbeat(TARGET, LEAVE), 0);
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    assert_int_equal(copied("t"), 5);
    assert_int_equal(mirror_offsets_read(TARGET, "ours", "t", 0), 6);
}

TEST(forced_group_can_be_copied_again_until_the_promotion)
{
    struct alter_mirror_request q = mirror_admin_request(ALTER_MIRROR_ACTION_RESUME_GROUPS);
    q.groups = words_of("g");
    act_on_groups(ALTER_MIRROR_ACTION_TAKE_OVER_GROUPS, "g*");
    commit(TARGET, "t", 5);
    expect_refusal(q, STATUS_INVALID, "'g*' were promoted together");
    act_on_groups(ALTER_MIRROR_ACTION_RESUME_GROUPS, "g*");
    EVENTUALLY(copied("t") == 2);
    promote();
    expect_refusal(q, STATUS_CONFLICT, "has been promoted");
}

TEST(consumer_at_the_source_is_reported_after_a_promotion_and_a_failover)
{
    promote();
    for (int i = 0; i < 2; i++) {
        assert_int_equal(heartbeat(SOURCE, JOIN), 0);
        EVENTUALLY(contains(findings(), "consumer_left_behind: group g"));
        assert_int_equal(heartbeat(SOURCE, LEAVE), 0);
        EVENTUALLY(findings().n == 0);
        steer(ALTER_MIRROR_ACTION_FAILOVER, "");
    }
}

/* ---- changes at the source ---- */

TEST(offset_of_a_recreated_topic_does_not_land_on_the_old_copy)
{
    flotilla_kill(t.target.f, CONTROLLER(1), SIM_KILL); /* it would notice the new topic */
    assert_int_equal(kafka_delete_topic(t.source.client, "t", PATIENCE_MS, NULL), 0);
    EVENTUALLY(kafka_create_topic(t.source.client, "t", 1, 1, PATIENCE_MS, NULL) == 0);
    commit(SOURCE, "t", 1);
    commit(SOURCE, "u", 1);
    EVENTUALLY(copied("u") == 1);
    assert_int_equal(copied("t"), 2);
}

TEST(deleted_offset_and_deleted_group_are_deleted_here)
{
    struct offset_delete_partition partition = { 0 };
    struct offset_delete_topic topic = { slice_of_text("t"), { .at = &partition, .n = 1 } };
    struct offset_delete_request q = { slice_of_text("g"), { .at = &topic, .n = 1 } };
    struct offset_delete_response a;
    CALL(SOURCE, 1, API_OFFSET_DELETE, offset_delete, 0, &q, &a);
    EVENTUALLY(copied("t") == -1);
    assert_int_equal(copied("u"), 2);
    delete_source_group();
    EVENTUALLY(copied("u") == -1 && describe()->groups.n == 0);
}

TEST(groups_that_vanish_together_are_kept_without_an_alarm)
{
    struct slice ids[] = { slice_of_text("h"), slice_of_text("g") };
    struct delete_groups_request q = { .groups_names = { .at = ids, .n = 2 } };
    struct delete_groups_response a;
    mirror_offsets_commit(SOURCE, "h", "t", 0, 3);
    EVENTUALLY(mirror_offsets_read(TARGET, "h", "t", 0) == 3);
    CALL(SOURCE, 1, API_DELETE_GROUPS, delete_groups, 2, &q, &a);
    EVENTUALLY(contains(describe()->groups.at->detail, "its copy stays"));
    flotilla_stop(t.target.f, BROKER(1));
    flotilla_start(t.target.f, BROKER(1));
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    q.groups_names.n = 1;
    CALL(TARGET, 1, API_DELETE_GROUPS, delete_groups, 2, &q, &a);
    assert_int_equal(a.results.at->error_code, 0);
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    assert_int_equal(findings().n, 0);
    assert_in_range(describe()->offsets_age_ms, 0, THREE_ROUNDS_MS);
    assert_int_equal(mirror_offsets_read(TARGET, "h", "t", 0), -1);
    EVENTUALLY(heartbeat(TARGET, JOIN) == 0);
    assert_int_equal(copied("t"), 2);
    EVENTUALLY(findings().n == 0);
}

TEST(recreated_topic_makes_the_records_age_unknown_and_holds_the_offsets)
{
    assert_int_equal(kafka_delete_topic(t.source.client, "u", PATIENCE_MS, NULL), 0);
    EVENTUALLY(kafka_create_topic(t.source.client, "u", 1, 1, PATIENCE_MS, NULL) == 0);
    await_blocked(TARGET, "u", MIRROR_REASON_SOURCE_DELETED, "created again");
    commit(SOURCE, "t", 6);
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    assert_true(copied("t") < 6);
    assert_true(describe()->records_age_ms < 0);
    expect_words(describe()->slowest_topic, "u");
}

TEST(offsets_stay_if_their_topic_is_lost_or_promoted)
{
    steer(ALTER_MIRROR_ACTION_PROMOTE, "u");
    await_state("u", DESCRIBE_MIRRORS_STATE_PROMOTED);
    assert_int_equal(kafka_delete_topic(t.source.client, "t", PATIENCE_MS, NULL), 0);
    delete_source_group();
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    assert_int_equal(copied("t"), 2);
    assert_int_equal(copied("u"), 2);
}

/* ---- the definition ---- */

TEST(excluded_topic_does_not_exclude_the_group_of_that_name)
{
    struct alter_mirror_request q = mirror_admin_request(ALTER_MIRROR_ACTION_UPDATE);
    q.selection = &(struct mirror_selection){ .topic_excludes = words_of("g"),
                                              .group_excludes = words_of("t") };
    mirror_admin_require(TARGET, &q);
    fill(SOURCE, "g", 1);
    mirror_offsets_commit(SOURCE, "t", "t", 0, 6);
    commit(SOURCE, "t", 6);
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    assert_int_equal(copied("t"), 6);
    assert_int_equal(mirror_offsets_read(TARGET, "t", "t", 0), -1);
    assert_null(local_topic("g"));
}

TEST_WITH(copy_gets_the_chosen_replication_factor, NULL, mirror_story_end)
{
    mirror_story_begin(1, NULL, &(struct flotilla_opts){ .controllers = 1, .brokers = 3 });
    fill(SOURCE, "t", 1);
    struct alter_mirror_request q = creation_from(SOURCE);
    q.replication_factor = 4;
    expect_refusal(q, STATUS_INVALID, "larger than available brokers");
    q.replication_factor = 1;
    mirror_admin_require(TARGET, &q);
    await_end(TARGET, "t", 10);
    assert_int_equal(cluster_partition(local_topic("t"), 0)->replicas_n, 1);
}

/* ---- the return ---- */

static void reverse(struct served_cluster *follower, struct served_cluster *followed)
{
    struct alter_mirror_request q = creation_from(followed);
    q.is_reverse = true;
    mirror_admin_require(follower, &q);
}

static void switch_over_and_return(void)
{
    struct alter_mirror_request q = mirror_admin_request(ALTER_MIRROR_ACTION_PROMOTE);
    promote();
    assert_int_equal(produce_one(TARGET, "t"), 0);
    reverse(SOURCE, TARGET);
    await_end(SOURCE, "t", 11);
    mirror_admin_require(SOURCE, &q);
    mirror_admin_await(SOURCE, "t", DESCRIBE_MIRRORS_STATE_PROMOTED, MIRROR_REASON_NONE,
                       PATIENCE_MS, &arena);
}

static void delete_both_mirrors(void)
{
    char text[512];
    struct alter_mirror_request q = mirror_admin_request(ALTER_MIRROR_ACTION_DELETE);
    EVENTUALLY(mirror_admin_alter(SOURCE, &q, text) == 0);
    mirror_admin_require(TARGET, &q);
}

TEST(standby_follows_again_after_a_return_without_a_new_copy)
{
    struct uuid id = local_topic("t")->topic_id;
    switch_over_and_return();
    delete_both_mirrors();
    assert_int_equal(produce_one(SOURCE, "t"), 0);
    commit(SOURCE, "t", 12);
    reverse(TARGET, SOURCE);
    EVENTUALLY(copied("t") == 12);
    assert_true(uuid_equal(local_topic("t")->topic_id, id));
}

TEST(members_from_before_a_crash_do_not_end_the_copying_on_the_way_back)
{
    assert_int_equal(heartbeat(SOURCE, JOIN), 0);
    flotilla_kill(t.source.f, BROKER(1), SIM_POWER_LOSS);
    steer(ALTER_MIRROR_ACTION_FAILOVER, "");
    commit(TARGET, "t", 7);
    flotilla_start(t.source.f, BROKER(1));
    reverse(SOURCE, TARGET);
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    expect_words(mirror_admin_describe(SOURCE, &arena)->group_problem,
                 "until their sessions expire");
    EVENTUALLY(mirror_offsets_read(SOURCE, "g", "t", 0) == 7);
    EVENTUALLY(mirror_admin_describe(SOURCE, &arena)->group_problem.n == 0);
}

TEST(reverse_mirror_on_the_wrong_cluster_leaves_its_topics_writable)
{
    switch_over_and_return();
    delete_both_mirrors();
    reverse(SOURCE, TARGET);
    await_blocked(SOURCE, "t", MIRROR_REASON_TOPIC_EXISTS, "create the mirror on the other one");
    await_blocked(SOURCE, "u", MIRROR_REASON_TOPIC_EXISTS, "create the mirror on the other one");
    assert_int_equal(produce_one(SOURCE, "t"), 0);
}

TEST(producer_that_is_forgotten_on_the_way_back_is_reported)
{
    switch_over_and_return();
    assert_int_equal(produce_one(TARGET, "t"), 0);
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    assert_int_equal(mirror_admin_topic(SOURCE, "t", &arena)->uncopied_offsets, 1);
}
