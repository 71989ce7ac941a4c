/* Staged messages and group settings across promotions, failovers, returns and restores. */
#include "broker/context/context.h"
#include "broker/partition/catalog.h"
#include "broker/share/share_impl.h"
#include "common/security/acl.h"
#include "common/storage/durable.h"
#include "controller/inventory/mirror_inventory.h"
#include "proto/config_resource.h"
#include "proto/gen/alter_share_group_offsets.h"
#include "proto/gen/create_acls.h"
#include "proto/gen/delete_groups.h"
#include "proto/gen/find_coordinator.h"
#include "proto/gen/incremental_alter_configs.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/blocking_client.h"
#include "tests/sim/cluster/restore_story.h"
#include "tests/sim/cluster/share_admin.h"
#include "tests/sim/cluster/share_consumer.h"
#include "tests/sim/cluster/sim_operator.h"
#include "tests/sim/cluster/staging_client.h"

#define SETTINGS(...) ((const char *const[]){ __VA_ARGS__, NULL })
#define LIMIT "share.delivery.count.limit"
#define DEAD_LETTERS "errors.deadletterqueue.topic.name"

static int end_story(void **state)
{
    if (bucket == NULL) return mirror_story_end(state);
    restore_story_end(state);
    bucket = NULL;
    return 0;
}

static void create_staging(struct served_cluster *c)
{
    create(c->client, "checks", 1, -1);
    const char *const *settings =
        SETTINGS(STAGING_DELIVER_TO, "jobs", STAGING_CHECK_TOPIC, "checks", STAGING_CHECK_AFTER_MS,
                 "600000", "segment.bytes", "1048576");
    assert_int_equal(kafka_create_configured(c->client, "later", 1, settings, PATIENCE_MS, NULL),
                     0);
}

static void begin_queue(void)
{
    mirror_story_begin(1, NULL, &(struct flotilla_opts){ .controllers = 1, .brokers = 3 });
    create(SOURCE->client, "jobs", 1, 1);
    create_staging(SOURCE);
}

/* Returns the record's id. */
static const char *stage(struct served_cluster *c, const char *value, const char *header,
                         const char *argument)
{
    struct staged_record r = { .value = value, .headers = { { header, argument } } };
    return staged_id_text(0, (uint64_t)staged_send(c->client, "later", r),
                          arena_alloc(&arena, STAGED_ID_SIZE));
}

static const char *values(struct served_cluster *c, const char *topic)
{
    struct consumed_log log = consumed_log_read(c->client, topic, 0, ISOLATION_COMMITTED);
    const char *text = "";
    for (size_t i = 0; i < log.records.n; i++)
        text = arena_printf(&arena, "%s%s%s", text, i > 0 ? " " : "", log.records.at[i].value);
    consumed_log_close(&log);
    return text;
}

static void expect_jobs_after(struct served_cluster *c, uint64_t ms, const char *expected)
{
    flotilla_run(c->f, ms);
    assert_string_equal(values(c, "jobs"), expected);
}

static void await_copy(void)
{
    await_end(TARGET, "later", blocking_log_end(SOURCE->client, "later", 0));
}

static void switch_to(struct served_cluster *c, enum alter_mirror_action action)
{
    struct alter_mirror_request q = step_of(action, "");
    mirror_admin_require(c, &q);
    EVENTUALLY(mirror_admin_describe(c, &arena)->phase == MIRROR_PHASE_ENDED);
}

static void pause_deliveries(struct served_cluster *c)
{
    share_admin_configure_topic(c->client, "later", SETTINGS(STAGING_DELIVER_PAUSED, "true"));
}

/* ---- mirrors ---- */

TEST(planned_switch_and_return_deliver_each_message_once)
{
    begin_queue();
    const char *half = stage(SOURCE, "half", HEADER_HALF, "shop");
    stage(SOURCE, "a", HEADER_DELAY_MS, "0");
    stage(SOURCE, "b", HEADER_DELAY_MS, "5000");
    stage(SOURCE, NULL, HEADER_CANCEL, stage(SOURCE, "canceled", HEADER_DELAY_MS, "5000"));
    stage(SOURCE, "d", HEADER_DELAY_MS, "200000");
    expect_jobs_after(SOURCE, 1000, "a");
    pause_deliveries(SOURCE);
    start_mirror("", "");
    expect_jobs_after(TARGET, 20000, "a");
    switch_to(TARGET, ALTER_MIRROR_ACTION_PROMOTE);
    expect_jobs_after(TARGET, 2000, "a b");

    struct alter_mirror_request q = creation_from(TARGET);
    q.is_reverse = true;
    mirror_admin_require(SOURCE, &q);
    pause_deliveries(TARGET);
    stage(TARGET, "c", HEADER_DELAY_MS, "0");
    expect_jobs_after(SOURCE, 10000, "a b");
    switch_to(SOURCE, ALTER_MIRROR_ACTION_PROMOTE);
    stage(SOURCE, NULL, HEADER_COMMIT, half);
    expect_jobs_after(SOURCE, 2000, "a b c half");
    expect_jobs_after(SOURCE, 200000, "a b c half d");
}

TEST(promotion_that_deliveries_hold_back_names_the_pause)
{
    begin_queue();
    for (int i = 0; i < 30; i++)
        stage(SOURCE, "a", HEADER_DELAY_MS, arena_printf(&arena, "%d", 3000 * i));
    start_mirror("", "");
    await_copy();
    steer(ALTER_MIRROR_ACTION_PROMOTE, "");
    EVENTUALLY(topic_says("jobs", STAGING_DELIVER_PAUSED));
    pause_deliveries(SOURCE);
    await_end(TARGET, "jobs", 20);
    assert_int_equal(describe()->phase, MIRROR_PHASE_ENDED);
}

TEST(failover_delivers_a_message_whose_delivery_was_not_copied)
{
    begin_queue();
    start_mirror("", "");
    stage(SOURCE, "a", HEADER_DELAY_MS, "20000");
    await_copy();
    steer(ALTER_MIRROR_ACTION_PAUSE, "jobs");
    expect_jobs_after(SOURCE, 40000, "a");
    switch_to(TARGET, ALTER_MIRROR_ACTION_FAILOVER);
    expect_jobs_after(TARGET, 2000, "a");
}

