/* What a standby's group offsets and findings say after drills, deletions and other slips. */
#include "proto/gen/alter_share_group_offsets.h"
#include "proto/gen/consumer_group_heartbeat.h"
#include "proto/gen/delete_groups.h"
#include "proto/gen/delete_share_group_offsets.h"
#include "proto/gen/describe_share_group_offsets.h"
#include "proto/gen/find_coordinator.h"
#include "proto/gen/init_producer_id.h"
#include "proto/gen/offset_commit.h"
#include "proto/gen/offset_delete.h"
#include "proto/gen/offset_fetch.h"
#include "proto/gen/share_group_heartbeat.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/mirror_offsets.h"
#include "tests/sim/cluster/mirror_story.h"

enum { JOIN = 0, LEAVE = -1, THREE_ROUNDS_MS = 16000 };

static int64_t copied(const char *topic)
{
    return mirror_offsets_read(TARGET, "g", topic, 0);
}

/* What a consumer of "t" is told, or a lag monitor that names the partition. */
static int64_t position(void)
{
    struct offset_fetch_topic topic = { .name = slice_of_text("t"),
                                        .partition_indexes = { .at = &(int32_t){ 0 }, .n = 1 } };
    struct offset_fetch_request q = { .group_id = slice_of_text("g"),
                                      .topics = { .at = &topic, .n = 1 } };
    struct offset_fetch_response a;
    CALL(TARGET, 1, API_OFFSET_FETCH, offset_fetch, 7, &q, &a);
    assert_int_equal(a.error_code, 0);
    return a.topics.at->partitions.at->committed_offset;
}

static void commit(struct served_cluster *c, const char *topic, int64_t offset)
{
    mirror_offsets_commit(c, "g", topic, 0, offset);
}

static int32_t consumer_epoch; /* of the last response */

static int16_t heartbeat(struct served_cluster *c, int32_t epoch)
{
    struct consumer_group_heartbeat_request q;
    struct consumer_group_heartbeat_response a;
    consumer_group_heartbeat_request_init(&q);
    q.group_id = q.member_id = slice_of_text("g");
    q.member_epoch = epoch;
    q.rebalance_timeout_ms = PATIENCE_MS;
    q.subscribed_topic_names = words_of("t");
    q.topic_partitions.is_null = false;
    CALL(c, 1, API_CONSUMER_GROUP_HEARTBEAT, consumer_group_heartbeat, 1, &q, &a);
    consumer_epoch = a.member_epoch;
    return a.error_code;
}

static void delete_source_group(void)
{
    struct delete_groups_request q = { .groups_names = words_of("g") };
    struct delete_groups_response a;
    CALL(SOURCE, 1, API_DELETE_GROUPS, delete_groups, 2, &q, &a);
    assert_int_equal(a.results.at->error_code, 0);
}

static void act_on_groups(enum alter_mirror_action action, const char *groups)
{
    struct alter_mirror_request q = mirror_admin_request(action);
    q.groups = words_of(groups);
    mirror_admin_require(TARGET, &q);
}

static void promote(void)
{
    steer(ALTER_MIRROR_ACTION_PROMOTE, "");
    await_state("t", DESCRIBE_MIRRORS_STATE_PROMOTED);
}

/* The group "g" is at offset 2 of the topics "t" and "u", in both clusters. */
static int set_up(void **state)
{
    struct flotilla_opts opts = { ONE_BROKER,
                                  .broker_sets = { "offsets.topic.num.partitions=1",
                                                   "transaction.state.log.num.partitions=1" } };
    mirror_story_begin(1, &opts, &opts);
    fill(SOURCE, "t", 1);
    fill(SOURCE, "u", 1);
    commit(SOURCE, "t", 2);
    commit(SOURCE, "u", 2);
    start_mirror("", "");
    EVENTUALLY(copied("t") == 2 && copied("u") == 2);
    return 0;
}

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

