/* Which topics a mirror creates, with which settings, and what it refuses until their promotion. */
#include <stdlib.h>

#include "common/config/staging_topic.h"
#include "controller/plan/mirror_steps.h"
#include "proto/config_resource.h"
#include "proto/gen/alter_configs.h"
#include "proto/gen/create_partitions.h"
#include "proto/gen/create_topics.h"
#include "proto/gen/delete_topics.h"
#include "proto/gen/incremental_alter_configs.h"
#include "proto/mirror_selection.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/mirror_story.h"

static const char *listed_topics(void)
{
    const struct describe_mirrors_mirror *m = describe();
    const char *text = "";
    for (uint32_t i = 0; i < m->topics.n; i++)
        text = arena_printf(&arena, "%s%s%s", text, i > 0 ? " " : "",
                            arena_text(&arena, m->topics.at[i].name));
    return text;
}

static void delete_topic(struct served_cluster *c, const char *topic)
{
    assert_int_equal(kafka_delete_topic(c->client, topic, PATIENCE_MS, NULL), 0);
}

/* ---- selection ---- */

TEST(selection_takes_names_and_prefixes_but_no_internal_topic)
{
    static const char *const staging[] = { STAGING_DELIVER_TO, "app.a", NULL };
    static const char *const names[] = { "app.a", "app.b",    "app.skip.1",
                                         "other", "_schemas", "_confluent-metrics" };
    mirror_story_begin(1, NULL, NULL);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) fill(SOURCE, names[i], 1);
    assert_int_equal(kafka_create_configured(t.source.client, "app.later", 1, staging, PATIENCE_MS,
                                             NULL),
                     0);
    start_mirror("app.* _* typo", "app.skip*");
    await_end(TARGET, "app.b", 10);
    assert_string_equal(listed_topics(), "_schemas app.a app.b app.later");
    assert_true(has_text(&describe()->notes, "no topic is copied for 'typo'"));
    assert_false(has_text(&describe()->notes, "app.*"));

    struct alter_mirror_request narrower = mirror_admin_request(ALTER_MIRROR_ACTION_UPDATE);
    narrower.selection = selection_of("", "app.b");
    expect_refusal(narrower, STATUS_INVALID, "leaves out topic 'app.b'");
    reselect("", "");
    await_end(TARGET, "other", 10);
    assert_string_equal(listed_topics(), "_schemas app.a app.b app.later app.skip.1 other");
    assert_int_equal(findings().n, 0);
}

TEST(new_topics_and_partitions_get_new_ids_and_the_local_replication)
{
    mirror_story_begin(2, NULL, &(struct flotilla_opts){ .controllers = 1, .brokers = 3 });
    start_mirror("", "");
    fill(SOURCE, "t", 2);
    const struct describe_mirrors_topic *copy = await_state("t", DESCRIBE_MIRRORS_STATE_MIRRORING);
    assert_false(uuid_equal(copy->topic_id, copy->source_topic_id));
    assert_int_equal(kafka_grow_topic(t.source.client, "t", 5, PATIENCE_MS, NULL), 0);
    assert_int_equal(blocking_produce_values(t.source.client, "t", 4, 0, 7), 0);
    assert_true(blocking_wait_for_end(t.target.client, "t", 4, 7, PATIENCE_MS));
    assert_int_equal(local_topic("t")->partitions_n, 5);
    for (size_t i = 0; i < 5; i++) assert_int_equal(local_topic("t")->partitions[i].replicas_n, 3);
}

TEST(more_topics_than_one_batch_holds_are_all_created)
{
    enum { TOPICS = 130 };
    struct create_topics_request q = { .timeout_ms = 10000 };
    struct create_topics_response a;
    mirror_story_begin(3, NULL, NULL);
    assert_true(create_topics_topic_array_init(&q.topics, &arena, TOPICS));
    for (uint32_t i = 0; i < TOPICS; i++) {
        q.topics.at[i].name = slice_of_text(arena_printf(&arena, "t%03u", i));
        q.topics.at[i].num_partitions = q.topics.at[i].replication_factor = 1;
    }
    CALL(SOURCE, 1, API_CREATE_TOPICS, create_topics, 7, &q, &a);
    start_mirror("", "");
    await_state("t129", DESCRIBE_MIRRORS_STATE_MIRRORING);
    assert_int_equal(describe()->topics.n, TOPICS);
    for (uint32_t i = 0; i < TOPICS; i++)
        assert_non_null(local_topic(arena_printf(&arena, "t%03u", i)));
}