static void fill_target_disks(bool is_filling)
{
    for (int n = 1; n <= 3; n++) {
        struct sim_disk *d = flotilla_disk(TARGET->f, BROKER(n));
        sim_disk_set_others(d, 0);
        if (is_filling)
            sim_disk_set_others(d, sim_disk_options(d)->size_bytes - sim_disk_used(d) - KIB(900));
    }
}

TEST(standby_on_low_disks_keeps_a_message_whose_delivery_it_has_not_copied)
{
    begin_queue();
    start_mirror("", "");
    stage(SOURCE, "a", HEADER_DELAY_MS, "120000");
    stage(SOURCE, "b", HEADER_DELAY_MS, "86400000");
    await_copy();
    fill_target_disks(true);
    flotilla_run(TARGET->f, 30000);
    for (int i = 0; blocking_log_start(SOURCE->client, "later", 0) == 0; i++) {
        assert_true(i < 30);
        flotilla_run(SOURCE->f, 60000);
    }
    expect_jobs_after(TARGET, 30000, "");
    kill_all(SOURCE);
    fill_target_disks(false);
    switch_to(TARGET, ALTER_MIRROR_ACTION_FAILOVER);
    expect_jobs_after(TARGET, 20000, "a");
}

/* A staging topic that stayed a copy would count the source's delivery as its own. */
static void expect_message_to_follow_its_target(const char *command)
{
    begin_queue();
    struct sim_operator op = { TARGET->f, .admin = TARGET->admin };
    start_mirror("", "");
    stage(SOURCE, "a", HEADER_DELAY_MS, "60000");
    await_copy();
    if (operator_runs(&op, "%s", command) != 0) fail_msg("%s", op.error);
    expect_jobs_after(TARGET, 70000, "a");
    assert_int_equal(mirror_admin_topic(TARGET, "checks", &arena)->phase, MIRROR_PHASE_MIRRORING);
}

TEST(staging_topic_is_promoted_with_its_target)
{
    expect_message_to_follow_its_target("mirror promote m jobs --wait --yes --timeout 40s");
}

TEST(staging_topic_fails_over_with_its_target)
{
    expect_message_to_follow_its_target("mirror failover m jobs --yes --timeout 40s");
}

TEST(staging_topic_fails_over_when_its_target_is_excluded)
{
    expect_message_to_follow_its_target("mirror update m --exclude-topic jobs --yes");
}

static void require(const char *command)
{
    struct sim_operator op = { TARGET->f, .admin = TARGET->admin };
    if (operator_runs(&op, "%s", command) != 0) fail_msg("%s: %s", command, op.error);
}

static void expect_failure(const char *command, const char *words)
{
    struct sim_operator op = { TARGET->f, .admin = TARGET->admin };
    assert_int_equal(operator_runs(&op, "%s", command), 1);
    expect_words(slice_of_text(op.error), words);
}

TEST(promotion_of_a_staging_topic_is_not_cancelled_without_its_target)
{
    begin_queue();
    start_mirror("", "");
    await_copy();
    steer(ALTER_MIRROR_ACTION_HOLD, "jobs");
    expect_refusal(step_of(ALTER_MIRROR_ACTION_CANCEL_PROMOTION, "later"), STATUS_CONFLICT, "jobs");
    steer(ALTER_MIRROR_ACTION_CANCEL_PROMOTION, "jobs");
    await_state("later", DESCRIBE_MIRRORS_STATE_MIRRORING);
}

TEST(staging_topic_that_appears_during_a_promotion_is_promoted_with_its_target)
{
    mirror_story_begin(1, NULL, NULL);
    create(SOURCE->client, "jobs", 1, 1);
    start_mirror("", "");
    await_state("jobs", DESCRIBE_MIRRORS_STATE_MIRRORING);
    steer(ALTER_MIRROR_ACTION_PROMOTE, "jobs");
    create_staging(SOURCE);
    stage(SOURCE, "a", HEADER_DELAY_MS, "60000");
    expect_jobs_after(TARGET, 70000, "a");
}

TEST(staging_topic_that_is_not_selected_counts_against_its_target)
{
    begin_queue();
    start_mirror("jobs", "");
    flotilla_run(TARGET->f, 20000);
    expect_failure("mirror status m --check", "later");
    expect_failure("mirror promote m jobs --yes", "later");
    expect_failure("migrate " SOURCE_PREFIX "broker1:9092 --name m --topic jobs --dry-run",
                   "blocker");
    require("mirror update m --exclude-topic later --yes");
    flotilla_run(TARGET->f, 20000);
    require("mirror status m --check");
    require("mirror promote m jobs --wait --yes --timeout 40s");
}

TEST(staging_topic_of_an_unselected_target_passes_the_check)
{
    begin_queue();
    start_mirror("checks", "");
    flotilla_run(TARGET->f, 20000);
    require("mirror status m --check");
}

static void switch_after_a_deletion(const char *command)
{
    begin_queue();
    start_mirror("", "");
    stage(SOURCE, "a", HEADER_DELAY_MS, "40000");
    await_copy();
    struct sim_operator source = { SOURCE->f, .admin = SOURCE->admin };
    assert_int_equal(operator_runs(&source, "topic delete later --yes --wait"), 0);
    flotilla_run(TARGET->f, 20000);
    require(command);
    expect_jobs_after(TARGET, 40000, "");
}

TEST(deleted_staging_topic_delivers_only_when_the_operator_asks)
{
    switch_after_a_deletion("mirror failover m --yes --timeout 40s");
    expect_failure("mirror return m --to " SOURCE_PREFIX "controller1:9190 --dry-run", "1 blocker");
    require("topic config later --unset " STAGING_DELIVER_PAUSED);
    expect_jobs_after(TARGET, 2000, "a");
    require("mirror return m --to " SOURCE_PREFIX "controller1:9190 --dry-run");
}

