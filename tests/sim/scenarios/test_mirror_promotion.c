/* Promotion, failover, deletion and the way back, also while the controllers fail. */
#include <stdlib.h>

#include "broker/metadata/cluster_mirrors.h"
#include "broker/partition/partition_gap.h"
#include "broker/partition/partition_import.h"
#include "proto/gen/find_coordinator.h"
#include "proto/gen/init_producer_id.h"
#include "proto/mirror_selection.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/mirror_story.h"

enum { STILL_MS = 10000 };
static const struct flotilla_opts three_and_three_opts = { .controllers = 3, .brokers = 3 };

static void begin_mirroring(uint64_t seed, const struct flotilla_opts *target)
{
    mirror_story_begin(seed, NULL, target);
    fill(SOURCE, "t", 2);
    fill(SOURCE, "u", 1);
    start_mirror("", "");
    await_end(TARGET, "t", 10);
    await_end(TARGET, "u", 10);
}

static void promote_all(void)
{
    steer(ALTER_MIRROR_ACTION_PROMOTE, "");
    EVENTUALLY(describe()->phase == MIRROR_PHASE_ENDED);
}

static struct alter_mirror_request deletion(enum alter_mirror_unpromoted_topics fate)
{
    struct alter_mirror_request q = mirror_admin_request(ALTER_MIRROR_ACTION_DELETE);
    q.unpromoted_topics = fate;
    return q;
}

/* ---- promotion ---- */

TEST(promotion_ends_all_topics_ten_seconds_after_the_last_write)
{
    begin_mirroring(1, NULL);
    steer(ALTER_MIRROR_ACTION_PROMOTE, "");
    for (int i = 0; i < 5; i++) {
        flotilla_run(t.target.f, STILL_MS - 2000);
        assert_int_equal(produce_one(SOURCE, "t"), 0);
        assert_int_equal(produce_one(TARGET, "u"), KAFKA_NOT_ENOUGH_REPLICAS);
    }
    uint64_t written_ms = now_ms();
    EVENTUALLY(topic_says("t", "partition 0 of the source was written in the last 10 s"));
    assert_true(topic_says("u", "waits for the other topics"));
    EVENTUALLY(produce_one(TARGET, "u") == 0);
    assert_in_range(now_ms() - written_ms, STILL_MS, STILL_MS + 2000);
    assert_int_equal(await_state("t", DESCRIBE_MIRRORS_STATE_PROMOTED)->partitions.at->end_offset,
                     15);
    assert_int_equal(blocking_log_end(t.target.client, "t", 0), 15);
}

TEST(promotion_waits_for_a_leader_that_cannot_reach_the_source)
{
    begin_mirroring(2, NULL);
    struct sim_process *leader = flotilla_process(t.target.f, BROKER(1));
    sim_cut(leader, flotilla_process(t.source.f, BROKER(1)), SIM_BOTH_WAYS);
    assert_int_equal(produce_one(SOURCE, "t"), 0);
    steer(ALTER_MIRROR_ACTION_PROMOTE, "");
    flotilla_run(t.target.f, 3 * STILL_MS);
    assert_int_equal(produce_one(TARGET, "t"), KAFKA_NOT_ENOUGH_REPLICAS);
    clusters_heal(t.source.f, t.target.f);
    await_state("t", DESCRIBE_MIRRORS_STATE_PROMOTED);
    struct kafka_log *log = kafka_read(t.target.client, "t", 0, PATIENCE_MS); /* has no holes */
    assert_int_equal(kafka_log_end(log), 11);
    kafka_log_free(log);
}