TEST(pause_stops_records_and_new_topics_until_the_resumption)
{
    mirror_story_begin(4, NULL, NULL);
    fill(SOURCE, "a", 1);
    fill(SOURCE, "b", 1);
    start_mirror("", "");
    await_end(TARGET, "a", 10);
    await_end(TARGET, "b", 10);
    steer(ALTER_MIRROR_ACTION_PAUSE, "a");
    EVENTUALLY(local_topic("a")->mirror->is_paused);
    assert_int_equal(produce_one(SOURCE, "a"), 0);
    assert_int_equal(produce_one(SOURCE, "b"), 0);
    await_end(TARGET, "b", 11);
    expect_refusal(step_of(ALTER_MIRROR_ACTION_PROMOTE, ""), STATUS_CONFLICT, "'a' is paused");

    steer(ALTER_MIRROR_ACTION_PAUSE, "");
    await_state("b", DESCRIBE_MIRRORS_STATE_PAUSED);
    fill(SOURCE, "c", 1);
    flotilla_run(t.target.f, 12000);
    assert_null(local_topic("c"));
    assert_int_equal(blocking_log_end(t.target.client, "a", 0), 10);
    expect_refusal(step_of(ALTER_MIRROR_ACTION_RESUME, "a"), STATUS_CONFLICT, "whole mirror");
    steer(ALTER_MIRROR_ACTION_RESUME, "");
    await_end(TARGET, "a", 11);
    await_end(TARGET, "c", 10);
}

/* ---- topics that cannot be copied ---- */

TEST(local_topic_of_the_same_name_stays_untouched_until_it_is_deleted)
{
    mirror_story_begin(5, NULL, NULL);
    fill(SOURCE, "t", 1);
    create(t.target.client, "t", 1, 1);
    start_mirror("", "");
    await_blocked(TARGET, "t", MIRROR_REASON_TOPIC_EXISTS, "exists here");
    expect_words(findings(), "t topic_exists");
    assert_int_equal(produce_one(TARGET, "t"), 0);
    assert_int_equal(blocking_log_end(t.target.client, "t", 0), 1);
    delete_topic(TARGET, "t");
    await_end(TARGET, "t", 10);
    assert_int_equal(findings().n, 0);
}

TEST(topic_that_cannot_be_created_holds_the_promotion_back_until_it_is_excluded)
{
    mirror_story_begin(6, NULL, NULL);
    fill(SOURCE, "a.b", 1);
    fill(SOURCE, "t", 1);
    create(t.target.client, "a_b", 1, 1);
    start_mirror("", "");
    await_blocked(TARGET, "a.b", MIRROR_REASON_TOPIC_REFUSED, "a_b");
    steer(ALTER_MIRROR_ACTION_PROMOTE, "");
    flotilla_run(t.target.f, 20000);
    assert_true(topic_says("t", "topic a.b is not copied (topic_refused)"));
    reselect("", "a.b");
    await_state("t", DESCRIBE_MIRRORS_STATE_PROMOTED);
}

TEST(too_few_brokers_for_the_default_replication_are_named)
{
    mirror_story_begin(7, NULL,
                       &(struct flotilla_opts){
                           ONE_BROKER, .controller_sets = { "default.replication.factor=3" } });
    fill(SOURCE, "t", 1);
    start_mirror("", "");
    await_blocked(TARGET, "t", MIRROR_REASON_TOPIC_REFUSED, "eplication factor");
}