TEST(deleted_staging_topic_delivers_nothing_after_its_mirror_is_deleted)
{
    switch_after_a_deletion("mirror delete m --keep-topics --yes");
}

static void require_at_source(const char *command)
{
    struct sim_operator op = { SOURCE->f, .admin = SOURCE->admin };
    if (operator_runs(&op, "%s", command) != 0) fail_msg("%s: %s", command, op.error);
}

static void mirror_an_sqs_queue(void)
{
    begin_queue();
    require_at_source("topic create mail --wait --config " TOPIC_QUEUE_GROUP "=mail.sqs");
    require("mirror create m " SOURCE_PREFIX "broker1:9092 --standby --wait --timeout 60s");
    assert_string_equal(local_topic("mail")->config.queue_group, "mail.sqs");
}

TEST(deleted_sqs_queue_is_gone_after_a_promotion_until_it_is_undeleted)
{
    mirror_an_sqs_queue();
    assert_int_equal(produce_one(SOURCE, "mail"), 0);
    await_end(TARGET, "mail", 1);
    require_at_source("topic delete mail --yes --wait");
    require("mirror promote m --wait --yes --timeout 60s");
    assert_null(local_topic("mail"));
    require("topic undelete mail");
    EVENTUALLY(local_topic("mail") != NULL);
    assert_string_equal(local_topic("mail")->config.queue_group, "mail.sqs");
    assert_int_equal(blocking_log_end(TARGET->client, "mail", 0), 1);
}

#define RETURN "mirror return m --to " SOURCE_PREFIX "controller1:9190 --tails /tails"

TEST(queue_that_only_the_primary_has_stops_the_return_unless_the_standby_deleted_it)
{
    mirror_an_sqs_queue();
    require("mirror failover m --yes --timeout 40s");
    require("topic delete mail later --yes --wait");
    fill(SOURCE, "extra", 1);
    require_at_source("topic config extra --set flotilla.queue.group=extra");
    expect_failure(RETURN " --dry-run", "1 blocker");
    require_at_source("topic delete extra --yes --wait");
    require(RETURN " --dry-run");
}

static bool is_saved(struct uuid topic_id, const char *suffix, const char *value)
{
    char id[UUID_TEXT_SIZE];
    struct buf *file;
    uuid_to_text(topic_id, id);
    assert_int_equal(durable_read(sim_process_env(sysadmin_process(TARGET->admin)),
                                  arena_printf(&arena, "/tails/jobs.%s.%s", id, suffix), MIB(1),
                                  &file),
                     STATUS_OK);
    bool is_found = contains(buf_slice(file), arena_printf(&arena, "\"%s\"", value));
    buf_unref(file);
    return is_found;
}

TEST(return_keeps_the_old_deliveries_of_copied_messages_out_of_the_file_to_replay)
{
    begin_queue();
    require("mirror create m " SOURCE_PREFIX "broker1:9092 --standby --wait --timeout 60s");
    const char *canceled = stage(SOURCE, "canceled", HEADER_DELAY_MS, "30000");
    for (int i = 0; i < 40; i++) /* the old cluster delivers these during the return */
        stage(SOURCE, "wanted", HEADER_DELAY_MS, arena_printf(&arena, "%d", 30000 + 1000 * i));
    await_copy();
    require("mirror failover m --yes --timeout 40s");
    stage(TARGET, NULL, HEADER_CANCEL, canceled);
    stage(SOURCE, "uncopied", HEADER_DELAY_MS, "0");
    flotilla_run(TARGET->f, 35000);
    struct uuid topic_id = local_topic("jobs")->mirror->source_topic_id;
    require(RETURN " --yes --timeout 90s");
    assert_true(is_saved(topic_id, "jsonl", "uncopied"));
    assert_false(is_saved(topic_id, "jsonl", "canceled"));
    assert_false(is_saved(topic_id, "jsonl", "wanted"));
    assert_true(is_saved(topic_id, "repeated", "canceled"));
}

TEST(drill_that_rejects_jobs_raises_no_alarm_and_leaves_no_dead_letter)
{
    const struct share_consumer trial = { TARGET, "workers", "jobs", "trial", .rejects = true };
    mirror_story_begin(1, NULL, NULL);
    struct sim_operator source = { SOURCE->f, .admin = SOURCE->admin };
    struct sim_operator standby = { TARGET->f, .admin = TARGET->admin };
    fill(SOURCE, "jobs", 1);
    assert_int_equal(operator_runs(&source, "group reset workers jobs --share --to 0 --yes"), 0);
    assert_int_equal(operator_runs(&source, "group config workers --dead-letters dlq.jobs"), 0);
    assert_int_equal(operator_runs(&standby, "mirror create m " SOURCE_PREFIX
                                             "broker1:9092 --standby --wait --timeout 60s"),
                     0);
    share_consumer_join(&trial);
    assert_int_equal(share_consumer_accept(&trial, 10), 10);
    flotilla_run(TARGET->f, 20000);
    assert_false(operator_sees(&standby, PROBLEM_FORWARDING_STALLED));
    switch_to(TARGET, ALTER_MIRROR_ACTION_FAILOVER);
    share_consumer_join(&trial);
    assert_string_equal(values(TARGET, "dlq.jobs"), "");
}

static void work(struct share_consumer c, uint32_t expected)
{
    c.group = "workers";
    c.topic = "jobs";
    c.member = "a";
    share_consumer_join(&c);
    assert_int_equal(share_consumer_accept(&c, 1000), expected);
    share_consumer_leave(&c);
    flotilla_run(c.at->f, 3000);
}

static void fail_ten_jobs(void)
{
    fill(SOURCE, "jobs", 1);
    require_at_source("group reset workers jobs --share --to 0 --yes");
    require_at_source("group config workers --dead-letters dlq.jobs");
    work((struct share_consumer){ SOURCE, .rejects = true }, 10);
}