TEST(silent_source_does_not_count_as_standing_still)
{
    begin_mirroring(3, NULL);
    steer(ALTER_MIRROR_ACTION_PROMOTE, "");
    flotilla_run(t.target.f, STILL_MS / 2);
    clusters_cut(t.source.f, t.target.f);
    assert_int_equal(produce_one(SOURCE, "t"), 0);
    EVENTUALLY(contains(findings(), "- source_unreachable"));
    assert_int_equal(produce_one(TARGET, "t"), KAFKA_NOT_ENOUGH_REPLICAS);
    clusters_heal(t.source.f, t.target.f);
    await_state("t", DESCRIBE_MIRRORS_STATE_PROMOTED);
    assert_int_equal(blocking_log_end(t.target.client, "t", 0), 11);
}

static bool has_producer_id(struct init_producer_id_response *a)
{
    struct find_coordinator_request finding = { .key = slice_of_text("x"), .key_type = 1 };
    struct find_coordinator_response found; /* creates __transaction_state */
    struct init_producer_id_request q = { finding.key, .transaction_timeout_ms = 4 * STILL_MS,
                                          .producer_id = -1, .producer_epoch = -1 };
    CALL(SOURCE, 1, API_FIND_COORDINATOR, find_coordinator, 3, &finding, &found);
    CALL(SOURCE, 1, API_INIT_PRODUCER_ID, init_producer_id, 5, &q, a);
    return a->error_code == 0;
}

static void mirror_up_to_an_open_transaction(void)
{
    struct init_producer_id_response id;
    struct record record = { .value = slice_of_text("undecided") };
    mirror_story_begin(15,
                       &(struct flotilla_opts){
                           ONE_BROKER,
                           .broker_sets = { "transaction.state.log.num.partitions=1" } },
                       NULL);
    fill(SOURCE, "t", 1);
    start_mirror("", "");
    EVENTUALLY(has_producer_id(&id));
    struct record_batch_options options = { id.producer_id, id.producer_epoch, 0,
                                            BATCH_TRANSACTIONAL };
    EVENTUALLY(blocking_produce_as(t.source.client, "x", "t", 0,
                                   record_batch_new(NULL, &record, 1, options), NULL) == 0);
}

TEST(gap_covers_a_lag_that_was_seen_before_a_restart)
{
    const int64_t source_end = 3 * GAP_BURST_OFFSETS;
    mirror_up_to_an_open_transaction();
    struct broker *b = flotilla_broker(t.source.f, 1);
    struct partition *p =
        catalog_find(b->catalog, cluster_topic_by_name(b->cluster, slice_of_text("t"))->topic_id, 0,
                     CATALOG_ANY_RAFT_GROUP);
    assert_int_equal(partition_import_fill(p, (uint64_t)source_end), STATUS_OK);
    EVENTUALLY(describe()->topics.at->partitions.at->lag_offsets == source_end - 10);
    clusters_cut(t.source.f, t.target.f);
    flotilla_kill(t.target.f, BROKER(1), SIM_POWER_LOSS);
    flotilla_start(t.target.f, BROKER(1));
    flotilla_kill(t.target.f, CONTROLLER(1), SIM_POWER_LOSS);
    flotilla_start(t.target.f, CONTROLLER(1));
    flotilla_settle(t.target.f, PATIENCE_MS);
    steer(ALTER_MIRROR_ACTION_FAILOVER, "");
    EVENTUALLY(produce_one(TARGET, "t") == 0);
    assert_true(blocking_log_end(t.target.client, "t", 0) > source_end);
    EVENTUALLY(describe()->topics.at->partitions.at->lag_offsets == source_end - 10);
}

TEST(open_transaction_holds_the_promotion_back_until_it_times_out)
{
    mirror_up_to_an_open_transaction();
    steer(ALTER_MIRROR_ACTION_PROMOTE, "");
    flotilla_run(t.target.f, 2 * STILL_MS);
    assert_true(topic_says("t", "open transaction at the source, from offset 10"));
    assert_int_equal(await_state("t", DESCRIBE_MIRRORS_STATE_PROMOTED)->partitions.at->end_offset,
                     12);
}

