/* Subscriptions across promotions, failovers, returns and restores. */
#include "broker/context/context.h"
#include "broker/metadata/cluster_subscriptions.h"
#include "common/storage/durable.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/blocking_client.h"
#include "tests/sim/cluster/restore_story.h"
#include "tests/sim/cluster/sim_operator.h"

#define CREATE_MIRROR "mirror create m " SOURCE_PREFIX "broker1:9092 --wait --timeout 60s"
#define PATIENTLY " --yes --timeout 120s"

static int end_subscription_story(void **state)
{
    if (bucket == NULL) return mirror_story_end(state);
    restore_story_end(state);
    bucket = NULL;
    return 0;
}

TEST_FIXTURE(NULL, end_subscription_story)

static void run_at(struct served_cluster *c, const char *command)
{
    struct sim_operator op = { c->f, .admin = c->admin };
    if (operator_runs(&op, "%s", command) != 0) fail_msg("%s: %s", command, op.error);
}

static void expect_target_to_refuse(const char *command, const char *words)
{
    struct sim_operator op = { TARGET->f, .admin = TARGET->admin };
    if (operator_runs(&op, "%s", command) == 0) fail_msg("%s succeeded: %s", command, op.output);
    expect_words(slice_of_text(op.error), words);
}

static void publish_orders(struct served_cluster *c, int first, int n)
{
    EVENTUALLY(blocking_produce_values(c->client, "orders", 0, first, n) == 0);
}

/* The first five orders precede the subscription, so a replay of the topic would show. */
static void subscribe_jobs(struct served_cluster *c, const char *settings)
{
    run_at(c, arena_printf(&arena, "topic create orders --partitions 1 --wait%s", settings));
    run_at(c, arena_printf(&arena,
                           "topic create jobs --partitions 1 --wait --config " TOPIC_QUEUE_GROUP
                           "=jobs.sqs --config " TOPIC_QUEUE_RETENTION "=true%s",
                           settings));
    publish_orders(c, 0, 5);
    run_at(c, "queue subscribe jobs orders");
    publish_orders(c, 5, 5);
    await_records(c, "jobs", 5);
}

/* The queue has the orders from 5 up to `end`, once each and in order, also a while later. */
static void expect_jobs_up_to(struct served_cluster *c, const char *queue, int end)
{
    await_records(c, queue, (size_t)end - 5);
    flotilla_run(c->f, 20000);
    struct consumed_log log = consumed_log_read(c->client, queue, 0, ISOLATION_COMMITTED);
    assert_int_equal(log.records.n, end - 5);
    for (size_t i = 0; i < log.records.n; i++)
        assert_int_equal(number_of(&log.records.at[i]), 5 + i);
    consumed_log_close(&log);
}

static bool is_subscribed_here(const char *queue)
{
    const struct cluster_topic *topic = local_topic(queue);
    for (size_t i = 0; topic != NULL && i < topic->configs_n; i++)
        if (strcmp(topic->configs[i].name, TOPIC_QUEUE_SUBSCRIPTIONS) == 0) return true;
    return false;
}

static void mirror_subscription(const char *options)
{
    mirror_story_begin(1, NULL, NULL);
    subscribe_jobs(SOURCE, "");
    run_at(TARGET, arena_printf(&arena, CREATE_MIRROR "%s", options));
    flotilla_run(TARGET->f, 20000);
}

static void migrate_subscription(const char *topics)
{
    mirror_story_begin(1, NULL, NULL);
    subscribe_jobs(SOURCE, "");
    start_mirror(topics, "");
    flotilla_run(TARGET->f, 20000);
}

/* ---- mirrors ---- */

