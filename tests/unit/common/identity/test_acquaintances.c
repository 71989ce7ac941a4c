#include <string.h>

#include "common/identity/acquaintances.h"
#include "tests/lib/c/test.h"
#include "tests/sim/env/env_sim.h"

static struct sim_single world; /* for its time */

static const struct uuid cluster = { { 1 } }, other_cluster = { { 2 } }, folder = { { 3 } },
                         other_folder = { { 4 } };

static struct greeting hello(uint64_t boot, uint64_t draw)
{
    return (struct greeting){ .process = { .node_id = 7, .role = PROCESS_BROKER },
                              .cluster_id = cluster,
                              .folder_id = folder,
                              .boot = boot,
                              .draw = draw };
}

static int setup(void **state)
{
    world = sim_single_new(1, NULL, NULL);
    *state = acquaintances_new(world.env);
    return 0;
}

static int teardown(void **state)
{
    acquaintances_free(*state);
    sim_single_free(&world);
    return 0;
}

static enum status judge(struct acquaintances *a, struct greeting g, enum greeting_news *news,
                         struct err *err)
{
    *err = (struct err){ { 0 } };
    return acquaintances_judge(a, cluster, &g, news, err);
}

TEST(the_first_the_same_and_the_rebooted_are_told_apart)
{
    enum greeting_news news;
    struct err err;
    assert_int_equal(judge(*state, hello(5, 50), &news, &err), STATUS_OK);
    assert_int_equal(news, GREETING_FIRST);
    assert_int_equal(judge(*state, hello(5, 50), &news, &err), STATUS_OK);
    assert_int_equal(news, GREETING_SAME);
    assert_int_equal(judge(*state, hello(6, 60), &news, &err), STATUS_OK);
    assert_int_equal(news, GREETING_REBOOTED);
}

TEST(a_lower_boot_is_an_old_copy_of_the_folder)
{
    enum greeting_news news;
    struct err err;
    judge(*state, hello(6, 60), &news, &err);
    assert_int_equal(judge(*state, hello(5, 50), &news, &err), STATUS_FENCED);
    assert_non_null(strstr(err.text, "outdated copy (start counter 5, but 6 was already seen)"));
    assert_int_equal(acquaintances_find(*state, hello(0, 0).process)->boot, 6);
}

TEST(one_boot_with_two_draws_is_one_folder_copied)
{
    enum greeting_news news;
    struct err err;
    judge(*state, hello(5, 50), &news, &err);
    assert_int_equal(judge(*state, hello(5, 51), &news, &err), STATUS_CONFLICT);
    assert_non_null(strstr(err.text, "runs twice from copies of one data directory"));
}

TEST(a_second_folder_is_refused_while_the_first_is_alive)
{
    enum greeting_news news;
    struct err err;
    struct greeting first = hello(5, 50), second = hello(1, 10);
    second.folder_id = other_folder;
    judge(*state, first, &news, &err);
    acquaintances_connected(*state, &first);
    assert_int_equal(judge(*state, second, &news, &err), STATUS_CONFLICT);
    assert_non_null(strstr(err.text, "already running with another data directory"));
    acquaintances_disconnected(*state, &first);
    assert_int_equal(judge(*state, second, &news, &err), STATUS_OK);
    assert_int_equal(news, GREETING_OTHER_FOLDER);
}

/* Its disk was lost, the broker came with an empty one, and now a backup is put back. */
TEST(an_old_copy_is_known_though_another_folder_came_between)
{
    enum greeting_news news;
    struct err err;
    struct greeting first = hello(5, 50), between = hello(1, 10), copy = hello(6, 60);
    first.age = first.age_at_start = 1000;
    between.folder_id = other_folder;
    copy.age = copy.age_at_start = 999;
    judge(*state, first, &news, &err);
    assert_int_equal(judge(*state, between, &news, &err), STATUS_OK);
    assert_int_equal(judge(*state, hello(4, 40), &news, &err), STATUS_FENCED);
    assert_int_equal(judge(*state, copy, &news, &err), STATUS_FENCED);
    copy.boot++;
    assert_int_equal(judge(*state, copy, &news, &err), STATUS_FENCED);
    assert_int_equal(judge(*state, first, &news, &err), STATUS_OK);
    assert_int_equal(news, GREETING_OTHER_FOLDER);
    assert_int_equal(judge(*state, between, &news, &err), STATUS_OK);
}

TEST(an_old_copy_of_the_last_boot_stays_one_however_often_it_starts)
{
    enum greeting_news news;
    struct err err;
    struct greeting first = hello(2, 20), copy = hello(2, 21);
    first.age = first.age_at_start = 6;
    copy.age = copy.age_at_start = 5;
    judge(*state, first, &news, &err);
    assert_int_equal(judge(*state, copy, &news, &err), STATUS_FENCED);
    for (int start = 1; start < 4; start++) {
        copy.boot++;
        copy.draw++;
        assert_int_equal(judge(*state, copy, &news, &err), STATUS_FENCED);
    }
}

static struct greeting aged(uint64_t boot, uint64_t draw, uint64_t age_at_start, uint64_t age)
{
    struct greeting g = hello(boot, draw);
    g.age_at_start = age_at_start;
    g.age = age;
    return g;
}