TEST(promotion_follows_the_new_leaders_of_both_clusters)
{
    static const struct flotilla_opts opts = { .controllers = 1, .brokers = 3 };
    mirror_story_begin(16, &opts, &opts);
    fill(SOURCE, "t", 3);
    start_mirror("", "");
    await_end(TARGET, "t", 10);
    steer(ALTER_MIRROR_ACTION_PROMOTE, "");
    flotilla_run(t.target.f, STILL_MS / 2);
    flotilla_kill(t.source.f, BROKER(flotilla_partition_leader(t.source.f, "t", 0)), SIM_KILL);
    flotilla_kill(t.target.f, BROKER(flotilla_partition_leader(t.target.f, "t", 0)), SIM_KILL);
    EVENTUALLY(produce_one(SOURCE, "t") == 0);
    assert_int_equal(await_state("t", DESCRIBE_MIRRORS_STATE_PROMOTED)->partitions.at->end_offset,
                     11);
}

TEST(topic_and_partition_that_appear_late_in_a_promotion_come_along)
{
    begin_mirroring(4, NULL);
    steer(ALTER_MIRROR_ACTION_HOLD, "");
    flotilla_run(t.target.f, STILL_MS / 4);
    steer(ALTER_MIRROR_ACTION_PROMOTE, "");
    flotilla_run(t.target.f, STILL_MS / 2 + 500);
    fill(SOURCE, "late", 1);
    assert_int_equal(kafka_grow_topic(t.source.client, "u", 2, PATIENCE_MS, NULL), 0);
    assert_int_equal(blocking_produce_values(t.source.client, "u", 1, 0, 3), 0);
    await_state("late", DESCRIBE_MIRRORS_STATE_PROMOTED);
    assert_int_equal(blocking_log_end(t.target.client, "late", 0), 10);
    assert_int_equal(blocking_log_end(t.target.client, "u", 1), 3);
}

TEST(held_promotion_waits_for_its_confirmation_and_can_be_cancelled)
{
    begin_mirroring(5, NULL);
    steer(ALTER_MIRROR_ACTION_HOLD, "");
    flotilla_run(t.target.f, 3 * STILL_MS);
    assert_true(topic_says("t", "not confirmed"));
    assert_int_equal(produce_one(SOURCE, "t"), 0);
    steer(ALTER_MIRROR_ACTION_PROMOTE, "");
    flotilla_run(t.target.f, STILL_MS - 1000);
    steer(ALTER_MIRROR_ACTION_CANCEL_PROMOTION, "");
    flotilla_run(t.target.f, 3 * STILL_MS);
    await_state("t", DESCRIBE_MIRRORS_STATE_MIRRORING);
    assert_int_equal(produce_one(TARGET, "t"), KAFKA_POLICY_VIOLATION);

    steer(ALTER_MIRROR_ACTION_HOLD, "");
    flotilla_run(t.target.f, STILL_MS + 2000);
    uint64_t confirmed_ms = now_ms();
    promote_all();
    assert_in_range(now_ms() - confirmed_ms, 0, 2000); /* the time on hold counts */
    expect_refusal(step_of(ALTER_MIRROR_ACTION_CANCEL_PROMOTION, ""), STATUS_CONFLICT,
                   "no longer be cancelled");
}

TEST(one_topic_is_promoted_while_the_others_go_on)
{
    begin_mirroring(6, NULL);
    steer(ALTER_MIRROR_ACTION_PROMOTE, "t");
    await_state("t", DESCRIBE_MIRRORS_STATE_PROMOTED);
    assert_int_equal(produce_one(TARGET, "t"), 0);
    assert_int_equal(produce_one(TARGET, "u"), KAFKA_POLICY_VIOLATION);
    assert_int_equal(produce_one(SOURCE, "u"), 0);
    fill(SOURCE, "new", 1);
    await_end(TARGET, "u", 11);
    await_state("new", DESCRIBE_MIRRORS_STATE_MIRRORING);
    expect_refusal(step_of(ALTER_MIRROR_ACTION_CANCEL_PROMOTION, "t"), STATUS_CONFLICT,
                   "no longer be cancelled");
}

