/* Which cluster is writable during and after a planned switch, and what becomes of paused deliveries. */
#include "tests/lib/c/test.h"

#include "common/config/sqs_queue.h"
#include "common/config/staging_topic.h"
#include "proto/config_resource.h"
#include "proto/gen/alter_configs.h"
#include "proto/gen/describe_configs.h"
#include "proto/mirror_fence.h"
#include "tests/sim/cluster/consumed_log.h"
#include "tests/sim/cluster/share_consumer.h"
#include "tests/sim/cluster/staging_client.h"
#include "tests/sim/cluster/standby_story.h"

TEST_FIXTURE(NULL, mirror_story_end)

static void begin_with_topics(void)
{
    mirror_story_begin(1, NULL, NULL);
    fill(PRIMARY, "t", 1);
    fill(PRIMARY, "other", 1);
    require(PRIMARY, "topic create later --deliver-to t --wait");
    require(STANDBY, "mirror create m " SOURCE_PREFIX "broker1:9092 --wait --timeout 90s");
}

static void expect_failure_on(struct served_cluster *c, const char *command, const char *words)
{
    struct sim_operator op = { c->f, .admin = c->admin };
    assert_int_not_equal(operator_runs(&op, "%s", command), 0);
    expect_words(slice_of_text(op.error), words);
}

static void expect_failure(const char *command, const char *words)
{
    expect_failure_on(STANDBY, command, words);
}

static void expect_writable_only(struct served_cluster *c, const char *topic)
{
    assert_int_equal(produce_one(c == PRIMARY ? STANDBY : PRIMARY, topic), KAFKA_POLICY_VIOLATION);
    EVENTUALLY(produce_one(c, topic) == 0);
}

static void delay(struct served_cluster *c, int delay_ms)
{
    staged_send(c->client, "later",
                (struct staged_record){
                    .value = "delayed",
                    .headers = { { HEADER_DELAY_MS, arena_printf(&arena, "%d", delay_ms) } } });
}

static size_t records_after(struct served_cluster *c, uint64_t ms)
{
    flotilla_run(c->f, ms);
    struct consumed_log log = consumed_log_read(c->client, "t", 0, ISOLATION_COMMITTED);
    size_t n = log.records.n;
    consumed_log_close(&log);
    return n;
}

TEST(one_cluster_is_writable_after_each_switch_and_return)
{
    begin_with_topics();
    assert_true(describe()->is_standby);
    for (int turn = 0; turn < 2; turn++) {
        require(STANDBY, "mirror promote m --yes");
        expect_writable_only(STANDBY, "t");
        require(STANDBY, RETURN);
        expect_writable_only(PRIMARY, "t");
    }
    require(STANDBY, "mirror failover m --yes");
    assert_int_equal(produce_one(STANDBY, "t"), 0);
    assert_int_equal(produce_one(PRIMARY, "t"), 0);
}

TEST(share_group_gets_no_job_from_a_fenced_topic)
{
    begin_with_topics();
    const struct share_consumer forgotten = {
        .at = PRIMARY, .group = "workers", .topic = "t", .member = "a"
    };
    require(PRIMARY, "group reset workers t --share --to 0 --yes");
    require(STANDBY, "mirror promote m --yes");
    share_consumer_join(&forgotten);
    assert_int_equal(share_consumer_accept(&forgotten, 10), 0);
    require(PRIMARY, "mirror unfence --yes");
    EVENTUALLY(share_consumer_accept(&forgotten, 10) > 0);
}

TEST(switch_by_name_fences_only_its_topics_until_they_are_unfenced)
{
    begin_with_topics();
    require(STANDBY, "mirror promote m t --yes --primary " SOURCE_PREFIX "controller1:9190");
    require(STANDBY, "mirror promote m --cancel");
    expect_writable_only(STANDBY, "t");
    expect_writable_only(PRIMARY, "other");
    require(PRIMARY, "topic create new");
    require(PRIMARY, "mirror unfence --yes");
    EVENTUALLY(produce_one(PRIMARY, "t") == 0);
}

TEST(subjects_of_a_fenced_topic_are_read_only)
{
    begin_with_topics();
    allow_any_change(PRIMARY);
    int32_t id = must_register(PRIMARY, "t-value", "first");
    require(STANDBY, "mirror promote m t --yes");
    if (try_register(PRIMARY, "t-value", "second") != 0) fail_msg("both registries are writable");
    expect_words(rest(PRIMARY, "DELETE", "/subjects/t-value", "").body, "was switched to");
    assert_int_equal(must_register(PRIMARY, "t-value", "first"), id);
    must_register(PRIMARY, "other-value", "second");
    require(PRIMARY, "mirror unfence --yes");
    must_register(PRIMARY, "t-value", "second");
}

