/* Copied offsets and purges wait for the records, and the mirror's ages say so. */
#include "proto/gen/find_coordinator.h"
#include "proto/gen/init_producer_id.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/mirrored_group_story.h"
#include "tests/sim/cluster/sim_operator.h"

TEST_FIXTURE(set_up, mirror_story_end)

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

TEST(consumer_gets_the_last_known_offset_as_soon_as_a_promotion_has_ended)
{
    enum { RECORDS = 300, STEP_MS = 100 };
    int64_t offset = 2;
    for (int i = 0; i < RECORDS; i++) assert_int_equal(produce_one(SOURCE, "t"), 0);
    steer(ALTER_MIRROR_ACTION_PROMOTE, "");
    while (local_topic("t")->mirror->phase < MIRROR_PHASE_ENDING) {
        assert_true(offset < RECORDS);
        commit(SOURCE, "t", ++offset);
        position(); /* the coordinator fetches the offset, which then waits for the barrier */
        flotilla_run(t.target.f, STEP_MS);
    }
    flotilla_kill(t.source.f, BROKER(1), SIM_POWER_LOSS);
    assert_int_equal(copied("t"), offset);
    assert_int_equal(position(), offset);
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
static void pass_an_uncopied_record_through_two_stages(void)
{
    fill(SOURCE, "middle", 1);
    await_end(TARGET, "middle", 10);
    steer(ALTER_MIRROR_ACTION_PAUSE, "middle");
    flotilla_run(t.target.f, 1000);
    assert_int_equal(produce_one(SOURCE, "middle"), 0);
    commit(SOURCE, "t", 6);
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    write_result_that_is_not_copied();
}

static void expect_offset_to_wait_for_the_second_stage(void)
{
    steer(ALTER_MIRROR_ACTION_RESUME, "middle");
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    assert_int_equal(copied("t"), 2);
    steer(ALTER_MIRROR_ACTION_RESUME, "u");
    EVENTUALLY(copied("t") == 6);
}

TEST(offset_waits_for_the_results_of_records_that_were_purged_before_their_copy)
{
    pass_an_uncopied_record_through_two_stages();
    assert_int_equal(blocking_delete_records(t.source.client, "middle", 0, 11), 0);
    expect_offset_to_wait_for_the_second_stage();
}

TEST(offset_waits_for_the_results_of_a_topic_that_was_deleted_before_its_copy)
{
    pass_an_uncopied_record_through_two_stages();
    assert_int_equal(kafka_delete_topic(t.source.client, "middle", PATIENCE_MS, NULL), 0);
    expect_offset_to_wait_for_the_second_stage();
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

TEST_WITH(coordinator_that_missed_a_failover_skips_no_local_record, NULL, mirror_story_end)
{
    struct flotilla_opts opts = { .controllers = 3,
                                  .brokers = 3,
                                  .broker_sets = { "offsets.topic.num.partitions=1" } };
    mirror_story_begin(1, NULL, &opts);
    /* Below level 8 a failover leaves no gap, so the local record takes the offset of the source's. */
    for (int n = 1; n <= 3; n++) {
        flotilla_kill(TARGET->f, CONTROLLER(n), SIM_KILL);
        flotilla_kill(TARGET->f, BROKER(n), SIM_KILL);
        flotilla_wipe(TARGET->f, CONTROLLER(n));
        flotilla_wipe(TARGET->f, BROKER(n));
    }
    flotilla_start_all(TARGET->f);
    flotilla_controller(TARGET->f, 1)->node.identity.feature_level_max = FEATURE_LEVEL_7;
    flotilla_settle(TARGET->f, PATIENCE_MS);
    fill(SOURCE, "t", 1);
    commit(SOURCE, "t", 2);
    start_mirror("", "");
    EVENTUALLY(copied("t") == 2);
    struct flotilla *f = t.target.f;
    int coordinator = flotilla_partition_leader(f, "__consumer_offsets", 0);
    int leader = coordinator % 3 + 1;
    struct sim_operator op = { f, .admin = TARGET->admin };
    assert_int_equal(operator_runs(&op, "partition reassign t-0 --brokers %d,%d,%d --wait", leader,
                                   leader % 3 + 1, coordinator),
                     0);
    assert_int_equal(operator_runs(&op, "partition elect t-0 --wait"), 0);
    EVENTUALLY(flotilla_partition_leader(f, "t", 0) == leader);
    sim_cut(flotilla_process(f, BROKER(leader)), flotilla_process(t.source.f, BROKER(1)),
            SIM_BOTH_WAYS);
    assert_int_equal(produce_one(SOURCE, "t"), 0);
    commit(SOURCE, "t", 11);
    for (int n = 1; n <= 3; n++)
        sim_cut(flotilla_process(f, BROKER(coordinator)), flotilla_process(f, CONTROLLER(n)),
                SIM_BOTH_WAYS);
    steer(ALTER_MIRROR_ACTION_FAILOVER, "");
    EVENTUALLY(produce_one(TARGET, "t") == 0);

    assert_int_equal(position_at(coordinator), 10);
    for (int i = 0; i < 10; i++) {
        assert_int_equal(heartbeat_at(TARGET, coordinator, JOIN),
                         KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
        flotilla_run(f, 200);
    }
    sim_heal_all(flotilla_sim(f));
    EVENTUALLY(heartbeat_at(TARGET, coordinator, JOIN) == 0);
    assert_in_range(copied("t"), 2, 10);
}