TEST(forgotten_producer_is_reported_until_the_mirror_is_deleted)
{
    begin_mirroring(7, NULL);
    promote_all();
    assert_int_equal(blocking_produce_values(t.target.client, "t", 0, 0, 50), 0);
    flotilla_run(t.target.f, 2 * STILL_MS);
    assert_int_equal(findings().n, 0);
    assert_int_equal(blocking_produce_values(t.source.client, "t", 0, 0, 3), 0);
    assert_int_equal(blocking_produce_values(t.source.client, "t", 1, 0, 1), 0);
    EVENTUALLY(contains(findings(), "t source_written: the source has 4 offsets"));
    expect_words(findings(), "0:10-12, 1:0-0");

    flotilla_stop(t.target.f, CONTROLLER(1));
    flotilla_start(t.target.f, CONTROLLER(1));
    flotilla_settle(t.target.f, PATIENCE_MS);
    EVENTUALLY(describe()->topics.at->uncopied_offsets == 4);
    assert_int_equal(blocking_log_end(t.target.client, "t", 0), 60);
    steer(ALTER_MIRROR_ACTION_DELETE, "");
    assert_int_equal(findings().n, 0);
}

TEST(topic_that_the_source_gets_after_the_promotion_is_reported)
{
    begin_mirroring(21, NULL);
    promote_all();
    assert_int_equal(kafka_delete_topic(t.target.client, "u", PATIENCE_MS, NULL), 0);
    fill(SOURCE, "late", 1);
    EVENTUALLY(contains(findings(), "late source_written: the source has this topic"));
    assert_int_equal(describe()->late_topics.n, 1); /* and not the one that was deleted here */
    fill(TARGET, "late", 1);
    flotilla_run(t.target.f, 2 * STILL_MS);
    assert_true(has_text(&describe()->late_topics, "late"));
    reselect("", "late");
    EVENTUALLY(findings().n == 0);
}

static const struct describe_mirrors_topic *status_of(const char *topic)
{
    return mirror_admin_topic(TARGET, topic, &arena);
}

TEST(busy_topic_is_named_and_can_be_left_behind)
{
    begin_mirroring(22, NULL);
    steer(ALTER_MIRROR_ACTION_PROMOTE, "");
    EVENTUALLY(produce_one(SOURCE, "u") == 0 &&
               status_of("u")->obstacle == DESCRIBE_MIRRORS_OBSTACLE_SOURCE_BUSY);
    expect_words(status_of("u")->detail, "partition 0 of the source was written");
    assert_int_equal(status_of("t")->obstacle, DESCRIBE_MIRRORS_OBSTACLE_NONE);
    steer(ALTER_MIRROR_ACTION_FAILOVER, "u");
    reselect("", "u");
    EVENTUALLY(produce_one(SOURCE, "u") == 0 && describe()->phase == MIRROR_PHASE_ENDED);
    flotilla_run(t.target.f, STILL_MS);
    assert_int_equal(findings().n, 0);
    assert_int_equal(produce_one(TARGET, "t"), 0);
}

/* ---- failover and deletion ---- */

TEST(failover_needs_no_source_and_keeps_the_last_known_lag)
{
    begin_mirroring(8, NULL);
    clusters_cut(t.source.f, t.target.f);
    flotilla_run(t.target.f, 5000);
    uint64_t started_ms = now_ms();
    steer(ALTER_MIRROR_ACTION_FAILOVER, "");
    EVENTUALLY(produce_one(TARGET, "t") == 0);
    assert_in_range(now_ms() - started_ms, 0, 2000);
    const struct describe_mirrors_topic *copy = await_state("t", DESCRIBE_MIRRORS_STATE_PROMOTED);
    assert_true(copy->is_failover && copy->lag_ms >= 5000 && describe()->are_groups_released);
    assert_int_equal(copy->lag_offsets, 0);
    EVENTUALLY(describe()->phase == MIRROR_PHASE_ENDED);
}