TEST(redriven_jobs_are_mirrored_and_wait_for_their_group_after_a_failover)
{
    const struct share_consumer working = { TARGET, "workers", "jobs", "b", .rejects = false };
    mirror_story_begin(1, NULL, NULL);
    struct sim_operator standby = { TARGET->f, .admin = TARGET->admin };
    fail_ten_jobs();
    require_at_source("queue redrive workers");
    assert_int_equal(operator_runs(&standby, "mirror create m " SOURCE_PREFIX
                                             "broker1:9092 --standby --wait --timeout 60s"),
                     0);
    flotilla_run(TARGET->f, 40000);
    assert_int_equal(operator_runs(&standby, "queue redrive workers"), 1);
    assert_non_null(strstr(standby.error, "mirror's copy"));
    switch_to(TARGET, ALTER_MIRROR_ACTION_FAILOVER);
    share_consumer_join(&working);
    assert_int_equal(share_consumer_accept(&working, 100), 10);
}

static void create_standby(void)
{
    require("mirror create m " SOURCE_PREFIX "broker1:9092 --standby --wait --timeout 60s");
}

TEST(return_brings_back_the_dead_letters_that_only_the_primary_has_redriven)
{
    mirror_story_begin(1, NULL, NULL);
    require_at_source("topic create dlq.jobs --partitions 1 --wait"); /* so that it is no queue */
    fail_ten_jobs();
    create_standby();
    require("mirror failover m --yes --timeout 40s");
    require_at_source("queue redrive workers");
    struct delete_groups_response a;
    struct slice group = slice_of_text("dlq.jobs.redriven");
    struct delete_groups_request q = { { .at = &group, .n = 1 } };
    CALL(SOURCE, 1, API_DELETE_GROUPS, delete_groups, 2, &q, &a);
    require(RETURN " --yes --timeout 90s");
    require_at_source("queue redrive workers");
    work((struct share_consumer){ .at = SOURCE }, 10);
}

enum { JOBS = 500, CLEANED_MS = 120000 };

static void begin_with_backlog(void)
{
    const struct flotilla_opts opts = { ONE_BROKER,
                                        .broker_sets = { "log.retention.check.interval.ms=2s",
                                                         "log.cleaner.backoff.ms=1s" } };
    mirror_story_begin(1, &opts, &opts);
    require_at_source("topic create jobs --partitions 1 --wait --config retention.bytes=20000 "
                      "--config " TOPIC_QUEUE_RETENTION "=true");
    require_at_source("group reset workers jobs --share --to 0 --yes");
    require_at_source("group config workers --dead-letters dlq.jobs");
    for (int i = 0; i < JOBS; i += 10)
        assert_int_equal(blocking_produce_values(SOURCE->client, "jobs", 0, 0, 10), 0);
    create_standby();
}

static void fail_all_behind_a_stuck_job(struct served_cluster *c)
{
    work((struct share_consumer){ c, .rejects = true, .leaves_first = true }, JOBS);
    flotilla_run(c->f, CLEANED_MS);
    assert_null(strchr(values(c, "jobs"), ' '));
}

TEST(return_brings_back_the_jobs_that_only_the_primary_has_moved_and_compacted)
{
    begin_with_backlog();
    require("mirror failover m --yes --timeout 40s");
    fail_all_behind_a_stuck_job(SOURCE);
    require(RETURN " --yes --timeout 90s");
    work((struct share_consumer){ .at = SOURCE }, JOBS);
}

TEST(return_neither_saves_nor_repeats_the_jobs_that_the_standby_has_compacted)
{
    begin_with_backlog();
    require("mirror promote m --wait --yes --timeout 60s");
    fail_all_behind_a_stuck_job(TARGET);
    struct sim_operator op = { TARGET->f, .admin = TARGET->admin };
    json_t *result = operator_reads(&op, RETURN " --yes --timeout 90s -o json");
    assert_true(json_is_array(json_object_get(result, "tails")));
    assert_int_equal(json_array_size(json_object_get(result, "tails")), 0);
    json_decref(result);
    work((struct share_consumer){ .at = SOURCE }, 1);
}

TEST(redriven_dead_letters_leave_a_former_copy_that_has_no_group)
{
    begin_with_backlog();
    require("mirror failover m --yes --timeout 40s");
    work((struct share_consumer){ TARGET, .rejects = true }, JOBS);
    require("queue redrive workers");
    flotilla_run(TARGET->f, CLEANED_MS);
    int64_t end = blocking_log_end(TARGET->client, "dlq.jobs", 0);
    assert_true(end >= JOBS);
    assert_int_equal(blocking_log_start(TARGET->client, "dlq.jobs", 0), end);
}

/* ---- a redrive that is still running ---- */

static void begin_with_dead_letters(void)
{
    begin_with_backlog();
    work((struct share_consumer){ SOURCE, .rejects = true }, JOBS);
}

TEST(redrive_on_the_standby_stops_the_return_until_it_is_cancelled)
{
    begin_with_dead_letters();
    require("mirror promote m --wait --yes --timeout 60s");
    require("queue redrive workers --rate 1 --no-wait");
    expect_failure(RETURN " --dry-run", "1 blocker");
    expect_failure(RETURN " --yes --timeout 90s", "Nothing was changed");
    struct sim_operator op = { TARGET->f, .admin = TARGET->admin };
    json_t *result = operator_reads(&op, RETURN " --yes --timeout 90s --no-promote -o json");
    char *text = json_dumps(result, 0);
    expect_words(slice_of_text(text), "flotilla queue redrive workers --cancel");
    free(text);
    json_decref(result);
    expect_failure(RETURN " --yes --timeout 90s", "1 blocker");
    require("queue redrive workers --cancel");
    require(RETURN " --yes --timeout 90s");
    require_at_source("queue redrive workers");
    work((struct share_consumer){ .at = SOURCE }, JOBS);
}