TEST(copy_is_recognized_after_many_starts_with_empty_directories)
{
    enum greeting_news news;
    struct err err;
    judge(*state, aged(2, 20, 10, 500), &news, &err);
    for (uint8_t i = 0; i < 20; i++) {
        struct greeting empty = aged(1, i, 1, 30);
        empty.folder_id = (struct uuid){ { 9, i } };
        assert_int_equal(judge(*state, empty, &news, &err), STATUS_OK);
    }
    assert_int_equal(judge(*state, aged(3, 31, 100, 100), &news, &err), STATUS_FENCED);
    assert_int_equal(judge(*state, aged(3, 30, 500, 500), &news, &err), STATUS_OK);
}

TEST(original_restarts_after_its_clone_was_rejected)
{
    enum greeting_news news;
    struct err err;
    judge(*state, aged(2, 20, 10, 500), &news, &err);
    assert_int_equal(judge(*state, aged(3, 31, 100, 100), &news, &err), STATUS_FENCED);
    assert_int_equal(judge(*state, aged(3, 30, 501, 501), &news, &err), STATUS_OK);
}

TEST(original_displaces_a_clone_that_was_heard_first)
{
    enum greeting_news news;
    struct err err;
    judge(*state, aged(3, 31, 100, 110), &news, &err);
    assert_int_equal(judge(*state, aged(2, 20, 10, 500), &news, &err), STATUS_OK);
    assert_int_equal(news, GREETING_REBOOTED);
    assert_int_equal(judge(*state, aged(3, 31, 100, 111), &news, &err), STATUS_FENCED);
}

TEST(earlier_runs_and_unknown_ages_prove_nothing)
{
    struct greeting now = aged(3, 30, 100, 200), ageless = aged(4, 40, 0, 0);
    struct greeting earlier = aged(3, 30, 100, 195), previous = aged(2, 20, 10, 100);
    assert_false(greeting_is_outdated(&now, &now));
    assert_false(greeting_is_outdated(&now, &earlier));
    assert_false(greeting_is_outdated(&now, &previous));
    assert_false(greeting_is_outdated(&ageless, &now));
    assert_true(greeting_is_outdated(&earlier, &now));
    assert_true(greeting_is_outdated(&previous, &now));
}

TEST(learned_run_is_evidence_but_no_greeting)
{
    enum greeting_news news;
    struct err err;
    struct greeting latest = aged(2, 20, 10, 500), earlier = aged(2, 20, 10, 50);
    acquaintances_learn(*state, &latest);
    acquaintances_learn(*state, &earlier);
    assert_null(acquaintances_find(*state, latest.process));
    assert_int_equal(judge(*state, aged(3, 31, 100, 100), &news, &err), STATUS_FENCED);
    assert_int_equal(judge(*state, latest, &news, &err), STATUS_OK);
    assert_int_equal(news, GREETING_FIRST);
}

TEST(a_connection_on_which_nobody_speaks_keeps_nobody_alive)
{
    enum greeting_news news;
    struct err err;
    struct greeting first = hello(5, 50), second = hello(1, 10);
    second.folder_id = other_folder;
    judge(*state, first, &news, &err);
    acquaintances_connected(*state, &first);
    sim_run_for(world.sim, 4000);
    acquaintances_heard(*state, &first);
    sim_run_for(world.sim, 4000);
    assert_int_equal(judge(*state, second, &news, &err), STATUS_CONFLICT);
    sim_run_for(world.sim, 4000); /* its power is gone, and the kernel here does not know */
    assert_int_equal(judge(*state, second, &news, &err), STATUS_OK);
    assert_int_equal(news, GREETING_OTHER_FOLDER);
}

TEST(connections_of_an_earlier_boot_keep_nobody_alive)
{
    enum greeting_news news;
    struct err err;
    struct greeting first = hello(5, 50), rebooted = hello(6, 60), second = hello(1, 10);
    second.folder_id = other_folder;
    judge(*state, first, &news, &err);
    acquaintances_connected(*state, &first);
    judge(*state, rebooted, &news, &err);
    acquaintances_disconnected(*state, &first); /* late: of the run before */
    assert_int_equal(judge(*state, second, &news, &err), STATUS_OK);
}

TEST(a_foreign_cluster_is_refused_and_an_unborn_one_is_not)
{
    enum greeting_news news;
    struct err err;
    struct greeting g = hello(5, 50);
    g.cluster_id = other_cluster;
    assert_int_equal(judge(*state, g, &news, &err), STATUS_CONFLICT);
    assert_non_null(strstr(err.text, "belongs to cluster"));
    g.cluster_id = (struct uuid){ { 0 } };
    assert_int_equal(judge(*state, g, &news, &err), STATUS_OK);
}

TEST(a_controller_and_a_broker_may_have_one_number)
{
    enum greeting_news news;
    struct err err;
    struct greeting g = hello(1, 1);
    judge(*state, hello(5, 50), &news, &err);
    g.process.role = PROCESS_CONTROLLER;
    assert_int_equal(judge(*state, g, &news, &err), STATUS_OK);
    assert_int_equal(news, GREETING_FIRST);
}

TEST_FIXTURE(setup, teardown)
