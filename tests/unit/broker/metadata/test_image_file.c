#include <stdlib.h>
#include <string.h>

#include "broker/metadata/image_file.h"
#include "tests/lib/c/test.h"
#include "tests/sim/env/env_sim.h"
#include "tests/unit/broker/metadata/images.h"

struct fixture {
    struct sim_single s;
    struct cluster *c;
    struct image_file *f;
    struct arena arena;
    struct err err;
};

static void begin(struct fixture *x)
{
    struct topic_config defaults = topic_config_default();
    x->c = cluster_new(&defaults);
    x->f = image_file_new(x->s.env, "data", x->c);
}

static void end(struct fixture *x)
{
    image_file_free(x->f);
    cluster_free(x->c);
}

static int setup(void **state)
{
    static struct fixture x;
    x = (struct fixture){ .s = sim_single_new(7, NULL, NULL) };
    assert_int_equal(env_path_make_folder(x.s.env, "data"), STATUS_OK);
    assert_int_equal(env_path_sync_folder(x.s.env, "."), STATUS_OK);
    arena_init(&x.arena, MIB(16));
    begin(&x);
    *state = &x;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *x = *state;
    end(x);
    arena_close(&x->arena);
    sim_single_free(&x->s);
    return 0;
}

static void reboot(struct fixture *x, enum sim_crash how)
{
    end(x);
    sim_single_reboot(&x->s, how);
    begin(x);
}

static void apply(struct fixture *x, uint64_t version)
{
    struct cluster_image image = images_full(&x->arena, version);
    images_add_topic(&image, &x->arena, "a", 1, 1001, 3);
    assert_int_equal(cluster_apply(x->c, &image, NULL), STATUS_OK);
    image_file_changed(x->f, 100);
}

TEST(a_new_broker_has_no_image)
{
    struct fixture *x = *state;
    assert_int_equal(image_file_load(x->f, &x->err), STATUS_NOT_FOUND);
}

TEST(a_view_comes_back_after_a_power_loss)
{
    struct fixture *x = *state;
    apply(x, 10);
    cluster_announce(x->c, 1002, 7, 3);
    sim_run_for(x->s.sim, 1000);
    assert_int_equal(image_file_version(x->f), 10);
    reboot(x, SIM_POWER_LOSS);

    assert_int_equal(image_file_load(x->f, &x->err), STATUS_OK);
    assert_int_equal(cluster_version(x->c), 10);
    assert_int_equal(cluster_topic_by_name(x->c, slice_of_text("a"))->partitions_n, 3);
    assert_int_equal(cluster_raft_group(x->c, 1002, NULL)->leader_broker, 3);
    assert_int_equal(cluster_raft_group(x->c, 1002, NULL)->leader_term, 7);
}

TEST(a_burst_of_changes_is_written_once)
{
    struct fixture *x = *state;
    uint64_t syncs = sim_disk_ops(x->s.disk, SIM_OP_SYNC);
    for (uint64_t v = 10; v < 30; v++) {
        apply(x, v);
        sim_run_for(x->s.sim, 2);
    }
    sim_run_for(x->s.sim, 1000);
    assert_int_equal(sim_disk_ops(x->s.disk, SIM_OP_SYNC) - syncs, 1);
    assert_int_equal(image_file_version(x->f), 29);
}

TEST(an_urgent_change_is_not_held_up_by_a_patient_one)
{
    struct fixture *x = *state;
    apply(x, 10);
    sim_run_for(x->s.sim, 1000);
    image_file_changed(x->f, 5000);
    apply(x, 11);
    image_file_changed(x->f, 5000);
    sim_run_for(x->s.sim, 1000);
    assert_int_equal(image_file_version(x->f), 11);
}

/* Whatever the moment of the crash, some whole image is there, never older than the one before. */
TEST(a_crash_at_any_moment_leaves_a_whole_image)
{
    struct fixture *x = *state;
    apply(x, 10);
    sim_run_for(x->s.sim, 1000);
    uint64_t version = 10, news = 0;
    for (uint64_t at = 1; at < 24; at++) {
        apply(x, 100 + at);
        sim_disk_crash_at(x->s.disk, at % 8 + 1, SIM_CRASH_LOSES_CACHE);
        sim_run_for(x->s.sim, 2000);
        sim_disk_crash_at(x->s.disk, 0, 0);
        reboot(x, SIM_CRASH_LOSES_CACHE);
        assert_int_equal(image_file_load(x->f, &x->err), STATUS_OK);
        assert_true(cluster_version(x->c) == version || cluster_version(x->c) == 100 + at);
        news += cluster_version(x->c) != version;
        version = cluster_version(x->c);
    }
    assert_true(news > 0);
}

TEST(every_damaged_byte_of_the_file_is_refused)
{
    struct fixture *x = *state;
    struct topic_config defaults = topic_config_default();
    size_t n;
    apply(x, 10);
    sim_run_for(x->s.sim, 1000);
    free(sim_disk_read(x->s.disk, "data/image", &n));
    assert_true(n > 300);
    for (size_t i = 0; i < n; i++) {
        sim_disk_flip(x->s.disk, "data/image", i, (unsigned)(i % 8));
        struct cluster *c = cluster_new(&defaults);
        struct image_file *f = image_file_new(x->s.env, "data", c);
        assert_int_not_equal(image_file_load(f, &x->err), STATUS_OK);
        assert_int_equal(cluster_version(c), 0);
        assert_non_null(strstr(x->err.text, "data/image"));
        image_file_free(f);
        cluster_free(c);
        sim_disk_flip(x->s.disk, "data/image", i, (unsigned)(i % 8));
    }
    assert_int_equal(image_file_load(x->f, &x->err), STATUS_OK);
}

/* It is a copy of what the controllers have: no reason not to start. */
TEST(a_file_that_the_disk_does_not_read_is_a_damaged_one)
{
    struct fixture *x = *state;
    struct topic_config defaults = topic_config_default();
    apply(x, 10);
    sim_run_for(x->s.sim, 1000);
    sim_disk_break(x->s.disk, "data/image", 0, 1);
    struct cluster *c = cluster_new(&defaults);
    struct image_file *f = image_file_new(x->s.env, "data", c);
    assert_int_equal(image_file_load(f, &x->err), STATUS_CORRUPT);
    image_file_free(f);
    cluster_free(c);
    apply(x, 11);
    sim_run_for(x->s.sim, 1000);
    assert_int_equal(image_file_load(x->f, &x->err), STATUS_OK);
}

TEST(without_room_the_old_image_stays_and_it_is_tried_again)
{
    struct fixture *x = *state;
    apply(x, 10);
    sim_run_for(x->s.sim, 1000);
    sim_disk_fail_always(x->s.disk, SIM_OP_WRITE, "*image*", SIM_FAULT_FULL, 0);
    apply(x, 11);
    sim_run_for(x->s.sim, 1000);
    assert_int_equal(image_file_version(x->f), 10);
    sim_disk_heal(x->s.disk);
    sim_run_for(x->s.sim, 10000);
    assert_int_equal(image_file_version(x->f), 11);
}

static void set_flag(void *arg)
{
    *(bool *)arg = true;
}

TEST(closing_writes_what_is_not_written_yet)
{
    struct fixture *x = *state;
    bool closed = false;
    apply(x, 10);
    image_file_close(x->f, set_flag, &closed);
    sim_single_settle(&x->s);
    assert_true(closed);
    assert_int_equal(image_file_version(x->f), 10);
}

TEST_FIXTURE(setup, teardown)