TEST(the_return_advises_a_cancellation_with_from_for_a_redrive_of_a_whole_topic)
{
    begin_with_dead_letters();
    require("mirror promote m --wait --yes --timeout 60s");
    require("queue redrive --from dlq.jobs --rate 1 --no-wait");
    struct sim_operator op = { TARGET->f, .admin = TARGET->admin };
    json_t *result = operator_reads(&op, RETURN " --yes --timeout 90s --no-promote -o json");
    char *text = json_dumps(result, 0);
    expect_words(slice_of_text(text), "flotilla queue redrive --from dlq.jobs --cancel");
    free(text);
    json_decref(result);
    require("queue redrive --from dlq.jobs --cancel");
    require(RETURN " --yes --timeout 90s");
}

TEST(redrive_on_the_primary_stops_the_return_until_it_is_cancelled)
{
    begin_with_dead_letters();
    require("mirror promote m --wait --yes --timeout 60s --leave-source-writable");
    require_at_source("queue redrive workers --rate 1 --no-wait");
    flotilla_run(SOURCE->f, 5000);
    expect_failure(RETURN " --dry-run", "1 blocker"); /* its writes are not a producer's */
    require_at_source("queue redrive workers --cancel");
    require(RETURN " --yes --timeout 90s");
    require_at_source("queue redrive workers");
    work((struct share_consumer){ .at = SOURCE }, JOBS);
}

TEST(promotion_waits_for_a_redrive_at_the_source_and_moves_each_job_once)
{
    begin_with_dead_letters();
    require_at_source("queue redrive workers --rate 1 --no-wait");
    require("mirror promote m --yes --leave-source-writable");
    flotilla_run(TARGET->f, 40000);
    assert_int_equal(describe()->phase, MIRROR_PHASE_PROMOTING);
    require_at_source("queue redrive workers --cancel");
    EVENTUALLY(describe()->phase == MIRROR_PHASE_ENDED);
    require("queue redrive workers");
    work((struct share_consumer){ .at = TARGET }, JOBS);
}

/* ---- records that vanish or are skipped ---- */

TEST(delayed_job_survives_a_return_although_the_primary_has_purged_it)
{
    begin_with_backlog();
    create_staging(SOURCE);
    stage(SOURCE, "a", HEADER_DELAY_MS, "300000");
    await_copy();
    require("mirror promote m --wait --yes --timeout 60s --leave-source-writable");
    require_at_source("topic trim later --to end --yes");
    require(RETURN " --yes --timeout 90s");
    assert_int_equal(blocking_log_end(SOURCE->client, "jobs", 0), JOBS);
    flotilla_run(SOURCE->f, 300000);
    assert_int_equal(blocking_log_end(SOURCE->client, "jobs", 0), JOBS + 1);
}

TEST(receipts_that_retention_removes_during_the_watch_do_not_stop_the_return)
{
    begin_with_backlog();
    create_staging(SOURCE);
    for (int i = 0; i < 30; i++)
        stage(SOURCE, "a", HEADER_DELAY_MS, arena_printf(&arena, "%d", 10000 + 1000 * i));
    uint64_t last_due_ms = now_ms() + 39000;
    await_copy();
    require("mirror failover m --yes --timeout 40s");
    flotilla_run(SOURCE->f, last_due_ms - 1500 - now_ms());
    require(RETURN " --dry-run");
    assert_int_equal(blocking_log_start(SOURCE->client, "later", 0),
                     blocking_log_end(SOURCE->client, "later", 0));
}

static void skip_a_cancellation(void)
{
    begin_queue();
    start_mirror("", "");
    const char *id = stage(SOURCE, "canceled", HEADER_DELAY_MS, "200000");
    await_copy();
    steer(ALTER_MIRROR_ACTION_PAUSE, "later");
    flotilla_run(TARGET->f, 1000);
    stage(SOURCE, NULL, HEADER_CANCEL, id);
    assert_int_equal(blocking_delete_records(SOURCE->client, "later", 0, 2), 0);
    flotilla_run(TARGET->f, 5000);
    steer(ALTER_MIRROR_ACTION_PAUSE, "checks");
    flotilla_run(TARGET->f, 1000);
    assert_int_equal(produce_one(SOURCE, "checks"), 0);
    steer(ALTER_MIRROR_ACTION_RESUME, "later");
    await_copy();
    flotilla_run(TARGET->f, 5000);
}

TEST(status_claims_no_age_while_a_skipped_cancellation_has_no_effect)
{
    skip_a_cancellation();
    assert_int_equal(describe()->records_age_ms, -1);
    steer(ALTER_MIRROR_ACTION_RESUME, "");
    EVENTUALLY(describe()->records_age_ms >= 0);
    switch_to(TARGET, ALTER_MIRROR_ACTION_FAILOVER);
    expect_jobs_after(TARGET, 200000, "");
}

TEST(records_that_were_skipped_before_a_failover_do_not_stall_the_return)
{
    skip_a_cancellation();
    switch_to(TARGET, ALTER_MIRROR_ACTION_FAILOVER);
    stage(SOURCE, "diverges", HEADER_DELAY_MS, "200000");
    struct sim_operator op = { TARGET->f, .admin = TARGET->admin };
    if (operator_runs(&op,
                      "mirror return m --to " SOURCE_PREFIX
                      "controller1:9190 --tails /tails --yes --allow-expiry --timeout 60s") != 0)
        fail_msg("%s", op.error);
}

TEST(standby_delivers_nothing_even_to_a_writable_target)
{
    begin_queue();
    create(TARGET->client, "jobs", 1, -1);
    start_mirror("later", "");
    stage(SOURCE, "a", HEADER_DELAY_MS, "20000");
    await_copy();
    clusters_cut(SOURCE->f, TARGET->f);
    expect_jobs_after(TARGET, 100000, "");
    switch_to(TARGET, ALTER_MIRROR_ACTION_FAILOVER);
    expect_jobs_after(TARGET, 2000, "a");
}

