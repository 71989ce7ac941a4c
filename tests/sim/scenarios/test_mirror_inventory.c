/* A mirror's inventory while the source deletes and re-creates topics. */
#include "tests/lib/c/test.h"

#include "common/base/rng.h"
#include "common/health/problems.h"
#include "controller/inventory/mirror_inventory.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/mirror_story.h"
#include "tests/sim/cluster/sim_operator.h"

TEST_FIXTURE(NULL, mirror_story_end)

static bool check_passes(int64_t max_age_ms)
{
    struct mirror_inventory inv;
    mirror_inventory_take(&inv, describe());
    bool passes = mirror_inventory_worst(&inv, max_age_ms) == NULL;
    mirror_inventory_close(&inv);
    return passes;
}

/* `expected` has the states of all items of that name, each followed by a space. */
static bool has_states(const char *name, const char *expected)
{
    struct mirror_inventory inv;
    const char *states = "";
    mirror_inventory_take(&inv, describe());
    for (size_t i = 0; i < inv.items.n; i++)
        if (slice_equal_text(inv.items.at[i].name, name))
            states = arena_printf(&arena, "%s%s ", states,
                                  mirror_item_state_text(inv.items.at[i].state));
    mirror_inventory_close(&inv);
    return strcmp(states, expected) == 0;
}

static bool has_problem(const char *code)
{
    struct cluster_status_response status;
    assert_true(sysadmin_status(t.target.admin, &arena, &status));
    return problems_count(&status.problems, slice_of_text(code)) > 0;
}

static void mirror_two_topics(uint64_t seed)
{
    mirror_story_begin(seed, NULL, NULL);
    fill(SOURCE, "orders", 1);
    fill(SOURCE, "t", 1);
    start_mirror("", "");
    EVENTUALLY(check_passes(MIRROR_MAX_AGE_MS));
}

static void delete_t(struct served_cluster *c)
{
    assert_int_equal(kafka_delete_topic(c->client, "t", PATIENCE_MS, NULL), 0);
}

static void create_t_again(void)
{
    EVENTUALLY(kafka_create_topic(t.source.client, "t", 1, 1, PATIENCE_MS, NULL) == 0);
    EVENTUALLY(blocking_produce_values(t.source.client, "t", 0, 0, 15) == 0);
}

TEST(deleted_topic_is_never_a_finding_and_is_promoted_with_the_rest)
{
    mirror_two_topics(1);
    delete_t(SOURCE);
    for (uint64_t until_ms = now_ms() + TWO_ROUNDS_MS; now_ms() < until_ms;) {
        assert_string_equal(arena_text(&arena, findings()), "");
        flotilla_run(t.target.f, 200);
    }
    assert_true(has_states("t", "deleted "));
    assert_true(check_passes(20000));
    steer(ALTER_MIRROR_ACTION_PROMOTE, "");
    await_state("t", DESCRIBE_MIRRORS_STATE_PROMOTED);
    assert_int_equal(blocking_log_end(t.target.client, "t", 0), 10);
}

TEST(source_without_any_of_its_topics_fails_the_check)
{
    mirror_two_topics(2);
    delete_t(SOURCE);
    assert_int_equal(kafka_delete_topic(t.source.client, "orders", PATIENCE_MS, NULL), 0);
    EVENTUALLY(contains(findings(), "none of the copied topics"));
    assert_false(check_passes(INT64_MAX));
}

TEST(new_topic_behind_a_failed_over_copy_holds_the_promotion_until_it_is_copied)
{
    mirror_two_topics(3);
    delete_t(SOURCE);
    EVENTUALLY(has_states("t", "deleted "));
    steer(ALTER_MIRROR_ACTION_FAILOVER, "t");
    await_state("t", DESCRIBE_MIRRORS_STATE_PROMOTED);
    create_t_again();
    steer(ALTER_MIRROR_ACTION_PROMOTE, "");
    flotilla_run(t.target.f, TWO_ROUNDS_MS);
    assert_int_equal(describe()->phase, MIRROR_PHASE_PROMOTING);
    assert_true(has_states("t", "deleted not_copied "));
    delete_t(TARGET);
    EVENTUALLY(describe()->phase == MIRROR_PHASE_ENDED);
    assert_int_equal(blocking_log_end(t.target.client, "t", 0), 15);
}