TEST(copy_of_a_deleted_topic_stays_and_is_replaced_only_on_request)
{
    struct alter_mirror_request recopy = mirror_admin_request(ALTER_MIRROR_ACTION_RESUME);
    recopy.repair = ALTER_MIRROR_REPAIR_RECOPY;
    mirror_story_begin(8, NULL, NULL);
    fill(SOURCE, "t", 1);
    fill(SOURCE, "healthy", 1);
    start_mirror("", "");
    await_end(TARGET, "t", 10);
    struct uuid healthy_id = await_state("healthy", DESCRIBE_MIRRORS_STATE_MIRRORING)->topic_id;
    expect_refusal(recopy, STATUS_INVALID, "No selected topic");

    delete_topic(SOURCE, "t");
    await_blocked(TARGET, "t", MIRROR_REASON_SOURCE_DELETED, "was deleted");
    expect_refusal(recopy, STATUS_INVALID, "No selected topic");
    recopy.topics = words_of("t");
    expect_refusal(recopy, STATUS_INVALID, "may be its only copy");
    create(t.source.client, "t", 2, 1);
    assert_int_equal(blocking_produce_values(t.source.client, "t", 0, 0, 15), 0);
    EVENTUALLY(topic_says("t", "created again"));
    assert_int_equal(blocking_log_end(t.target.client, "t", 0), 10);
    assert_int_equal(local_topic("t")->partitions_n, 1);

    mirror_admin_require(TARGET, &recopy);
    await_end(TARGET, "t", 15);
    assert_int_equal(await_state("t", DESCRIBE_MIRRORS_STATE_MIRRORING)->partition_count, 2);
    assert_true(uuid_equal(local_topic("healthy")->topic_id, healthy_id));
}

TEST(promoted_topic_that_is_deleted_here_is_not_copied_again)
{
    mirror_story_begin(9, NULL, NULL);
    fill(SOURCE, "t", 1);
    start_mirror("", "");
    await_end(TARGET, "t", 10);
    steer(ALTER_MIRROR_ACTION_FAILOVER, "t");
    await_state("t", DESCRIBE_MIRRORS_STATE_PROMOTED);
    delete_topic(TARGET, "t");
    fill(SOURCE, "later", 1);
    await_end(TARGET, "later", 10);
    flotilla_run(t.target.f, 12000);
    assert_string_equal(listed_topics(), "later");
    assert_null(local_topic("t"));
}

/* ---- settings ---- */

/* "" unless the target's topic sets it. */
static const char *own_setting(const char *name)
{
    const struct cluster_topic *topic = local_topic("t");
    for (size_t i = 0; topic != NULL && i < topic->configs_n; i++)
        if (strcmp(topic->configs[i].name, name) == 0) return topic->configs[i].value;
    return "";
}

static bool has_topic_t(void *arg)
{
    return local_topic("t") != NULL;
}

static void set(struct served_cluster *c, enum sysadmin_resource type, const char *name,
                const char *key, const char *value)
{
    assert_int_equal(sysadmin_set(c->admin, type, name, key, value), 0);
}

TEST(effective_settings_arrive_with_the_topic_and_follow_the_source)
{
    static const char *const settings[] = { "max.message.bytes", "5000000", "min.insync.replicas",
                                            "2", NULL };
    mirror_story_begin(
        10, &(struct flotilla_opts){ ONE_BROKER, .broker_sets = { "log.retention.ms=7776000000" } },
        &(struct flotilla_opts){ ONE_BROKER, .broker_sets = { "log.retention.bytes=1000000" } });
    set(SOURCE, SYSADMIN_BROKER, "", "log.message.timestamp.type", "LogAppendTime");
    set(TARGET, SYSADMIN_BROKER, "", "log.cleaner.delete.retention.ms", "1000");
    assert_int_equal(kafka_create_configured(t.source.client, "t", 1, settings, PATIENCE_MS, NULL),
                     0);
    start_mirror("", "");
    assert_true(flotilla_run_until(t.target.f, has_topic_t, NULL, PATIENCE_MS));
    assert_string_equal(own_setting(TOPIC_INHERITED_PREFIX "retention.ms"), "7776000000");
    assert_string_equal(own_setting(TOPIC_INHERITED_PREFIX "retention.bytes"), "-1");
    assert_string_equal(own_setting("max.message.bytes"), "5000000");
    assert_string_equal(own_setting(TOPIC_INHERITED_PREFIX "message.timestamp.type"),
                        "LogAppendTime");
    assert_string_equal(own_setting(TOPIC_INHERITED_PREFIX "delete.retention.ms"), "86400000");
    assert_string_equal(own_setting(TOPIC_INHERITED_PREFIX "cleanup.policy"), "delete");
    assert_string_equal(own_setting("compression.type"), "");
    assert_string_equal(own_setting("retention.ms"), "");
    assert_string_equal(own_setting("min.insync.replicas"), "2");
    set(TARGET, SYSADMIN_BROKER, "", "log.retention.ms", "60000000");
    flotilla_run(t.target.f, 1000);
    assert_int_equal(local_topic("t")->config.retention_ms, 7776000000);

    set(SOURCE, SYSADMIN_TOPIC, "t", "min.insync.replicas", NULL);
    set(TARGET, SYSADMIN_TOPIC, "t", "min.insync.replicas", "1");
    set(SOURCE, SYSADMIN_TOPIC, "t", "retention.ms", "-1");
    set(SOURCE, SYSADMIN_BROKER, "", "log.message.timestamp.type", NULL);
    EVENTUALLY(strcmp(own_setting("retention.ms"), "-1") == 0);
    EVENTUALLY(strcmp(own_setting(TOPIC_INHERITED_PREFIX "message.timestamp.type"), "") == 0);
    assert_string_equal(own_setting("min.insync.replicas"), "1");

    set(SOURCE, SYSADMIN_TOPIC, "t", "segment.ms", "3600000");
    steer(ALTER_MIRROR_ACTION_PROMOTE, "t");
    await_state("t", DESCRIBE_MIRRORS_STATE_PROMOTED);
    assert_string_equal(own_setting("segment.ms"), "3600000");
    set(SOURCE, SYSADMIN_TOPIC, "t", "retention.ms", "1000");
    flotilla_run(t.target.f, TWO_ROUNDS_MS);
    assert_int_equal(local_topic("t")->config.retention_ms, -1);

    set(TARGET, SYSADMIN_BROKER, "", "log.retention.ms", "60000000"); /* unchanged */
    set(TARGET, SYSADMIN_TOPIC, "t", "retention.ms", NULL);
    EVENTUALLY(local_topic("t")->config.retention_ms == 7776000000);
    set(TARGET, SYSADMIN_BROKER, "", "log.retention.ms", "70000000");
    EVENTUALLY(local_topic("t")->config.retention_ms == 70000000);
}

