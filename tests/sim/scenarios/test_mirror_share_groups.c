/* The start offsets of share groups in a mirror, and trial workers on a standby. */
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/consumed_log.h"
#include "tests/sim/cluster/mirrored_group_story.h"
#include "tests/sim/cluster/share_admin.h"
#include "tests/sim/cluster/share_consumer.h"

TEST_FIXTURE(set_up, mirror_story_end)

static const struct share_consumer original = { SOURCE, "s", "t", .member = "m" };
static const struct share_consumer copy = { TARGET, "s", "t", .member = "m" };

static int64_t start_offset(void)
{
    return share_consumer_start_offset(&copy);
}

static void copy_start_offset(int64_t offset)
{
    share_consumer_reset(&original, offset);
    EVENTUALLY(start_offset() == offset);
}

TEST(new_share_group_waits_at_the_log_start)
{
    write_result_that_is_not_copied();
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    share_consumer_reset(&original, 4);
    EVENTUALLY(start_offset() == 0);
    steer(ALTER_MIRROR_ACTION_RESUME, "");
    EVENTUALLY(start_offset() == 4);
}

TEST(share_group_keeps_waiting_after_a_restart)
{
    share_consumer_reset(&original, 4);
    EVENTUALLY(start_offset() == 4);
    write_result_that_is_not_copied();
    flotilla_run(t.target.f, 1000); /* until the broker has the pause on its disk */
    share_consumer_reset(&original, 8);
    restart_standby();
    assert_int_equal(start_offset(), 4);
}

TEST(deletion_of_share_offsets_is_copied_after_the_records)
{
    copy_start_offset(4);
    write_result_that_is_not_copied();
    share_consumer_delete_offsets(&original);
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    assert_int_equal(start_offset(), 4);
    assert_true(describe()->offsets_age_ms >= THREE_ROUNDS_MS);
    steer(ALTER_MIRROR_ACTION_RESUME, "");
    EVENTUALLY(start_offset() == -1);
    copy_start_offset(4);
}

TEST(deleted_share_group_is_deleted_here_and_frees_its_id)
{
    copy_start_offset(4);
    mirror_offsets_delete_group(SOURCE, "s");
    restart_standby();
    assert_int_equal(start_offset(), -1);
    mirror_offsets_commit(SOURCE, "s", "t", 0, 3);
    EVENTUALLY(mirror_offsets_read(TARGET, "s", "t", 0) == 3);
}

TEST(start_offset_does_not_follow_the_source_after_a_promotion)
{
    copy_start_offset(4);
    promote_one_topic();
    share_consumer_reset(&original, 10);
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    assert_int_equal(start_offset(), 4);
    assert_in_range(describe()->offsets_age_ms, 0, THREE_ROUNDS_MS);
    restart_standby();
    share_consumer_join(&copy);
    assert_int_equal(share_consumer_accept(&copy, 10), 6);
}

TEST(share_group_that_is_first_seen_after_a_promotion_skips_nothing)
{
    promote();
    share_consumer_reset(&original, 10);
    EVENTUALLY(start_offset() >= 0);
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    assert_int_equal(start_offset(), 0);
}

/* ---- drills ---- */

/* The trial worker stays a member. It has accepted everything, while the source has moved to 6. */
static void drill(void)
{
    copy_start_offset(4);
    become_standby();
    share_consumer_join(&copy);
    assert_int_equal(share_consumer_accept(&copy, 10), 6);
    share_consumer_reset(&original, 6);
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    assert_int_equal(start_offset(), 10);
    assert_int_equal(findings().n, 0);
}

TEST(share_group_returns_to_the_source_offset_when_its_trial_members_are_gone)
{
    drill();
    share_consumer_leave(&copy);
    EVENTUALLY(start_offset() == 6);
}

static void expect_drill_undone_by(void (*switch_over)(void))
{
    drill();
    switch_over();
    share_consumer_join(&copy);
    assert_int_equal(share_consumer_accept(&copy, 10), 4);
    share_consumer_leave(&copy);
    restart_standby();
    assert_int_equal(start_offset(), 10);
}

