/* flotilla mirror return after the clusters have changed while they were apart. */
#include "common/storage/durable.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/mirror_story.h"
#include "tests/sim/cluster/sim_operator.h"

#define PRIMARY SOURCE
#define STANDBY TARGET
#define RETURN                                                                                     \
    "mirror return m --to " SOURCE_PREFIX "controller1:9190 --tails /tails --yes --timeout 90s"

TEST_FIXTURE(NULL, mirror_story_end)

static void require(struct served_cluster *c, const char *command)
{
    struct sim_operator op = { c->f, .admin = c->admin };
    if (operator_runs(&op, "%s", command) != 0) fail_msg("%s: %s", command, op.error);
}

static void create_standby(void)
{
    require(STANDBY,
            "mirror create m " SOURCE_PREFIX "broker1:9092 --standby --wait --timeout 60s");
}

static void fail_over(void)
{
    require(STANDBY, "mirror failover m --yes --timeout 60s");
}

static struct env *operator_env(void)
{
    return sim_process_env(sysadmin_process(STANDBY->admin));
}

static void count_lines(void *lines, const char *name, bool is_folder)
{
    struct buf *file;
    const char *path = arena_printf(&arena, "/tails/%s", name);
    assert_int_equal(durable_read(operator_env(), path, MIB(1), &file), STATUS_OK);
    struct slice text = buf_slice(file);
    for (size_t i = 0; i < text.n; i++) *(int *)lines += text.at[i] == '\n';
    buf_unref(file);
}

static int saved_records(void)
{
    int lines = 0;
    env_path_list(operator_env(), "/tails", count_lines, &lines);
    return lines;
}

TEST(records_that_the_standby_has_trimmed_do_not_stop_the_return)
{
    mirror_story_begin(1, NULL, NULL);
    fill(PRIMARY, "t", 1);
    create_standby();
    fail_over();
    assert_int_equal(blocking_produce_values(STANDBY->client, "t", 0, 10, 10), 0);
    assert_int_equal(blocking_delete_records(STANDBY->client, "t", 0, 15), 0);
    require(STANDBY, RETURN);
    assert_int_equal(blocking_log_start(PRIMARY->client, "t", 0), 15);
    assert_int_equal(blocking_log_end(PRIMARY->client, "t", 0), 20);
}

TEST(resumed_return_accepts_a_share_group_whose_topic_has_grown)
{
    mirror_story_begin(1, NULL, NULL);
    fill(PRIMARY, "t", 1);
    require(PRIMARY, "group reset workers t --share --to beginning --yes");
    create_standby();
    fail_over();
    require(STANDBY, "topic grow t 2 --wait");
    assert_int_equal(produce_one(PRIMARY, "t"), 0);
    require(STANDBY, RETURN " --no-promote");
    require(STANDBY, RETURN);
}

/* The standby has the offsets 0 to 19. The primary loses 10 to 19, and writes other records there. */
static void lose_and_rewrite_ten_offsets(uint32_t rewritten)
{
    mirror_story_begin(1, &(struct flotilla_opts){ .controllers = 1, .brokers = 3 }, NULL);
    fill(PRIMARY, "t", 1);
    create_standby();
    flotilla_kill(PRIMARY->f, BROKER(1), SIM_POWER_LOSS);
    EVENTUALLY(blocking_produce_values(PRIMARY->client, "t", 0, 10, 10) == 0);
    await_end(STANDBY, "t", 20);
    require(STANDBY, "mirror pause m");
    for (int n = 2; n <= 3; n++) flotilla_kill(PRIMARY->f, BROKER(n), SIM_POWER_LOSS);
    flotilla_start(PRIMARY->f, BROKER(1));
    flotilla_run(PRIMARY->f, PATIENCE_MS);
    require(PRIMARY, "partition recover t-0 --from 1 --force");
    await_end(PRIMARY, "t", 10);
    flotilla_start_all(PRIMARY->f);
    flotilla_settle(PRIMARY->f, PATIENCE_MS);
    EVENTUALLY(blocking_produce_values(PRIMARY->client, "t", 0, 100, rewritten) == 0);
}

static void expect_saved(uint32_t rewritten)
{
    lose_and_rewrite_ten_offsets(rewritten);
    fail_over();
    require(STANDBY, RETURN);
    assert_int_equal(saved_records(), rewritten);
}

TEST(tail_begins_where_a_longer_log_of_the_primary_differs)
{
    expect_saved(15);
}

TEST(tail_begins_where_a_shorter_log_of_the_primary_differs)
{
    expect_saved(5);
}

TEST(log_that_differs_but_has_the_same_end_is_not_continued)
{
    lose_and_rewrite_ten_offsets(10);
    fail_over();
    struct sim_operator op = { STANDBY->f, .admin = STANDBY->admin };
    assert_int_equal(operator_runs(&op, RETURN), 1);
    expect_words(slice_of_text(op.error), "1 blocker");
    require(PRIMARY, "topic delete t --yes --wait");
    require(STANDBY, RETURN);
}