static uint64_t local_start_offset(void)
{
    const struct describe_mirrors_topic *copy = mirror_admin_topic(TARGET, "t", &arena);
    return (uint64_t)copy->partitions.at->report->log_start_offset;
}

TEST(promotion_that_would_expire_records_waits_for_consent_which_outlives_the_controller)
{
    mirror_story_begin(11,
                       &(struct flotilla_opts){
                           ONE_BROKER, .broker_sets = { "log.retention.check.interval.ms=1h" } },
                       &(struct flotilla_opts){
                           ONE_BROKER, .broker_sets = { "log.retention.check.interval.ms=1s" } });
    fill(SOURCE, "t", 1);
    flotilla_run(t.target.f, TWO_ROUNDS_MS); /* past the source's first retention check */
    sim_wall_jump(flotilla_sim(t.target.f), INT64_C(8) * 24 * 3600 * 1000);
    start_mirror("", "");
    steer(ALTER_MIRROR_ACTION_PROMOTE, ""); /* before any record is here */
    flotilla_run(t.target.f, TWO_ROUNDS_MS);
    assert_int_equal(describe()->topics.at->obstacle,
                     DESCRIBE_MIRRORS_OBSTACLE_RECORDS_WOULD_EXPIRE);
    assert_int_equal(local_start_offset(), 0);

    struct alter_mirror_request q = step_of(ALTER_MIRROR_ACTION_PROMOTE, "");
    q.allows_expiry = true;
    steer(ALTER_MIRROR_ACTION_CANCEL_PROMOTION, "");
    mirror_admin_require(TARGET, &q);
    steer(ALTER_MIRROR_ACTION_CANCEL_PROMOTION, "");
    expect_refusal(step_of(ALTER_MIRROR_ACTION_HOLD, ""), STATUS_CONFLICT, "still keeps, in t.");
    mirror_admin_require(TARGET, &q);
    flotilla_kill(t.target.f, CONTROLLER(1), SIM_KILL);
    flotilla_start(t.target.f, CONTROLLER(1));
    await_state("t", DESCRIBE_MIRRORS_STATE_PROMOTED);
}

/* ---- refusals ---- */

struct outcome {
    int16_t code;
    struct slice message;
};

static struct outcome try_setting(int via, int8_t type, const char *name, const char *key,
                                  const char *value)
{
    struct incremental_alter_configs_config config = { .name = slice_of_text(key),
                                                       .operation = value == NULL,
                                                       .value = slice_of_text(value) };
    struct incremental_alter_configs_resource resource = { type,
                                                           slice_of_text(name),
                                                           { .at = &config, .n = 1 } };
    struct incremental_alter_configs_request q = { .resources = { .at = &resource, .n = 1 } };
    struct incremental_alter_configs_response a;
    CALL(TARGET, via, API_INCREMENTAL_ALTER_CONFIGS, incremental_alter_configs, 1, &q, &a);
    return (struct outcome){ a.responses.at->error_code, a.responses.at->error_message };
}