TEST(failover_undoes_a_running_drill)
{
    expect_drill_undone_by(fail_over);
}

TEST(promotion_undoes_a_running_drill)
{
    expect_drill_undone_by(promote);
}

TEST(deletion_of_the_mirror_undoes_a_running_drill)
{
    expect_drill_undone_by(delete_mirror_and_keep_topics);
}

TEST(deletion_that_the_coordinator_missed_undoes_a_running_drill)
{
    expect_drill_undone_by(delete_mirror_while_the_coordinator_is_down);
}

TEST(switch_of_one_topic_undoes_its_drill_and_a_later_switch_keeps_its_progress)
{
    expect_drill_undone_by(promote_one_topic);
    share_consumer_join(&copy);
    fail_over();
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    assert_int_equal(start_offset(), 10);
}

TEST(drill_of_a_share_group_that_the_source_lacks_is_undone)
{
    become_standby();
    share_consumer_reset(&copy, 8);
    share_consumer_join(&copy);
    assert_int_equal(share_consumer_accept(&copy, 10), 2);
    fail_over();
    share_consumer_join(&copy);
    assert_int_equal(start_offset(), 0);
}

TEST(promoted_share_group_keeps_its_progress)
{
    drill();
    act_on_groups(ALTER_MIRROR_ACTION_TAKE_OVER_GROUPS, "s");
    flotilla_run(t.target.f, 2000);
    share_consumer_leave(&copy);
    delete_mirror_and_keep_topics();
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    assert_int_equal(start_offset(), 10);
}

/* ---- jobs that finished after an unfinished one ---- */

enum { JOBS = 500 };

/* Adds so many jobs, and finishes all that the cluster has except the first. */
static void finish_all_but_the_first(struct served_cluster *at, int32_t added, uint32_t expected)
{
    struct share_consumer c = { at, "s", "t", .member = "m", .leaves_first = true };
    for (; added > 0; added -= 10)
        assert_int_equal(blocking_produce_values(at->client, "t", 0, 0, 10), 0);
    share_consumer_join(&c);
    assert_int_equal(share_consumer_accept(&c, JOBS), expected);
    share_consumer_leave(&c);
}

static void expect_jobs(struct served_cluster *at, uint32_t expected)
{
    struct share_consumer c = { at, "s", "t", .member = "m" };
    share_consumer_join(&c);
    assert_int_equal(share_consumer_accept(&c, 2 * JOBS), expected);
}

static void return_to_the_source(bool is_standby)
{
    EVENTUALLY(describe()->phase == MIRROR_PHASE_ENDED);
    finish_all_but_the_first(TARGET, 20, 21);

    struct alter_mirror_request q = creation_from(TARGET);
    q.is_reverse = true;
    q.is_standby = is_standby;
    mirror_admin_require(SOURCE, &q);
    flotilla_run(t.source.f, THREE_ROUNDS_MS);
    q = step_of(ALTER_MIRROR_ACTION_PROMOTE, "");
    mirror_admin_require(SOURCE, &q);
    EVENTUALLY(mirror_admin_describe(SOURCE, &arena)->phase == MIRROR_PHASE_ENDED);
    expect_jobs(SOURCE, 1);
}

static void switch_and_return(bool is_standby)
{
    copy_start_offset(0);
    if (is_standby) become_standby();
    finish_all_but_the_first(SOURCE, JOBS - 10, JOBS);
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    promote();
    return_to_the_source(is_standby);
}

TEST(migration_and_return_repeat_no_finished_job)
{
    switch_and_return(false);
}

TEST(switch_to_a_standby_and_return_repeat_no_finished_job)
{
    switch_and_return(true);
}

TEST(promotion_waits_for_the_jobs_that_were_finished_just_before_it)
{
    become_standby();
    steer(ALTER_MIRROR_ACTION_HOLD, "");
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    EVENTUALLY(describe()->offsets_age_ms < 1500);
    share_consumer_reset(&original, 0);
    finish_all_but_the_first(SOURCE, 0, 10);
    promote();
    expect_jobs(TARGET, 1);
}