TEST(command_for_a_lost_message_does_not_decide_a_new_one)
{
    begin_queue();
    start_mirror("", "");
    stage(SOURCE, "copied", HEADER_HALF, "shop");
    await_copy();
    clusters_cut(SOURCE->f, TARGET->f);
    const char *lost = stage(SOURCE, "lost", HEADER_HALF, "shop");
    switch_to(TARGET, ALTER_MIRROR_ACTION_FAILOVER);
    kill_all(TARGET);
    start_all(TARGET);
    stage(TARGET, "new", HEADER_DELAY_MS, "5000");
    stage(TARGET, NULL, HEADER_CANCEL, lost);
    expect_jobs_after(TARGET, 7000, "new");
    flotilla_run(TARGET->f, 590000);
    EVENTUALLY(contains(slice_of_text(values(TARGET, "checks")), "copied"));
}

TEST(expired_half_message_cannot_be_committed_after_a_switch)
{
    begin_queue();
    share_admin_configure_topic(SOURCE->client, "later",
                                SETTINGS(STAGING_CHECK_AFTER_MS, "100", STAGING_CHECK_MAX, "0"));
    const char *half = stage(SOURCE, "half", HEADER_HALF, "shop");
    await_end(SOURCE, "checks", 1);
    start_mirror("", "");
    switch_to(TARGET, ALTER_MIRROR_ACTION_PROMOTE);
    expect_jobs_after(TARGET, 2000, "");
    struct staged_record commit = { .headers = { { HEADER_COMMIT, half } } };
    int64_t offset;
    assert_int_equal(blocking_produce(TARGET->client, "later", 0,
                                      staged_batch_new(&commit, 1, RECORD_BATCH_PLAIN), &offset),
                     KAFKA_INVALID_RECORD);
}

TEST(copy_of_many_timers_spills_and_grows_with_its_target)
{
    enum { BATCHES = 100, RECORDS = 1000 };
    struct staged_record records[RECORDS];
    begin_queue();
    for (size_t i = 0; i < RECORDS; i++)
        records[i] = (struct staged_record){
            .value = "v", .headers = { { HEADER_DELAY_MS, i % 2 == 0 ? "0" : "120000" } }
        };
    for (int i = 0; i < BATCHES; i++)
        EVENTUALLY(blocking_produce(SOURCE->client, "later", 0,
                                    staged_batch_new(records, RECORDS, RECORD_BATCH_PLAIN),
                                    NULL) == 0);
    start_mirror("", "");
    await_end(TARGET, "jobs", BATCHES * RECORDS / 2);
    assert_int_equal(kafka_grow_topic(SOURCE->client, "jobs", 2, PATIENCE_MS, NULL), 0);
    EVENTUALLY(local_topic("later")->partitions_n == 2);
    assert_int_equal(mirror_admin_topic(TARGET, "later", &arena)->reason, MIRROR_REASON_NONE);
    switch_to(TARGET, ALTER_MIRROR_ACTION_PROMOTE);
    flotilla_run(TARGET->f, 130000);
    assert_int_equal(blocking_log_end(TARGET->client, "jobs", 0), BATCHES * RECORDS);
}

TEST(reverse_mirror_does_not_continue_a_log_that_was_purged_further)
{
    mirror_story_begin(1, NULL, NULL);
    fill(SOURCE, "purged", 1);
    share_admin_configure_topic(SOURCE->client, "purged", SETTINGS("retention.bytes", "1000000"));
    fill(SOURCE, "expired", 1);
    start_mirror("", "");
    await_end(TARGET, "purged", 10);
    await_end(TARGET, "expired", 10);
    switch_to(TARGET, ALTER_MIRROR_ACTION_FAILOVER);
    share_admin_configure_topic(SOURCE->client, "expired", SETTINGS("retention.ms", "1"));
    share_admin_configure_topic(TARGET->client, "expired", SETTINGS("retention.ms", "1"));
    assert_int_equal(blocking_delete_records(SOURCE->client, "purged", 0, 5), 0);
    assert_int_equal(blocking_delete_records(SOURCE->client, "expired", 0, 5), 0);
    assert_int_equal(produce_one(TARGET, "expired"), 0);
    struct alter_mirror_request q = creation_from(TARGET);
    q.is_reverse = true;
    mirror_admin_require(SOURCE, &q);
    await_blocked(SOURCE, "purged", MIRROR_REASON_DIVERGED, "from offset 0");
    await_end(SOURCE, "expired", blocking_log_end(TARGET->client, "expired", 0));
}

/* The first check can also precede the copy of the source's settings. */
TEST(promotion_of_a_continued_log_judges_its_purge_by_the_retention_of_the_source)
{
    mirror_story_begin(1, NULL, NULL);
    fill(SOURCE, "kept", 1);
    start_mirror("", "");
    await_end(TARGET, "kept", 10);
    switch_to(TARGET, ALTER_MIRROR_ACTION_FAILOVER);
    share_admin_configure_topic(SOURCE->client, "kept", SETTINGS("retention.ms", "1"));
    share_admin_configure_topic(TARGET->client, "kept", SETTINGS("retention.ms", "1"));
    assert_int_equal(blocking_delete_records(SOURCE->client, "kept", 0, 5), 0);
    struct alter_mirror_request q = creation_from(TARGET);
    q.is_reverse = true;
    mirror_admin_require(SOURCE, &q);
    assert_int_equal(produce_one(TARGET, "kept"), 0);
    await_end(SOURCE, "kept", blocking_log_end(TARGET->client, "kept", 0));
    share_admin_configure_topic(TARGET->client, "kept", SETTINGS("retention.ms", "-1"));
    q = mirror_admin_request(ALTER_MIRROR_ACTION_PROMOTE);
    mirror_admin_require(SOURCE, &q);
    await_blocked(SOURCE, "kept", MIRROR_REASON_DIVERGED, "from offset 0");
}

/* ---- the bucket ---- */

static enum sim_bucket_fault fail_uploads_of(void *prefix, const struct sim_bucket_request *r)
{
    return r->verb == BUCKET_PUT && strstr(r->key, prefix) != NULL ? SIM_BUCKET_FAIL
                                                                   : SIM_BUCKET_NO_FAULT;
}