static struct outcome try_creating(int via, const char *target, const char *check_topic)
{
    struct create_topics_config configs[] = {
        { slice_of_text(STAGING_DELIVER_TO), slice_of_text(target) },
        { slice_of_text(STAGING_CHECK_TOPIC), slice_of_text(check_topic) },
    };
    struct create_topics_topic topic = { .name =
                                             slice_of_text(arena_printf(&arena, "to-%s", target)),
                                         .num_partitions = -1,
                                         .replication_factor = -1,
                                         .configs = { .at = configs, .n = 2 } };
    struct create_topics_request q = { .topics = { .at = &topic, .n = 1 }, .timeout_ms = 10000 };
    struct create_topics_response a;
    CALL(TARGET, via, API_CREATE_TOPICS, create_topics, 7, &q, &a);
    return (struct outcome){ a.topics.at->error_code, a.topics.at->error_message };
}

static struct outcome change_setting(int via)
{
    return try_setting(via, CONFIG_RESOURCE_TOPIC, "t", "cleanup.policy", "compact");
}

static struct outcome delete_setting(int via)
{
    return try_setting(via, CONFIG_RESOURCE_TOPIC, "t", "retention.ms", NULL);
}

/* AlterConfigs deletes whatever it does not name. */
static struct outcome replace_settings(int via)
{
    struct alter_configs_resource resource = { .type = CONFIG_RESOURCE_TOPIC,
                                               .name = slice_of_text("t") };
    struct alter_configs_request q = { .resources = { .at = &resource, .n = 1 } };
    struct alter_configs_response a;
    CALL(TARGET, via, API_ALTER_CONFIGS, alter_configs, 2, &q, &a);
    return (struct outcome){ a.responses.at->error_code, a.responses.at->error_message };
}

static struct outcome send_dead_letters(int via)
{
    return try_setting(via, CONFIG_RESOURCE_GROUP, "g", "errors.deadletterqueue.topic.name", "t");
}

static struct outcome stage_messages(int via)
{
    return try_creating(via, "t", "checks");
}

static struct outcome send_check_requests(int via)
{
    return try_creating(via, "plain", "t");
}

static struct outcome add_partitions(int via)
{
    struct create_partitions_topic topic = { .name = slice_of_text("t"),
                                             .count = 2,
                                             .assignments.is_null = true };
    struct create_partitions_request q = { .topics = { .at = &topic, .n = 1 },
                                           .timeout_ms = 10000 };
    struct create_partitions_response a;
    CALL(TARGET, via, API_CREATE_PARTITIONS, create_partitions, 3, &q, &a);
    return (struct outcome){ a.results.at->error_code, a.results.at->error_message };
}

static struct outcome delete_by_id(int via)
{
    struct delete_topics_topic topic = { .topic_id = local_topic("t")->topic_id };
    struct delete_topics_request q = { .topics = { .at = &topic, .n = 1 }, .timeout_ms = 10000 };
    struct delete_topics_response a;
    CALL(TARGET, via, API_DELETE_TOPICS, delete_topics, 6, &q, &a);
    return (struct outcome){ a.topics.at->error_code, a.topics.at->error_message };
}

static struct outcome (*const changes[])(int via) = {
    change_setting, delete_setting,      replace_settings, send_dead_letters,
    stage_messages, send_check_requests, add_partitions,   delete_by_id,
};
enum { CHANGES = sizeof changes / sizeof *changes };

static void expect_every_change_refused(int16_t for_producers)
{
    for (int via = VIA_CONTROLLER; via <= 1; via++)
        for (size_t i = 0; i < CHANGES; i++) {
            struct outcome o = changes[i](via);
            if (o.code != KAFKA_POLICY_VIOLATION) fail_msg("change %zu got error %d", i, o.code);
            expect_words(o.message, "mirror 'm'");
        }
    assert_int_equal(kafka_delete_topic(t.target.client, "t", PATIENCE_MS, NULL),
                     KAFKA_POLICY_VIOLATION);
    assert_int_equal(blocking_delete_records(t.target.client, "t", 0, 5), KAFKA_POLICY_VIOLATION);
    assert_int_equal(produce_one(TARGET, "t"), for_producers);
}