TEST(planned_switch_and_return_deliver_each_record_once)
{
    mirror_subscription("");
    publish_orders(SOURCE, 10, 5);
    expect_jobs_up_to(TARGET, "jobs", 15);
    run_at(TARGET, "mirror status m --check");
    run_at(TARGET, "mirror verify m");
    publish_orders(SOURCE, 15, 5);
    run_at(TARGET, "mirror promote m --wait" PATIENTLY);
    publish_orders(TARGET, 20, 5);
    expect_jobs_up_to(TARGET, "jobs", 25);

    run_at(TARGET, "mirror return m --to " SOURCE_PREFIX
                   "controller1:9190 --tails /tails --yes --timeout 600s");
    publish_orders(SOURCE, 25, 5);
    expect_jobs_up_to(SOURCE, "jobs", 30);
    expect_jobs_up_to(TARGET, "jobs", 30);
}

TEST(failover_delivers_the_records_whose_delivery_was_not_copied)
{
    mirror_subscription("");
    steer(ALTER_MIRROR_ACTION_PAUSE, "jobs");
    flotilla_run(TARGET->f, 3000);
    publish_orders(SOURCE, 10, 5);
    await_records(TARGET, "orders", 15);
    flotilla_run(TARGET->f, 20000);
    kill_all(SOURCE);
    run_at(TARGET, "mirror failover m" PATIENTLY);
    publish_orders(TARGET, 15, 5);
    expect_jobs_up_to(TARGET, "jobs", 20);
}

static bool has_no_current_filter_here(const char *queue)
{
    const struct subscription *s = cluster_subscription(local_topic(queue), "orders", &arena);
    return s != NULL && s->filter.n == 0;
}

TEST(failover_judges_each_record_by_the_filter_of_its_time_although_the_progress_is_older)
{
    mirror_subscription("");
    fill(SOURCE, "other", 1);
    run_at(SOURCE, "queue subscribe jobs orders --filter {\"kind\":[\"none\"]}");
    EVENTUALLY(local_topic("other") != NULL && !has_no_current_filter_here("jobs"));
    steer(ALTER_MIRROR_ACTION_PAUSE, "other");
    flotilla_run(TARGET->f, 3000);
    /* Progress is copied only after all records that precede it. */
    EVENTUALLY(blocking_produce_values(SOURCE->client, "other", 0, 1, 1) == 0);
    publish_orders(SOURCE, 10, 5);
    flotilla_run(SOURCE->f, 3000);
    run_at(SOURCE, "queue subscribe jobs orders --filter {}");
    EVENTUALLY(has_no_current_filter_here("jobs"));
    flotilla_run(TARGET->f, 60000);
    await_records(TARGET, "orders", 15);
    kill_all(SOURCE);
    run_at(TARGET, "mirror failover m" PATIENTLY);
    expect_jobs_up_to(TARGET, "jobs", 10);
}

TEST(failover_before_any_progress_is_copied_delivers_nothing_that_precedes_the_subscription)
{
    mirror_story_begin(1, NULL, NULL);
    fill(SOURCE, "other", 1);
    run_at(TARGET, CREATE_MIRROR);
    steer(ALTER_MIRROR_ACTION_PAUSE, "other");
    flotilla_run(TARGET->f, 3000);
    /* Progress is copied only after all records that precede it. */
    EVENTUALLY(blocking_produce_values(SOURCE->client, "other", 0, 1, 1) == 0);
    subscribe_jobs(SOURCE, "");
    EVENTUALLY(is_subscribed_here("jobs"));
    await_records(TARGET, "orders", 10);
    await_records(TARGET, "jobs", 5);
    kill_all(SOURCE);
    run_at(TARGET, "mirror failover m" PATIENTLY);
    publish_orders(TARGET, 10, 5);
    flotilla_run(TARGET->f, 20000);
    struct consumed_log log = consumed_log_read(TARGET->client, "jobs", 0, ISOLATION_COMMITTED);
    for (size_t i = 0; i < log.records.n; i++) assert_true(number_of(&log.records.at[i]) >= 5);
    assert_int_equal(number_of(&log.records.at[log.records.n - 1]), 14);
    consumed_log_close(&log);
}

TEST(mirror_that_excludes_all_groups_still_copies_the_progress)
{
    mirror_subscription(" --exclude-group *");
    run_at(TARGET, "mirror promote m --wait" PATIENTLY);
    publish_orders(TARGET, 10, 5);
    expect_jobs_up_to(TARGET, "jobs", 15);
}