TEST(topic_that_was_deleted_here_is_left_out_but_its_successor_is_copied)
{
    mirror_two_topics(4);
    steer(ALTER_MIRROR_ACTION_FAILOVER, "t");
    await_state("t", DESCRIBE_MIRRORS_STATE_PROMOTED);
    delete_t(TARGET);
    EVENTUALLY(has_states("t", "left_out "));
    delete_t(SOURCE);
    create_t_again();
    await_end(TARGET, "t", 15);
    EVENTUALLY(check_passes(MIRROR_MAX_AGE_MS));
}

TEST(a_mirror_that_is_behind_names_the_topic_that_is_not_copied)
{
    mirror_two_topics(5);
    flotilla_run(t.target.f, 60000);
    delete_t(SOURCE);
    create_t_again();
    EVENTUALLY(has_problem("mirror_incomplete"));
    flotilla_run(t.target.f, MIRROR_MAX_AGE_MS + 60000);
    struct cluster_status_response status;
    assert_true(sysadmin_status(t.target.admin, &arena, &status));
    const char *message = "";
    for (uint32_t i = 0; i < status.problems.n; i++)
        if (slice_equal_text(status.problems.at[i].code, "mirror_behind"))
            message = arena_text(&arena, status.problems.at[i].message);
    if (strstr(message, "topic t (") == NULL) fail_msg("mirror_behind says: %s", message);
}

TEST(each_problem_of_a_mirror_is_listed_and_ends)
{
    mirror_two_topics(5);
    struct sim_operator op = { .f = t.target.f, .admin = t.target.admin, .may_lose_records = true };
    steer(ALTER_MIRROR_ACTION_PAUSE, "");
    assert_false(has_problem("mirror_behind"));
    flotilla_run(t.target.f, MIRROR_MAX_AGE_MS);
    EVENTUALLY(has_problem("mirror_behind"));
    assert_true(operator_resolves(&op, PATIENCE_MS));

    flotilla_stop(t.source.f, BROKER(1));
    EVENTUALLY(has_problem("mirror_source_unreadable"));
    assert_false(has_problem("mirror_behind"));
    flotilla_run(t.target.f, MIRROR_MAX_AGE_MS);
    EVENTUALLY(has_problem("mirror_behind"));
    flotilla_start(t.source.f, BROKER(1));
    EVENTUALLY(findings().n == 0);

    delete_t(SOURCE);
    create_t_again();
    EVENTUALLY(has_problem("mirror_incomplete"));
    assert_true(operator_resolves(&op, PATIENCE_MS));
    await_end(TARGET, "t", 15);

    steer(ALTER_MIRROR_ACTION_FAILOVER, "t");
    await_state("t", DESCRIBE_MIRRORS_STATE_PROMOTED);
    assert_int_equal(produce_one(SOURCE, "t"), 0);
    EVENTUALLY(has_problem("mirror_source_used"));
    assert_true(operator_resolves(&op, PATIENCE_MS));
}

TEST(promotion_whose_wait_fails_does_not_happen_later)
{
    mirror_two_topics(7);
    struct sim_operator op = { .f = t.target.f, .admin = t.target.admin };
    assert_int_equal(operator_runs(&op, "mirror promote m --wait --timeout 3s"), 3);
    flotilla_run(t.target.f, TWO_ROUNDS_MS);
    assert_int_equal(describe()->phase, MIRROR_PHASE_MIRRORING);
}

TEST(topic_that_is_copied_again_keeps_its_local_settings)
{
    mirror_two_topics(8);
    struct sim_operator op = { .f = t.target.f, .admin = t.target.admin };
    assert_int_equal(operator_runs(&op, "topic config t --set local.retention.ms=5000"), 0);
    delete_t(SOURCE);
    create_t_again();
    EVENTUALLY(has_states("t", "deleted not_copied "));
    assert_int_equal(operator_runs(&op, "mirror resume m t --recopy"), 0);
    await_end(TARGET, "t", 15);
    assert_int_equal(local_topic("t")->config.local_retention_ms, 5000);
}