TEST(every_change_is_refused_at_both_entrances_until_the_promotion)
{
    mirror_story_begin(11, NULL, NULL);
    fill(SOURCE, "t", 1);
    set(SOURCE, SYSADMIN_TOPIC, "t", "retention.ms", "-1");
    create(t.target.client, "plain", 1, 1);
    start_mirror("", "");
    await_end(TARGET, "t", 10);
    expect_every_change_refused(KAFKA_POLICY_VIOLATION);
    steer(ALTER_MIRROR_ACTION_PAUSE, "");
    expect_every_change_refused(KAFKA_POLICY_VIOLATION);
    steer(ALTER_MIRROR_ACTION_RESUME, "");
    steer(ALTER_MIRROR_ACTION_HOLD, "");
    expect_every_change_refused(KAFKA_NOT_ENOUGH_REPLICAS);

    steer(ALTER_MIRROR_ACTION_PROMOTE, "");
    await_state("t", DESCRIBE_MIRRORS_STATE_PROMOTED);
    assert_int_equal(produce_one(TARGET, "t"), 0);
    assert_int_equal(blocking_delete_records(t.target.client, "t", 0, 5), 0);
    for (size_t i = 0; i < CHANGES; i++) assert_int_equal(changes[i](1).code, 0);
}

/* ---- requests that make no mirror ---- */

TEST(mistaken_requests_name_their_cause_and_change_nothing)
{
    mirror_story_begin(12, NULL, NULL);
    fill(SOURCE, "t", 1);
    expect_refusal(creation_from(TARGET), STATUS_INVALID, "this cluster itself");
    expect_refusal(mirror_admin_request(ALTER_MIRROR_ACTION_CREATE), STATUS_INVALID, "a source");
    expect_refusal(step_of(ALTER_MIRROR_ACTION_PAUSE, ""), STATUS_NOT_FOUND, "does not exist");
    struct alter_mirror_request q = creation_from(SOURCE);
    q.name = slice_of_text("two words");
    expect_refusal(q, STATUS_INVALID, "A mirror's name");
    q = creation_from(SOURCE);
    q.selection = selection_of("a*b", "");
    expect_refusal(q, STATUS_INVALID, "has a * before its end");
    q.selection->topics.n = MIRROR_PATTERNS_MAX + 1;
    q.selection->topics.at = arena_array(&arena, q.selection->topics.n, sizeof(struct slice));
    expect_refusal(q, STATUS_INVALID, "at most");
    q = creation_from(SOURCE);
    q.source->bootstrap = slice_of_text("source-broker1:9");
    q.timeout_ms = 4000;
    expect_refusal(q, STATUS_UNREACHABLE, "source-broker1:9");
    q = creation_from(SOURCE);
    q.validate_only = true;
    mirror_admin_require(TARGET, &q);
    assert_null(mirror_admin_describe(TARGET, &arena));

    start_mirror("", "");
    await_end(TARGET, "t", 10);
    expect_refusal(creation_from(SOURCE), STATUS_EXISTS, "already exists");
    expect_refusal(step_of(ALTER_MIRROR_ACTION_FAILOVER, "t typo"), STATUS_NOT_FOUND, "'typo'");
    expect_refusal(step_of(ALTER_MIRROR_ACTION_DELETE, "t"), STATUS_INVALID, "whole mirror");
    assert_int_equal(produce_one(TARGET, "t"), KAFKA_POLICY_VIOLATION);
}

TEST(sixteen_mirrors_fit_and_only_one_of_them_gets_a_topic)
{
    mirror_story_begin(13, NULL, NULL);
    fill(SOURCE, "t", 1);
    struct alter_mirror_request q = creation_from(SOURCE);
    for (int i = 1; i < MIRRORS_MAX; i++) {
        q.name = slice_of_text(arena_printf(&arena, "m%d", i));
        mirror_admin_require(TARGET, &q);
        await_end(TARGET, "t", 10);
    }
    start_mirror("", "");
    await_blocked(TARGET, "t", MIRROR_REASON_TOPIC_EXISTS, "belongs to mirror m1");
    q.name = slice_of_text("one-more");
    expect_refusal(q, STATUS_INVALID, "at most 16 mirrors");
}

TEST_FIXTURE(NULL, mirror_story_end)