TEST(fenced_topic_is_shown_but_is_no_problem)
{
    begin_with_topics();
    struct sim_operator op = { t.source.f, .admin = t.source.admin };
    require(STANDBY, "mirror promote m t --yes");
    json_t *fenced = operator_reads(&op, "topic list t -o json"),
           *open = operator_reads(&op, "topic list other -o json");
    assert_true(json_is_string(json_object_get(json_array_get(fenced, 0), "fenced_by")));
    assert_true(json_is_null(json_object_get(json_array_get(open, 0), "fenced_by")));
    json_decref(fenced);
    json_decref(open);
    require(PRIMARY, "cluster status --check");
}

/* What a tool takes for the topic's own settings, and removes unless it declares them. */
static const char *own_settings(struct served_cluster *c, int via)
{
    struct describe_configs_resource topic = { CONFIG_RESOURCE_TOPIC, slice_of_text("t"),
                                               .keys.is_null = true };
    struct describe_configs_request q = { .resources = { .at = &topic, .n = 1 } };
    struct describe_configs_response a;
    const char *names = "";
    CALL(c, via, API_DESCRIBE_CONFIGS, describe_configs, 4, &q, &a);
    const struct describe_configs_config_array *all = &a.results.at->configs;
    for (uint32_t i = 0; i < all->n; i++)
        if (all->at[i].source == 1)
            names = arena_printf(&arena, "%s%s ", names, arena_text(&arena, all->at[i].name));
    return names;
}

TEST(tool_that_replaces_the_settings_neither_sees_nor_removes_the_fence)
{
    struct alter_configs_config declared = { slice_of_text("retention.ms"), slice_of_text("-1") };
    struct alter_configs_resource topic = { CONFIG_RESOURCE_TOPIC,
                                            slice_of_text("t"),
                                            { .at = &declared, .n = 1 } };
    struct alter_configs_request q = { .resources = { .at = &topic, .n = 1 } };
    struct alter_configs_response a;
    begin_with_topics();
    require(PRIMARY, "topic config t --set " SQS_SETTING_MODIFIED "=7");
    require(STANDBY, PROMOTE);
    assert_false(has_text(&await_state("t", DESCRIBE_MIRRORS_STATE_PROMOTED)->skipped_settings,
                          TOPIC_FENCED_BY));
    CALL(PRIMARY, VIA_CONTROLLER, API_ALTER_CONFIGS, alter_configs, 2, &q, &a);
    assert_int_equal(a.responses.at->error_code, 0);
    flotilla_run(PRIMARY->f, 2000);
    if (produce_one(PRIMARY, "t") == 0) fail_msg("both clusters are writable");
    assert_string_equal(own_settings(PRIMARY, VIA_CONTROLLER), "retention.ms ");
    assert_string_equal(own_settings(PRIMARY, 1), "retention.ms ");
    require(PRIMARY, "mirror unfence --yes");
    EVENTUALLY(produce_one(PRIMARY, "t") == 0);
}

TEST(only_the_cluster_in_use_creates_selected_topics)
{
    begin_with_topics();
    require(STANDBY, "mirror update m --exclude-topic local-*");
    require(STANDBY, PROMOTE);
    expect_failure_on(PRIMARY, "topic create new", "were switched to the cluster");
    require(PRIMARY, "topic delete other --yes --wait");
    expect_failure_on(PRIMARY, "topic create other", "were switched to the cluster");
    fill(PRIMARY, "local-logs", 1);
    fill(STANDBY, "new", 1);
    require(STANDBY, RETURN);
    expect_writable_only(PRIMARY, "new");
    fill(PRIMARY, "after-return", 1);
    require(STANDBY, "mirror failover m --yes");
    fill(STANDBY, "after-failover", 1);
}

TEST(fenced_topic_that_stays_behind_forbids_no_new_topic_after_the_return)
{
    begin_with_topics();
    require(STANDBY, PROMOTE);
    require(STANDBY, "mirror update m --exclude-topic other");
    require(STANDBY, RETURN);
    assert_int_equal(produce_one(PRIMARY, "other"), KAFKA_POLICY_VIOLATION);
    fill(PRIMARY, "new", 1);
}

TEST(topic_that_the_standby_has_not_seen_yet_is_fenced_too)
{
    begin_with_topics();
    require(PRIMARY, "topic create new --wait");
    assert_null(local_topic("new"));
    require(STANDBY, PROMOTE);
    expect_writable_only(STANDBY, "new");
    require(PRIMARY, "mirror unfence --yes");
    require(PRIMARY, "topic create newer");
}

TEST(drill_and_dry_run_leave_the_primary_writable)
{
    begin_with_topics();
    require(STANDBY, "mirror promote m --dry-run");
    expect_writable_only(PRIMARY, "t");
    require(STANDBY, PROMOTE " --leave-source-writable");
    assert_int_equal(produce_one(PRIMARY, "t"), 0);
}