TEST(standby_may_have_its_own_defaults_because_the_copies_do_not_get_them)
{
    const struct flotilla_opts source = { ONE_BROKER,
                                          .broker_sets = { "log.retention.bytes=1GiB" } };
    const struct flotilla_opts target = { ONE_BROKER, .broker_sets = { "log.retention.ms=1d" } };
    mirror_story_begin(9, &source, &target);
    struct sim_operator here = { .f = t.target.f, .admin = t.target.admin };
    assert_int_equal(operator_runs(&here, "cluster config set log.cleanup.policy compact"), 0);
    fill(SOURCE, "t", 1);
    start_mirror("", "");
    assert_int_equal(operator_runs(&here, "mirror update m --standby"), 0);
    flotilla_run(t.target.f, TWO_ROUNDS_MS);
    assert_true(check_passes(MIRROR_MAX_AGE_MS));
    assert_int_equal(operator_runs(&here, "mirror verify m"), 0);
    const struct topic_config *copy = &local_topic("t")->config;
    assert_int_equal(copy->retention_ms, topic_config_default().retention_ms);
    assert_int_equal(copy->retention_bytes, 1 << 30);
    assert_false(copy->is_compacted);
}

/* The test's own count of the source's records is the reference, and not the mirror's view. */
TEST(check_passes_only_with_the_records_of_the_current_topic)
{
    enum { STEPS = 150 };
    struct rng rng = { 6 };
    int64_t source_end = 10; /* -1 while the source lacks the topic */
    unsigned passes = 0;
    mirror_two_topics(6);
    for (int step = 0; step < STEPS; step++) {
        struct alter_mirror_request q = step_of(ALTER_MIRROR_ACTION_FAILOVER, "t");
        char ignored[512];
        uint64_t choice = rng_below(&rng, 6);
        if (choice < 3 && source_end >= 0) {
            delete_t(SOURCE);
            source_end = -1;
        } else if (choice < 3) {
            create_t_again();
            assert_int_equal(blocking_produce_values(t.source.client, "t", 0, 0, step + 1), 0);
            source_end = 15 + step + 1;
        } else if (choice == 3 && has_states("t", "deleted ")) {
            mirror_admin_alter(TARGET, &q, ignored);
        } else if (choice == 4) {
            flotilla_stop(t.target.f, CONTROLLER(1));
            flotilla_start(t.target.f, CONTROLLER(1));
        } else {
            kafka_delete_topic(t.target.client, "t", PATIENCE_MS, NULL); /* may be refused */
        }
        uint64_t changed_ms = now_ms();
        flotilla_run(t.target.f, rng_below(&rng, 30000));
        if (source_end < 0 || !check_passes((int64_t)(now_ms() - changed_ms))) continue;
        assert_int_equal(blocking_log_end(t.target.client, "t", 0), source_end);
        passes++;
    }
    assert_true(passes > 0);
}

TEST(low_disk_is_a_finding_until_there_is_space_again)
{
    mirror_story_begin(1, NULL, NULL);
    fill(SOURCE, "t", 1);
    start_mirror("t", "");
    await_end(TARGET, "t", 10);
    leave_little_room(t.target.f, 1);
    flotilla_run(t.target.f, 5000);
    assert_int_equal(produce_one(SOURCE, "t"), 0);
    for (int i = 0; i < 20; i++) { /* through several attempts of the copier */
        flotilla_run(t.target.f, i == 0 ? 10000 : 700);
        expect_words(findings(), "t low_disk");
    }
    expect_words(mirror_admin_topic(TARGET, "t", &arena)->detail, "low on disk space");
    sim_disk_set_others(flotilla_disk(t.target.f, BROKER(1)), 0);
    EVENTUALLY(!contains(findings(), "low_disk"));
}