static void restart_standby(void)
{
    flotilla_kill(t.target.f, BROKER(1), SIM_POWER_LOSS);
    flotilla_start(t.target.f, BROKER(1));
    flotilla_run(t.target.f, TWO_ROUNDS_MS);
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

/* ---- ages and findings ---- */

static void write_result_that_is_not_copied(void)
{
    steer(ALTER_MIRROR_ACTION_PAUSE, "u");
    EVENTUALLY(local_topic("u")->mirror->is_paused);
    assert_int_equal(produce_one(SOURCE, "u"), 0);
}

TEST(offsets_wait_for_the_records_of_other_topics_and_the_ages_say_so)
{
    write_result_that_is_not_copied();
    commit(SOURCE, "t", 6);
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    assert_int_equal(copied("t"), 2);
    const struct describe_mirrors_mirror *m = describe();
    assert_true(m->records_age_ms >= THREE_ROUNDS_MS && m->offsets_age_ms >= THREE_ROUNDS_MS);
    assert_true(m->metadata_age_ms >= THREE_ROUNDS_MS);
    expect_words(m->slowest_topic, "u");
    steer(ALTER_MIRROR_ACTION_RESUME, "");
    EVENTUALLY(copied("t") == 6 && describe()->offsets_age_ms < THREE_ROUNDS_MS);
}

TEST(new_group_waits_at_the_log_start)
{
    assert_int_equal(blocking_delete_records(t.source.client, "t", 0, 1), 0);
    EVENTUALLY(blocking_log_start(t.target.client, "t", 0) == 1);
    write_result_that_is_not_copied();
    mirror_offsets_commit(SOURCE, "new", "t", 0, 7);
    EVENTUALLY(mirror_offsets_read(TARGET, "new", "t", 0) == 1);
    steer(ALTER_MIRROR_ACTION_FAILOVER, "u");
    EVENTUALLY(mirror_offsets_read(TARGET, "new", "t", 0) == 7);
}

static void fail_over(void)
{
    steer(ALTER_MIRROR_ACTION_FAILOVER, "");
    await_state("t", DESCRIBE_MIRRORS_STATE_PROMOTED);
}

TEST(purge_waits_for_the_results_of_its_records)
{
    write_result_that_is_not_copied();
    commit(SOURCE, "t", 8);
    assert_int_equal(blocking_delete_records(t.source.client, "t", 0, 8), 0);
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    restart_standby();
    fail_over();
    assert_int_equal(blocking_log_start(t.target.client, "t", 0), 0);
    assert_int_equal(position(), 2);
}

/* The job's first stage writes to "middle", and its second to "u". */
TEST(offset_waits_for_the_results_of_records_that_were_purged_before_their_copy)
{
    fill(SOURCE, "middle", 1);
    await_end(TARGET, "middle", 10);
    steer(ALTER_MIRROR_ACTION_PAUSE, "middle");
    flotilla_run(t.target.f, 1000);
    assert_int_equal(produce_one(SOURCE, "middle"), 0);
    commit(SOURCE, "t", 6);
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    write_result_that_is_not_copied();
    assert_int_equal(blocking_delete_records(t.source.client, "middle", 0, 11), 0);
    steer(ALTER_MIRROR_ACTION_RESUME, "middle");
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    assert_int_equal(copied("t"), 2);
    steer(ALTER_MIRROR_ACTION_RESUME, "u");
    EVENTUALLY(copied("t") == 6);
}

TEST(consumer_resumes_at_a_trim_that_has_passed_its_copied_offset)
{
    assert_int_equal(blocking_delete_records(t.source.client, "t", 0, 5), 0);
    EVENTUALLY(blocking_log_start(t.target.client, "t", 0) == 5);
    steer(ALTER_MIRROR_ACTION_FAILOVER, "");
    await_state("t", DESCRIBE_MIRRORS_STATE_PROMOTED);
    assert_int_equal(position(), 5);
    assert_int_equal(copied("t"), 5); /* a reverse mirror asks in this way */
    steer(ALTER_MIRROR_ACTION_DELETE, "");
    EVENTUALLY(local_topic("t")->mirror == NULL);
    assert_int_equal(position(), 5);
    commit(TARGET, "t", 1); /* a client's own offset is returned as it is */
    assert_int_equal(position(), 1);
}

static void expect_only_the_newer_offset(void)
{
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    commit(SOURCE, "t", 4);
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    steer(ALTER_MIRROR_ACTION_RESUME, "");
    EVENTUALLY(copied("t") != 2);
    assert_int_equal(copied("t"), 4);
}

TEST(held_offset_is_not_stored_after_a_rewind)
{
    write_result_that_is_not_copied();
    commit(SOURCE, "t", 8);
    expect_only_the_newer_offset();
}

TEST(held_deletion_is_not_stored_after_a_new_commit)
{
    write_result_that_is_not_copied();
    delete_source_group();
    expect_only_the_newer_offset();
}

TEST(paused_topic_without_new_records_holds_no_offsets)
{
    steer(ALTER_MIRROR_ACTION_PAUSE, "u");
    commit(SOURCE, "t", 6);
    EVENTUALLY(copied("t") == 6);
}

TEST(lag_monitor_does_not_move_an_offset_ahead_of_its_results)
{
    write_result_that_is_not_copied();
    commit(SOURCE, "t", 6);
    assert_int_equal(position(), 6);
    flotilla_run(t.target.f, TWO_ROUNDS_MS);
    steer(ALTER_MIRROR_ACTION_FAILOVER, "");
    await_state("t", DESCRIBE_MIRRORS_STATE_PROMOTED);
    assert_int_equal(position(), 2);
}

TEST(failover_of_one_topic_of_a_lost_source_releases_no_offsets)
{
    write_result_that_is_not_copied();
    commit(SOURCE, "t", 6);
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    flotilla_kill(t.source.f, BROKER(1), SIM_POWER_LOSS);
    steer(ALTER_MIRROR_ACTION_FAILOVER, "u");
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    assert_int_equal(copied("t"), 2);
}

static bool opens_transaction(const char *topic, int32_t timeout_ms)
{
    struct find_coordinator_request finding = { .key = slice_of_text("x"), .key_type = 1 };
    struct find_coordinator_response found; /* creates __transaction_state */
    struct init_producer_id_request q = { finding.key, .transaction_timeout_ms = timeout_ms,
                                          .producer_id = -1, .producer_epoch = -1 };
    struct init_producer_id_response id;
    struct record record = { .value = slice_of_text("undecided") };
    CALL(SOURCE, 1, API_FIND_COORDINATOR, find_coordinator, 3, &finding, &found);
    CALL(SOURCE, 1, API_INIT_PRODUCER_ID, init_producer_id, 5, &q, &id);
    struct record_batch_options options = { id.producer_id, id.producer_epoch, 0,
                                            BATCH_TRANSACTIONAL };
    return id.error_code == 0 &&
           blocking_produce_as(t.source.client, "x", topic, 0,
                               record_batch_new(NULL, &record, 1, options), NULL) == 0;
}

TEST(offsets_wait_for_results_behind_a_long_transaction)
{
    EVENTUALLY(opens_transaction("u", 2 * THREE_ROUNDS_MS));
    assert_int_equal(produce_one(SOURCE, "u"), 0);
    commit(SOURCE, "t", 6);
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    assert_true(describe()->offsets_age_ms >= THREE_ROUNDS_MS);
    EVENTUALLY(copied("t") == 6);
    assert_true(blocking_log_end(t.target.client, "u", 0) > 11);
}

static void move_share_group(struct served_cluster *c, int64_t offset)
{
    struct alter_share_group_offsets_partition p = { .start_offset = offset };
    struct alter_share_group_offsets_topic topic = { .name = slice_of_text("t"),
                                                     .partitions = { .at = &p, .n = 1 } };
    struct alter_share_group_offsets_request q = { .group_id = slice_of_text("s"),
                                                   .topics = { .at = &topic, .n = 1 } };
    struct alter_share_group_offsets_response a;
    CALL(c, 1, API_ALTER_SHARE_GROUP_OFFSETS, alter_share_group_offsets, 0, &q, &a);
    assert_int_equal(a.error_code, 0);
}

static int64_t copied_share_start(void)
{
    struct describe_share_group_offsets_group group = { .group_id = slice_of_text("s"),
                                                        .topics.is_null = true };
    struct describe_share_group_offsets_request q = { .groups = { .at = &group, .n = 1 } };
    struct describe_share_group_offsets_response a;
    CALL(TARGET, 1, API_DESCRIBE_SHARE_GROUP_OFFSETS, describe_share_group_offsets, 1, &q, &a);
    return a.groups.at->topics.n == 1 ? a.groups.at->topics.at->partitions.at->start_offset : -1;
}

TEST(new_share_group_waits_at_the_log_start)
{
    write_result_that_is_not_copied();
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    move_share_group(SOURCE, 4);
    EVENTUALLY(copied_share_start() == 0);
    steer(ALTER_MIRROR_ACTION_RESUME, "");
    EVENTUALLY(copied_share_start() == 4);
}

TEST(share_group_keeps_waiting_after_a_restart)
{
    move_share_group(SOURCE, 4);
    EVENTUALLY(copied_share_start() == 4);
    write_result_that_is_not_copied();
    move_share_group(SOURCE, 8);
    restart_standby();
    assert_int_equal(copied_share_start(), 4);
}

static void trim_ahead_of_the_mirror(const char *topic)
{
    steer(ALTER_MIRROR_ACTION_PAUSE, "");
    flotilla_run(t.target.f, 1000);
    assert_int_equal(produce_one(SOURCE, topic), 0);
    int64_t end = blocking_log_end(t.source.client, topic, 0);
    assert_int_equal(blocking_delete_records(t.source.client, topic, 0, end), 0);
    steer(ALTER_MIRROR_ACTION_RESUME, "");
    await_end(TARGET, topic, end);
}

TEST(each_loss_is_reported_until_it_is_accepted_and_a_repartition_purge_is_none)
{
    struct alter_mirror_request keep = step_of(ALTER_MIRROR_ACTION_RESUME, "t");
    keep.repair = ALTER_MIRROR_REPAIR_KEEP;
    fill(SOURCE, "app-repartition", 1);
    await_end(TARGET, "app-repartition", 10);
    trim_ahead_of_the_mirror("app-repartition");
    for (int i = 0; i < 2; i++) {
        trim_ahead_of_the_mirror("t");
        EVENTUALLY(contains(findings(), "t records_lost"));
        mirror_admin_require(TARGET, &keep);
        EVENTUALLY(findings().n == 0);
    }
}

/* Until the offset is here, the ages must not claim that a failover would bring it back. */
static void expect_no_claim_before_the_offset(const char *topic, int64_t offset)
{
    for (int looks = 0; copied(topic) != offset; looks++) {
        const struct describe_mirrors_mirror *m = describe();
        bool is_claimed = local_topic(topic) != NULL && m->records_age_ms >= 0 &&
                          m->offsets_age_ms >= 0 && m->offsets_age_ms < THREE_ROUNDS_MS;
        assert_true(looks < 600 && (!is_claimed || copied(topic) == offset));
        flotilla_run(t.target.f, 100);
    }
}

TEST(age_of_offsets_covers_a_recreated_topic)
{
    struct alter_mirror_request recopy = step_of(ALTER_MIRROR_ACTION_RESUME, "u");
    recopy.repair = ALTER_MIRROR_REPAIR_RECOPY;
    assert_int_equal(kafka_delete_topic(t.source.client, "u", PATIENCE_MS, NULL), 0);
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    fill(SOURCE, "u", 1);
    commit(SOURCE, "u", 7);
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    mirror_admin_require(TARGET, &recopy);
    expect_no_claim_before_the_offset("u", 7);
}

TEST(age_of_offsets_covers_a_topic_whose_exclusion_is_lifted)
{
    struct alter_mirror_request q = mirror_admin_request(ALTER_MIRROR_ACTION_UPDATE);
    q.selection = &(struct mirror_selection){ .topic_excludes = words_of("v") };
    mirror_admin_require(TARGET, &q);
    fill(SOURCE, "v", 1);
    commit(SOURCE, "v", 7);
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    q.selection->topic_excludes.n = 0;
    mirror_admin_require(TARGET, &q);
    expect_no_claim_before_the_offset("v", 7);
}

/* ---- provisional commits ---- */

static void become_standby(void)
{
    struct alter_mirror_request q = mirror_admin_request(ALTER_MIRROR_ACTION_UPDATE);
    q.is_standby = true;
    mirror_admin_require(TARGET, &q);
    flotilla_run(t.target.f, 1000);
}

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

static void delete_mirror_and_keep_topics(void)
{
    struct alter_mirror_request q = mirror_admin_request(ALTER_MIRROR_ACTION_DELETE);
    q.unpromoted_topics = ALTER_MIRROR_UNPROMOTED_TOPICS_KEEP;
    mirror_admin_require(TARGET, &q);
    EVENTUALLY(local_topic("t")->mirror == NULL);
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

TEST(drill_before_the_standby_or_the_group_existed_is_undone_but_a_local_group_stays)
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
    assert_int_equal(mirror_offsets_read(TARGET, "ours", "t", 0), 8);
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
    move_share_group(SOURCE, 4);
    mirror_offsets_commit(TARGET, "ours", "t", 0, 8);
    EVENTUALLY(copied_share_start() == 4);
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

static int16_t commit_as_member(int64_t offset)
{
    struct offset_commit_partition p = { .committed_offset = offset };
    struct offset_commit_topic topic = { .name = slice_of_text("t"),
                                         .partitions = { .at = &p, .n = 1 } };
    struct offset_commit_request q;
    struct offset_commit_response a;
    offset_commit_request_init(&q);
    q.group_id = q.member_id = slice_of_text("g");
    q.generation_id_or_member_epoch = consumer_epoch;
    q.topics = (struct offset_commit_topic_array){ .at = &topic, .n = 1 };
    CALL(TARGET, 1, API_OFFSET_COMMIT, offset_commit, 9, &q, &a);
    return a.topics.at->partitions.at->error_code;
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

static void delete_mirror_while_the_coordinator_is_down(void)
{
    struct alter_mirror_request q = mirror_admin_request(ALTER_MIRROR_ACTION_DELETE);
    q.unpromoted_topics = ALTER_MIRROR_UNPROMOTED_TOPICS_KEEP;
    flotilla_kill(t.target.f, BROKER(1), SIM_POWER_LOSS);
    mirror_admin_require(TARGET, &q);
    flotilla_start(t.target.f, BROKER(1));
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    assert_null(local_topic("t")->mirror);
    assert_int_equal(copied("u"), 2); /* this also reconnects the client */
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

static int32_t share_epoch; /* of the last response */

static int16_t share_heartbeat(int32_t epoch)
{
    struct share_group_heartbeat_request q = { .group_id = slice_of_text("s"),
                                               .member_id = slice_of_text("m"),
                                               .member_epoch = epoch,
                                               .rack_id = SLICE_NULL,
                                               .subscribed_topic_names = words_of("t") };
    struct share_group_heartbeat_response a;
    CALL(TARGET, 1, API_SHARE_GROUP_HEARTBEAT, share_group_heartbeat, 1, &q, &a);
    share_epoch = a.member_epoch;
    return a.error_code;
}

TEST(share_group_returns_to_the_source_offset_when_its_trial_members_are_gone)
{
    become_standby();
    move_share_group(SOURCE, 4);
    EVENTUALLY(copied_share_start() == 4);
    flotilla_run(t.target.f, 100);
    move_share_group(TARGET, 9);
    EVENTUALLY(share_heartbeat(JOIN) == 0);
    move_share_group(SOURCE, 6);
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    assert_int_equal(findings().n, 0);
    assert_int_equal(copied_share_start(), 4);
    assert_int_equal(share_heartbeat(LEAVE), 0);
    fail_over();
    EVENTUALLY(share_heartbeat(JOIN) == 0);
    assert_int_equal(copied_share_start(), 6);
}

static void expect_share_drill_undone_by(void (*switch_over)(void), int64_t start_offset)
{
    become_standby();
    move_share_group(SOURCE, 4);
    EVENTUALLY(copied_share_start() == 4 && share_heartbeat(JOIN) == 0);
    move_share_group(SOURCE, 2);
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    switch_over();
    EVENTUALLY(share_heartbeat(JOIN) == 0);
    EVENTUALLY(copied_share_start() == start_offset);
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    assert_int_equal(share_heartbeat(share_epoch), 0);
}

TEST(failover_resets_a_share_group_whose_trial_member_has_not_left)
{
    expect_share_drill_undone_by(fail_over, 2);
}

TEST(deleting_the_mirror_resets_a_share_group_whose_trial_member_has_not_left)
{
    expect_share_drill_undone_by(delete_mirror_and_keep_topics, 2);
}

TEST(share_drill_is_undone_after_a_deletion_that_its_coordinator_missed)
{
    expect_share_drill_undone_by(delete_mirror_while_the_coordinator_is_down, 0);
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