static void restore_with_a_stuck_target(void *arg, uint64_t seed)
{
    OTHER->f = NULL; /* an earlier test has freed it */
    restore_story_begin(seed, 1, 3);
    create_tiered("jobs", "delete");
    create_staging(HERE);
    /* Without an older pending message, the log start passes each delivery. */
    const char *half = seed % 2 == 0 ? stage(HERE, "half", HEADER_HALF, "shop") : NULL;
    stage(HERE, "a", HEADER_DELAY_MS, "0");
    stage(HERE, "b", HEADER_DELAY_MS, "10000");
    stage(HERE, NULL, HEADER_CANCEL, stage(HERE, "canceled", HEADER_DELAY_MS, "10000"));
    stage(HERE, "c", HEADER_DELAY_MS, "120000");
    if (half == NULL) half = stage(HERE, "half", HEADER_HALF, "shop");
    flotilla_run(HERE->f, UPLOAD_MS);
    intercept(fail_uploads_of, prefix_of("jobs"));
    expect_jobs_after(HERE, 30000, "a b");
    lose_all_disks();
    intercept(NULL, NULL);
    restore_admin_start(HERE);
    flotilla_run(HERE->f, draw(1000));
    crash_a_node();
    restore_admin_await(HERE);
    stage(HERE, NULL, HEADER_COMMIT, half);
    expect_jobs_after(HERE, 10000, "a b half");

    lose_all_disks();
    restore(HERE, REQUEST(START));
    expect_jobs_after(HERE, 120000, "a b half c");
    end_story(NULL);
}

TEST(restore_returns_pending_messages_and_those_whose_delivery_is_lost)
{
    sim_for_seeds(1, 2, restore_with_a_stuck_target, NULL);
}

/* ---- share groups ---- */

static bool resets_workers(struct served_cluster *c)
{
    struct find_coordinator_request finding = { .key = slice_of_text("workers") };
    struct find_coordinator_response found; /* creates __consumer_offsets */
    struct alter_share_group_offsets_partition p = { .start_offset = 0 };
    struct alter_share_group_offsets_topic topic = { .name = slice_of_text("jobs"),
                                                     .partitions = { .at = &p, .n = 1 } };
    struct alter_share_group_offsets_request q = { .group_id = finding.key,
                                                   .topics = { .at = &topic, .n = 1 } };
    struct alter_share_group_offsets_response a;
    CALL(c, 1, API_FIND_COORDINATOR, find_coordinator, 3, &finding, &found);
    CALL(c, 1, API_ALTER_SHARE_GROUP_OFFSETS, alter_share_group_offsets, 0, &q, &a);
    return a.error_code == 0;
}

static void grow_queue_of_idle_workers(struct served_cluster *c)
{
    EVENTUALLY(resets_workers(c));
    assert_int_equal(kafka_grow_topic(c->client, "jobs", 2, PATIENCE_MS, NULL), 0);
    EVENTUALLY(blocking_produce_values(c->client, "jobs", 1, 0, 10) == 0);
}

static void expect_added_partition_unread(void)
{
    struct share_call call;
    struct share_reply reply;
    share_call_init(&call);
    call.action = SHARE_ACTION_DESCRIBE;
    call.group_id = slice_of_text("workers");
    flotilla_run(TARGET->f, TWO_ROUNDS_MS);
    assert_int_equal(share_admin_call(TARGET->client, "jobs", 1, &call, &reply), 0);
    assert_int_equal(reply.lag, 10);
}

TEST(mirrored_share_group_reads_a_partition_that_was_added_while_it_was_idle)
{
    begin_queue();
    grow_queue_of_idle_workers(SOURCE);
    start_mirror("", "");
    expect_added_partition_unread();
}

TEST(restored_share_group_reads_a_partition_that_was_added_while_it_was_idle)
{
    OTHER->f = NULL; /* an earlier test has freed it */
    restore_story_begin(1, 1, 1);
    create_tiered("jobs", "delete");
    grow_queue_of_idle_workers(HERE);
    flotilla_run(HERE->f, TWO_ROUNDS_MS);
    lose_all_disks();
    restore(HERE, REQUEST(START));
    expect_added_partition_unread();
}

/* ---- group settings ---- */

static bool has_setting(struct served_cluster *c, const char *group, const char *name,
                        const char *value)
{
    const struct cluster_group *g =
        cluster_group(flotilla_broker(c->f, 1)->cluster, slice_of_text(group));
    for (size_t i = 0; g != NULL && i < g->configs_n; i++)
        if (strcmp(g->configs[i].name, name) == 0)
            return strstr(g->configs[i].value, value) != NULL;
    return false;
}

static void set_limit(struct served_cluster *c, const char *group, const char *value)
{
    share_admin_configure_group(c->client, group, SETTINGS(LIMIT, value));
}

TEST(group_settings_follow_the_source_and_return_with_a_reverse_mirror)
{
    begin_queue();
    share_admin_configure_group(SOURCE->client, "workers",
                                SETTINGS(DEAD_LETTERS, "dlq.jobs", LIMIT, "2"));
    set_limit(SOURCE, "excluded", "2");
    set_limit(SOURCE, "local", "2");
    set_limit(TARGET, "local", "9");
    start_mirror("", "excluded");
    EVENTUALLY(has_setting(TARGET, "workers", DEAD_LETTERS, "dlq.jobs"));
    set_limit(TARGET, "workers", "7");
    flotilla_run(TARGET->f, TWO_ROUNDS_MS);
    assert_true(has_setting(TARGET, "workers", LIMIT, "7"));
    assert_true(has_setting(TARGET, "local", LIMIT, "9"));
    assert_false(has_setting(TARGET, "excluded", LIMIT, "2"));
    assert_true(has_text(&describe()->notes, "group local: the group has other settings here"));

    set_limit(SOURCE, "workers", "3");
    switch_to(TARGET, ALTER_MIRROR_ACTION_PROMOTE);
    assert_true(has_setting(TARGET, "workers", LIMIT, "3"));
    set_limit(TARGET, "workers", "4");
    struct alter_mirror_request q = creation_from(TARGET);
    q.is_reverse = true;
    mirror_admin_require(SOURCE, &q);
    EVENTUALLY(has_setting(SOURCE, "workers", LIMIT, "4"));
}