static void fail_over_behind_a_pause(bool is_source_lost)
{
    begin_mirroring(23, NULL);
    steer(ALTER_MIRROR_ACTION_PAUSE, "");
    EVENTUALLY(status_of("t")->lag_offsets == -1);
    assert_int_equal(blocking_produce_values(t.source.client, "t", 0, 0, 7), 0);
    flotilla_run(t.target.f, 5000);
    if (is_source_lost) clusters_cut(t.source.f, t.target.f);
    steer(ALTER_MIRROR_ACTION_FAILOVER, "");
    await_state("t", DESCRIBE_MIRRORS_STATE_PROMOTED);
    flotilla_run(t.target.f, 1000);
    assert_true(status_of("t")->lag_ms >= 5000);
}

TEST(failover_of_a_paused_mirror_gets_its_lag_from_the_source)
{
    fail_over_behind_a_pause(false);
    assert_int_equal(status_of("t")->lag_offsets, 7);
}

TEST(failover_of_a_paused_mirror_without_its_source_has_no_lag)
{
    fail_over_behind_a_pause(true);
    assert_int_equal(status_of("t")->lag_offsets, -1);
}

TEST(forced_groups_reach_the_brokers_once_each_and_are_limited)
{
    struct alter_mirror_request q = mirror_admin_request(ALTER_MIRROR_ACTION_TAKE_OVER_GROUPS);
    begin_mirroring(17, NULL);
    expect_refusal(q, STATUS_INVALID, "needs groups");
    q.groups = words_of("billing app-* billing");
    mirror_admin_require(TARGET, &q);
    const struct cluster *known = flotilla_broker(t.target.f, 1)->cluster;
    EVENTUALLY(cluster_mirror(known, q.name)->forced_groups.n == 2);
    q.groups.n = MIRROR_PATTERNS_MAX;
    q.groups.at = arena_array(&arena, q.groups.n, sizeof *q.groups.at);
    for (uint32_t i = 0; i < q.groups.n; i++)
        q.groups.at[i] = slice_of_text(arena_printf(&arena, "g%u", i));
    expect_refusal(q, STATUS_INVALID, "Use a prefix");
    assert_int_equal(describe()->forced_groups.n, 2);
}

TEST(deletion_keeps_or_deletes_unpromoted_topics_only_when_told)
{
    struct alter_mirror_request deleting = deletion(ALTER_MIRROR_UNPROMOTED_TOPICS_DELETE);
    struct alter_mirror_request keeping = deletion(ALTER_MIRROR_UNPROMOTED_TOPICS_KEEP);
    begin_mirroring(9, NULL);
    steer(ALTER_MIRROR_ACTION_FAILOVER, "t");
    expect_refusal(deletion(ALTER_MIRROR_UNPROMOTED_TOPICS_REFUSE), STATUS_CONFLICT,
                   "has not been promoted");
    assert_int_equal(describe()->topics.n, 2);
    mirror_admin_require(TARGET, &deleting);
    EVENTUALLY(local_topic("u") == NULL);
    assert_int_equal(produce_one(TARGET, "t"), 0);

    start_mirror("u", "");
    await_end(TARGET, "u", 10);
    mirror_admin_require(TARGET, &keeping);
    EVENTUALLY(produce_one(TARGET, "u") == 0);
    assert_null(mirror_admin_describe(TARGET, &arena));
}

/* ---- the way back ---- */

static void start_reverse(void)
{
    struct alter_mirror_request q = creation_from(TARGET);
    q.is_reverse = true;
    mirror_admin_require(SOURCE, &q);
}