TEST(switch_and_return_repeat_no_job_of_a_queue_that_has_discarded_them)
{
    share_admin_configure_topic(t.source.client, "t",
                                (const char *const[]){ TOPIC_QUEUE_RETENTION, "true",
                                                       "retention.bytes", "20000", NULL });
    mirror_offsets_delete_group(SOURCE, "g");
    copy_start_offset(0);
    become_standby();
    finish_all_but_the_first(SOURCE, JOBS - 10, JOBS);
    flotilla_run(t.source.f, 900000);
    struct consumed_log log = consumed_log_read(t.source.client, "t", 0, ISOLATION_COMMITTED);
    assert_int_equal(log.records.n, 1);
    consumed_log_close(&log);
    promote();
    return_to_the_source(true);
}

TEST(drill_is_undone_to_the_finished_jobs_of_the_source_after_a_restart)
{
    copy_start_offset(0);
    become_standby();
    finish_all_but_the_first(SOURCE, 0, 10);
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    expect_jobs(TARGET, 1);
    clusters_cut(t.source.f, t.target.f);
    restart_standby();
    fail_over();
    expect_jobs(TARGET, 1);
}

TEST(finished_jobs_wait_for_their_results_like_the_start_offset)
{
    copy_start_offset(0);
    become_standby();
    write_result_that_is_not_copied();
    finish_all_but_the_first(SOURCE, 0, 10);
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    fail_over();
    expect_jobs(TARGET, 10);
}

TEST(rewind_at_the_source_brings_finished_jobs_back_at_once)
{
    copy_start_offset(0);
    become_standby();
    finish_all_but_the_first(SOURCE, 0, 10);
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    write_result_that_is_not_copied();
    share_consumer_reset(&original, 0);
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    fail_over();
    expect_jobs(TARGET, 10);
}

/* ---- queue retention ---- */

static int32_t only_broker_of(const char *topic)
{
    return cluster_partition(local_topic(topic), 0)->replicas[0].broker;
}

static uint64_t settled_log_start(int32_t broker, struct uuid topic_id)
{
    struct partition_facts facts;
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    partition_facts(catalog_find(flotilla_broker(t.target.f, broker)->catalog, topic_id, 0,
                                 CATALOG_ANY_RAFT_GROUP),
                    &facts);
    return facts.log_start_offset;
}

TEST_WITH(queue_keeps_the_jobs_of_a_drill_while_the_coordinator_is_down, NULL, mirror_story_end)
{
    struct flotilla_opts source = { ONE_BROKER,
                                    .broker_sets = { "offsets.topic.num.partitions=1" } };
    struct flotilla_opts target = { .controllers = 1,
                                    .brokers = 2,
                                    .broker_sets = { "offsets.topic.num.partitions=1",
                                                     "offsets.topic.replication.factor=1",
                                                     "log.retention.check.interval.ms=500" } };
    mirror_story_begin(1, &source, &target);
    fill(SOURCE, "t", 1);
    /* The records are too old to be kept for consumer groups. */
    share_admin_configure_topic(t.source.client, "t",
                                (const char *const[]){ TOPIC_QUEUE_RETENTION, "true",
                                                       "retention.ms", "1", NULL });
    commit(SOURCE, "t", 2);
    struct alter_mirror_request q = creation_from(SOURCE);
    q.replication_factor = 1;
    mirror_admin_require(TARGET, &q);
    EVENTUALLY(copied("t") == 2);
    drill();
    struct uuid topic_id = local_topic("t")->topic_id;
    int32_t leader = only_broker_of("t"), coordinator = only_broker_of("__consumer_offsets");
    assert_int_not_equal(leader, coordinator);

    flotilla_kill(t.target.f, BROKER(coordinator), SIM_POWER_LOSS);
    fail_over();
    assert_in_range(settled_log_start(leader, topic_id), 0, 6);
    flotilla_start(t.target.f, BROKER(coordinator));
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    share_consumer_join(&copy);
    assert_int_equal(share_consumer_accept(&copy, 10), 4);
    assert_int_equal(settled_log_start(leader, topic_id), 10);
}