TEST(standby_replaces_group_settings_that_were_changed_in_a_drill)
{
    begin_queue();
    set_limit(SOURCE, "workers", "5");
    set_limit(TARGET, "workers", "9");
    struct alter_mirror_request q = creation_from(SOURCE);
    q.is_standby = true;
    mirror_admin_require(TARGET, &q);
    EVENTUALLY(has_setting(TARGET, "workers", LIMIT, "5"));
    set_limit(TARGET, "workers", "2");
    flotilla_run(TARGET->f, TWO_ROUNDS_MS);
    assert_true(has_setting(TARGET, "workers", LIMIT, "5"));
}

TEST(deleted_group_setting_goes_unless_the_source_has_lost_its_topics)
{
    struct incremental_alter_configs_config deletion = { slice_of_text(LIMIT), .operation = 1 };
    struct incremental_alter_configs_resource group = { CONFIG_RESOURCE_GROUP,
                                                        slice_of_text("deleted"),
                                                        { .at = &deletion, .n = 1 } };
    struct incremental_alter_configs_request q = { .resources = { .at = &group, .n = 1 } };
    struct incremental_alter_configs_response a;
    mirror_story_begin(1, NULL, NULL);
    fill(SOURCE, "jobs", 1);
    fill(SOURCE, "done", 1);
    set_limit(SOURCE, "deleted", "2");
    set_limit(SOURCE, "lost", "2");
    start_mirror("", "");
    EVENTUALLY(has_setting(TARGET, "deleted", LIMIT, "2"));
    CALL(SOURCE, 1, API_INCREMENTAL_ALTER_CONFIGS, incremental_alter_configs, 1, &q, &a);
    EVENTUALLY(cluster_group(flotilla_broker(TARGET->f, 1)->cluster, group.name) == NULL);

    /* The next comparison of the settings then comes before the mirror has paused. */
    EVENTUALLY(describe()->access_compared_ms_ago > MIRROR_METADATA_EVERY_MS - 1500);
    assert_int_equal(kafka_delete_topic(SOURCE->client, "jobs", PATIENCE_MS, NULL), 0);
    assert_int_equal(kafka_delete_topic(SOURCE->client, "done", PATIENCE_MS, NULL), 0);
    group.name = slice_of_text("lost");
    CALL(SOURCE, 1, API_INCREMENTAL_ALTER_CONFIGS, incremental_alter_configs, 1, &q, &a);
    flotilla_run(TARGET->f, TWO_ROUNDS_MS);
    assert_true(has_setting(TARGET, "lost", LIMIT, "2"));
}

static void add_source_acl(enum acl_permission permission, enum acl_resource_type type,
                           const char *name)
{
    struct create_acls_creation acl = { .resource_type = (int8_t)type,
                                        .resource_name = slice_of_text(name),
                                        .pattern_type = ACL_PATTERN_LITERAL,
                                        .principal = slice_of_text("User:ANONYMOUS"),
                                        .host = slice_of_text(ACL_WILDCARD),
                                        .operation = ACL_OP_ALL,
                                        .permission = (int8_t)permission };
    struct create_acls_request q = { .creations = { .at = &acl, .n = 1 } };
    struct create_acls_response a;
    CALL(SOURCE, VIA_CONTROLLER, API_CREATE_ACLS, create_acls, 3, &q, &a);
    assert_int_equal(a.results.at->error_code, 0);
}

static void begin_with_acls(void)
{
    mirror_story_begin(
        1, &(struct flotilla_opts){ ONE_BROKER, .broker_sets = { "authorization=enforce" } },
        &(struct flotilla_opts){ ONE_BROKER, .broker_sets = { "authorization=audit" } });
    add_source_acl(ACL_PERMISSION_ALLOW, ACL_RESOURCE_CLUSTER, ACL_CLUSTER_NAME);
    add_source_acl(ACL_PERMISSION_ALLOW, ACL_RESOURCE_TOPIC, "*");
    add_source_acl(ACL_PERMISSION_ALLOW, ACL_RESOURCE_GROUP, "*");
}

TEST(redrive_that_loses_its_permission_gives_its_dead_letters_back)
{
    begin_with_acls();
    fail_ten_jobs();
    create(SOURCE->client, "elsewhere", 1, 1);
    require_at_source("queue redrive workers --to elsewhere --rate 1 --no-wait");
    flotilla_run(SOURCE->f, 500);
    share_admin_delay_commits(SOURCE->client, 5000); /* holds the second intent back */
    flotilla_run(SOURCE->f, 1000);
    share_admin_delay_commits(SOURCE->client, 0);
    add_source_acl(ACL_PERMISSION_DENY, ACL_RESOURCE_TOPIC, "elsewhere");
    flotilla_run(SOURCE->f, 20000);
    require_at_source("queue redrive workers");
    assert_int_equal(blocking_log_end(SOURCE->client, "jobs", 0), 19);
}

TEST(owners_travel_with_their_settings_and_a_denied_group_is_reported)
{
    begin_with_acls();
    create(SOURCE->client, "jobs", 1, 1);
    create_staging(SOURCE);
    share_admin_configure_group(SOURCE->client, "workers", SETTINGS(DEAD_LETTERS, "dlq.jobs"));
    set_limit(SOURCE, "denied", "2");
    add_source_acl(ACL_PERMISSION_DENY, ACL_RESOURCE_GROUP, "denied");
    start_mirror("", "");
    EVENTUALLY(has_setting(TARGET, "workers", DEAD_LETTERS ".owner", "User:ANONYMOUS"));
    const struct cluster_topic *copy = local_topic("later");
    size_t owners = 0;
    for (size_t i = 0; i < copy->configs_n; i++)
        owners += strstr(copy->configs[i].value, "User:ANONYMOUS") != NULL;
    assert_int_equal(owners, 2);
    EVENTUALLY(contains(findings(), "group_settings_not_copied"));
    reselect("", "denied");
    EVENTUALLY(!contains(findings(), "group_settings_not_copied"));
}

TEST_FIXTURE(NULL, end_story)