static size_t count_saved_lines(const char *topic, struct uuid topic_id, const char *suffix)
{
    char id[UUID_TEXT_SIZE];
    struct buf *file;
    size_t lines = 0;
    uuid_to_text(topic_id, id);
    assert_int_equal(durable_read(sim_process_env(sysadmin_process(TARGET->admin)),
                                  arena_printf(&arena, "/tails/%s.%s.%s", topic, id, suffix),
                                  MIB(1), &file),
                     STATUS_OK);
    struct slice text = buf_slice(file);
    for (size_t i = 0; i < text.n; i++) lines += text.at[i] == '\n';
    buf_unref(file);
    return lines;
}

TEST(return_saves_forwarded_records_apart_from_those_to_replay)
{
    mirror_subscription("");
    run_at(TARGET, "mirror failover m" PATIENTLY);
    publish_orders(SOURCE, 10, 3);
    await_records(SOURCE, "jobs", 8);
    EVENTUALLY(blocking_produce_values(SOURCE->client, "jobs", 0, 100, 1) == 0);
    flotilla_run(TARGET->f, 35000);
    struct uuid orders = local_topic("orders")->mirror->source_topic_id,
                jobs = local_topic("jobs")->mirror->source_topic_id;
    run_at(TARGET, "mirror return m --to " SOURCE_PREFIX
                   "controller1:9190 --tails /tails --yes --timeout 600s");
    assert_int_equal(count_saved_lines("orders", orders, "jsonl"), 3);
    assert_int_equal(count_saved_lines("jobs", jobs, "jsonl"), 1);
    assert_int_equal(count_saved_lines("jobs", jobs, "repeated"), 3);
}

TEST(return_names_the_subscription_that_a_queue_outside_the_mirror_would_lose)
{
    mirror_subscription(" --exclude-topic local");
    run_at(SOURCE,
           "topic create local --partitions 1 --wait --config " TOPIC_QUEUE_RETENTION "=true");
    run_at(SOURCE, "queue subscribe local orders --filter-on body --filter {\"k\":[1]}");
    run_at(TARGET, "mirror failover m" PATIENTLY);
    publish_orders(SOURCE, 10, 1);
    flotilla_run(TARGET->f, 35000);
    struct sim_operator op = { TARGET->f, .admin = TARGET->admin };
    assert_int_not_equal(operator_runs(&op, "mirror return m --to " SOURCE_PREFIX
                                            "controller1:9190 --tails /tails --dry-run"),
                         0);
    expect_words(slice_of_text(op.output),
                 "flotilla queue subscribe local orders --filter '{\"k\":[1]}' --filter-on body");
}

TEST(neither_end_is_switched_alone)
{
    mirror_subscription("");
    expect_target_to_refuse("mirror promote m jobs" PATIENTLY, "name both");
    expect_target_to_refuse("mirror promote m orders" PATIENTLY, "name both");
    expect_target_to_refuse("mirror failover m jobs" PATIENTLY, "name both");
    publish_orders(SOURCE, 10, 5);
    run_at(TARGET, "mirror promote m jobs orders --wait" PATIENTLY);
    publish_orders(TARGET, 15, 5);
    expect_jobs_up_to(TARGET, "jobs", 20);
}

TEST(promotion_of_one_end_is_refused_before_the_standby_knows_the_subscription)
{
    mirror_subscription("");
    run_at(SOURCE, "queue unsubscribe jobs orders --yes");
    EVENTUALLY(!is_subscribed_here("jobs"));
    run_at(SOURCE, "queue subscribe jobs orders");
    expect_target_to_refuse("mirror promote m jobs" PATIENTLY, "on the primary, so they");
    expect_target_to_refuse("mirror promote m orders" PATIENTLY, "on the primary, so they");
    publish_orders(SOURCE, 10, 5);
    expect_jobs_up_to(SOURCE, "jobs", 15);
}