static struct uuid id_at_source(const char *topic)
{
    return cluster_topic_by_name(flotilla_broker(t.source.f, 1)->cluster, slice_of_text(topic))
        ->topic_id;
}

TEST(reverse_mirror_continues_promoted_topics_without_copying_them)
{
    struct alter_mirror_request promotion = mirror_admin_request(ALTER_MIRROR_ACTION_PROMOTE);
    begin_mirroring(10, NULL);
    struct uuid id = id_at_source("t");
    start_reverse();
    await_blocked(SOURCE, "t", MIRROR_REASON_TOPIC_EXISTS, "has not promoted its copy");
    assert_int_equal(produce_one(SOURCE, "t"), 0);
    promote_all();
    assert_int_equal(kafka_grow_topic(t.target.client, "t", 3, PATIENCE_MS, NULL), 0);
    assert_int_equal(blocking_produce_values(t.target.client, "t", 0, 0, 5), 0);
    assert_int_equal(blocking_produce_values(t.target.client, "t", 2, 0, 2), 0);
    await_end(SOURCE, "t", 16);
    assert_true(blocking_wait_for_end(t.source.client, "t", 2, 2, PATIENCE_MS));
    assert_true(uuid_equal(id_at_source("t"), id));
    fill(TARGET, "new", 1);
    await_end(SOURCE, "new", 10);
    assert_int_equal(produce_one(SOURCE, "t"), KAFKA_POLICY_VIOLATION);

    flotilla_run(t.target.f, 2 * STILL_MS);
    assert_int_equal(findings().n, 0); /* the old source has grown, but only by its copy */
    mirror_admin_require(SOURCE, &promotion);
    EVENTUALLY(produce_one(SOURCE, "t") == 0);
    assert_int_equal(blocking_log_end(t.source.client, "t", 0), 17);
}

TEST(reverse_mirror_after_a_failover_blocks_the_topic_that_is_ahead)
{
    struct alter_mirror_request recopy = mirror_admin_request(ALTER_MIRROR_ACTION_RESUME);
    recopy.repair = ALTER_MIRROR_REPAIR_RECOPY;
    begin_mirroring(11, NULL);
    clusters_cut(t.source.f, t.target.f);
    assert_int_equal(blocking_produce_values(t.source.client, "t", 0, 0, 3), 0);
    steer(ALTER_MIRROR_ACTION_FAILOVER, "");
    EVENTUALLY(blocking_produce_values(t.target.client, "t", 0, 0, 8) == 0);
    EVENTUALLY(produce_one(TARGET, "u") == 0);
    clusters_heal(t.source.f, t.target.f);
    EVENTUALLY(contains(findings(), "0:10-12"));

    start_reverse();
    await_records(SOURCE, "u", 11);
    await_blocked(SOURCE, "t", MIRROR_REASON_DIVERGED, "from offset 10");
    assert_int_equal(blocking_log_end(t.source.client, "t", 0), 13);
    mirror_admin_require(SOURCE, &recopy);
    await_end(SOURCE, "t", blocking_log_end(t.target.client, "t", 0));
    await_records(SOURCE, "t", 18);
}

TEST(reverse_mirror_leaves_an_unrelated_topic_of_the_same_name_alone)
{
    mirror_story_begin(12, NULL, NULL);
    fill(SOURCE, "t", 1);
    fill(TARGET, "t", 1);
    start_reverse();
    await_blocked(SOURCE, "t", MIRROR_REASON_TOPIC_EXISTS, "no mirror of the source has copied");
    assert_int_equal(produce_one(SOURCE, "t"), 0);
}

/* ---- failures of the controllers ---- */

static void replace_leader(uint64_t seed)
{
    EVENTUALLY(flotilla_leader(t.target.f) != 0);
    int leader = CONTROLLER(flotilla_leader(t.target.f));
    if (seed % 2 == 0)
        flotilla_stop(t.target.f, leader);
    else
        flotilla_kill(t.target.f, leader, SIM_KILL);
    EVENTUALLY(flotilla_leader(t.target.f) != 0);
    flotilla_start(t.target.f, leader);
}