TEST(primary_with_a_producer_is_never_fenced)
{
    begin_with_topics();
    struct kafka_writer *w =
        kafka_writer_new(PRIMARY->client, "w", "other", 0, (struct sim_range){ 3000, 3000 });
    expect_failure(PROMOTE, "For a drill, use flotilla mirror failover");
    assert_int_equal(describe()->phase, MIRROR_PHASE_MIRRORING);
    expect_writable_only(PRIMARY, "t");
    assert_true(kafka_writer_written(w) > 0);
    require(STANDBY, "mirror failover m --yes");
    assert_int_equal(produce_one(STANDBY, "other"), 0);
    assert_int_equal(produce_one(PRIMARY, "other"), 0);
}

TEST(wrong_primary_stops_the_promotion)
{
    begin_with_topics();
    expect_failure(PROMOTE " --primary controller1:9190", "cannot be fenced");
    expect_writable_only(PRIMARY, "t");
}

TEST(failed_promotion_lifts_the_fence)
{
    begin_with_topics();
    expect_failure("mirror promote m --yes --timeout 5s", "was cancelled");
    expect_writable_only(PRIMARY, "t");
    require(PRIMARY, "topic create new");
}

TEST(cancellation_lifts_the_fence_of_an_interrupted_switch)
{
    begin_with_topics();
    struct uuid standby_id = cluster_id(flotilla_broker(STANDBY->f, 1)->cluster);
    char id[UUID_TEXT_SIZE];
    uuid_to_text(standby_id, id);
    require(PRIMARY, arena_printf(&arena, "topic config t --set " TOPIC_FENCED_BY "=%s", id));
    require(PRIMARY, "topic config other --set " TOPIC_FENCED_BY "=another-standby");
    steer(ALTER_MIRROR_ACTION_PROMOTE, "");
    require(STANDBY, "mirror promote m --cancel");
    expect_writable_only(PRIMARY, "t");
    assert_int_equal(produce_one(PRIMARY, "other"), KAFKA_POLICY_VIOLATION);
    expect_failure(PROMOTE, "cannot be fenced");
}

/* Leaves what a switch leaves if it is interrupted while it waits for the deliveries under way. */
static void interrupt_draining(void)
{
    char id[UUID_TEXT_SIZE];
    uuid_to_text(cluster_id(flotilla_broker(STANDBY->f, 1)->cluster), id);
    require(PRIMARY,
            arena_printf(&arena,
                         "topic config later --set " TOPIC_FENCED_BY "=%s" MIRROR_FENCE_DRAINING,
                         id));
    flotilla_run(PRIMARY->f, 2000);
    delay(PRIMARY, 0);
    if (records_after(PRIMARY, 5000) != 10) fail_msg("a draining staging topic delivers");
}

TEST(cancellation_resumes_the_deliveries_of_an_interrupted_fence)
{
    begin_with_topics();
    interrupt_draining();
    require(STANDBY, "mirror promote m --cancel");
    assert_int_equal(records_after(PRIMARY, 5000), 11);
}

TEST(repeated_switch_completes_an_interrupted_fence_and_the_standby_delivers)
{
    begin_with_topics();
    interrupt_draining();
    require(STANDBY, PROMOTE);
    assert_int_equal(records_after(STANDBY, 5000), 11);
    assert_int_equal(records_after(PRIMARY, 0), 10);
    assert_int_equal(produce_one(PRIMARY, "later"), KAFKA_POLICY_VIOLATION);
}

TEST(switch_during_deliveries_delivers_each_message_once)
{
    begin_with_topics();
    for (int i = 0; i < 200; i++) delay(PRIMARY, 250 * i);
    require(STANDBY, PROMOTE);
    assert_int_equal(records_after(STANDBY, 50000), 210);
}

TEST(paused_messages_stay_paused_through_a_failover_a_return_and_a_switch)
{
    begin_with_topics();
    require(PRIMARY, "topic config later --set " STAGING_DELIVER_PAUSED "=true");
    delay(PRIMARY, 0);
    flotilla_run(STANDBY->f, TWO_ROUNDS_MS);
    require(STANDBY, "mirror failover m --yes");
    assert_int_equal(records_after(STANDBY, 5000), 10);
    require(STANDBY, RETURN);
    assert_int_equal(records_after(PRIMARY, 5000), 10);
    require(STANDBY, PROMOTE);
    assert_int_equal(records_after(STANDBY, 5000), 10);
    require(STANDBY, "topic config later --unset " STAGING_DELIVER_PAUSED);
    assert_int_equal(records_after(STANDBY, 5000), 11);
}