static void expect_other_end_to_be_added(const char *options)
{
    mirror_subscription(options);
    EVENTUALLY(local_topic("orders") != NULL && local_topic("jobs") != NULL);
    run_at(TARGET, "mirror promote m --wait" PATIENTLY);
    publish_orders(TARGET, 10, 5);
    expect_jobs_up_to(TARGET, "jobs", 15);
}

TEST(standby_of_a_queue_adds_its_topic)
{
    expect_other_end_to_be_added(" --topic jobs --group none");
}

TEST(standby_of_a_topic_adds_its_subscribers)
{
    expect_other_end_to_be_added(" --topic orders --group none");
}

TEST(migration_of_a_topic_fails_its_check_until_the_subscriber_is_excluded)
{
    migrate_subscription("orders");
    expect_target_to_refuse("mirror status m --check", "subscribes to a selected topic");
    run_at(TARGET, "mirror update m --exclude-topic jobs --yes");
    flotilla_run(TARGET->f, 20000);
    run_at(TARGET, "mirror status m --check");
}

TEST(queue_that_is_promoted_without_its_topic_is_not_fed_by_a_namesake)
{
    migrate_subscription("jobs");
    expect_target_to_refuse("mirror status m --check", "a selected queue subscribes to it");
    run_at(TARGET, "mirror update m --exclude-topic orders --yes");
    fill(TARGET, "orders", 1);
    run_at(TARGET, "mirror promote m --wait" PATIENTLY);
    expect_jobs_up_to(TARGET, "jobs", 10);
    assert_false(is_subscribed_here("jobs"));
}

TEST(copy_follows_an_unsubscribe_and_takes_no_local_subscriber)
{
    mirror_subscription("");
    assert_true(is_subscribed_here("jobs"));
    run_at(TARGET,
           "topic create local --partitions 1 --wait --config " TOPIC_QUEUE_RETENTION "=true");
    expect_target_to_refuse("queue subscribe local orders", "Until it is promoted");
    expect_target_to_refuse("queue unsubscribe jobs orders --yes", "only at the source");
    run_at(SOURCE, "queue unsubscribe jobs orders --yes");
    EVENTUALLY(!is_subscribed_here("jobs"));
    publish_orders(SOURCE, 10, 5);
    run_at(TARGET, "mirror promote m --wait" PATIENTLY);
    expect_jobs_up_to(TARGET, "jobs", 10);
}

/* ---- restores ---- */

static void back_up_subscription(void)
{
    OTHER->f = NULL; /* an earlier test has freed it */
    restore_story_begin(1, 1, 1);
    subscribe_jobs(HERE, " --config remote.storage.enable=true");
    flotilla_run(HERE->f, TWO_ROUNDS_MS);
}

static void restore_topic_with_warning(const char *operands, const char *words)
{
    struct sim_operator op = { HERE->f, .admin = HERE->admin };
    if (operator_runs(&op, "topic restore %s" PATIENTLY, operands) != 0) fail_msg("%s", op.error);
    expect_words(slice_of_text(op.output), words);
}

TEST(restored_cluster_continues_its_subscriptions)
{
    back_up_subscription();
    lose_all_disks();
    restore(HERE, REQUEST(START));
    publish_orders(HERE, 10, 5);
    expect_jobs_up_to(HERE, "jobs", 15);
}

TEST(restored_copy_of_a_queue_has_no_subscriptions)
{
    back_up_subscription();
    restore_topic_with_warning("jobs --as copy", "queue subscribe copy orders");
    publish_orders(HERE, 10, 5);
    expect_jobs_up_to(HERE, "jobs", 15);
    expect_jobs_up_to(HERE, "copy", 10);
    assert_false(is_subscribed_here("copy"));
}

TEST(restored_topic_has_lost_its_subscribers_with_its_deletion)
{
    back_up_subscription();
    run_at(HERE, "topic delete orders --wait --yes");
    restore_topic_with_warning("orders", "queue subscribe jobs orders");
    publish_orders(HERE, 10, 5);
    expect_jobs_up_to(HERE, "jobs", 10);
    assert_false(is_subscribed_here("jobs"));
}