static bool is_ending(void *arg)
{
    return local_topic("t")->mirror->phase >= MIRROR_PHASE_ENDING;
}

static void lose_leaders(void *arg, uint64_t seed)
{
    mirror_story_begin(seed, NULL, &three_and_three_opts);
    fill(SOURCE, "t", 2);
    start_mirror("", "");
    flotilla_run(t.target.f, seed * 7 % 30); /* while it creates the topic */
    replace_leader(seed);
    await_end(TARGET, "t", 10);
    steer(ALTER_MIRROR_ACTION_PROMOTE, "");
    flotilla_run(t.target.f, seed * 3571 % (STILL_MS - 500));
    assert_int_equal(produce_one(SOURCE, "t"), 0);
    replace_leader(seed / 2);
    assert_true(flotilla_run_until(t.target.f, is_ending, NULL, PATIENCE_MS));
    replace_leader(seed);
    assert_int_equal(await_state("t", DESCRIBE_MIRRORS_STATE_PROMOTED)->partitions.at->end_offset,
                     11);
    assert_int_equal(produce_one(TARGET, "t"), 0);
    EVENTUALLY(flotilla_metadata_is_even(t.target.f));
    mirror_story_end(NULL);
}

TEST(new_controller_leader_completes_a_creation_and_a_promotion)
{
    sim_for_seeds(1, 4, lose_leaders, NULL);
}

TEST(controller_stops_cleanly_while_it_waits_for_a_silent_source)
{
    struct writer w;
    begin_mirroring(13, NULL);
    steer(ALTER_MIRROR_ACTION_PROMOTE, "");
    clusters_cut(t.source.f, t.target.f);
    struct alter_mirror_request q = creation_from(SOURCE);
    q.name = slice_of_text("second");
    writer_init(&w, NULL);
    alter_mirror_request_encode(&w, 0, &q);
    struct story_ask x;
    story_ask_start(&x, TARGET, API_ALTER_MIRROR, 0, &w);
    flotilla_run(t.target.f, 2000);
    assert_false(x.is_done);
    uint64_t started_ms = now_ms();
    flotilla_stop(t.target.f, CONTROLLER(1));
    assert_in_range(now_ms() - started_ms, 0, 3000);
    EVENTUALLY(x.is_done);
}

TEST(restore_from_the_brokers_keeps_every_phase)
{
    char text[2048];
    begin_mirroring(14, NULL);
    steer(ALTER_MIRROR_ACTION_FAILOVER, "t");
    await_state("t", DESCRIBE_MIRRORS_STATE_PROMOTED);
    flotilla_run(t.target.f, 2000);
    flotilla_kill(t.target.f, CONTROLLER(1), SIM_KILL);
    flotilla_wipe(t.target.f, CONTROLLER(1));
    assert_int_equal(produce_one(SOURCE, "u"), 0);
    await_end(TARGET, "u", 11);
    if (!flotilla_restore_from_brokers(t.target.f, CONTROLLER(1), 1, text)) fail_msg("%s", text);
    flotilla_start(t.target.f, CONTROLLER(1));
    flotilla_settle(t.target.f, PATIENCE_MS);

    await_state("t", DESCRIBE_MIRRORS_STATE_PROMOTED);
    await_state("u", DESCRIBE_MIRRORS_STATE_MIRRORING);
    assert_int_equal(produce_one(TARGET, "t"), 0);
    assert_int_equal(produce_one(TARGET, "u"), KAFKA_POLICY_VIOLATION);
    fill(SOURCE, "new", 1);
    promote_all();
    assert_int_equal(blocking_log_end(t.target.client, "new", 0), 10);
    assert_int_equal(produce_one(TARGET, "u"), 0);
}

TEST_FIXTURE(NULL, mirror_story_end)
