#include <stdlib.h>
#include <string.h>

#include "broker/agent/fence.h"
#include "tests/lib/c/test.h"
#include "tests/sim/env/env_sim.h"

static const struct uuid cluster = { { 0xc1 } };

struct fixture {
    struct sim_single s;
    struct fence_post *f;
    struct err err;
};

static void open_fence(struct fixture *x)
{
    assert_int_equal(fence_open(x->s.env, "data", &x->f, &x->err), STATUS_OK);
}

static int setup(void **state)
{
    static struct fixture x;
    x = (struct fixture){ .s = sim_single_new(7, NULL, NULL) };
    assert_int_equal(env_path_make_folder(x.s.env, "data"), STATUS_OK);
    assert_int_equal(env_path_sync_folder(x.s.env, "."), STATUS_OK);
    open_fence(&x);
    *state = &x;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *x = *state;
    fence_free(x->f);
    sim_single_free(&x->s);
    return 0;
}

static void reboot(struct fixture *x, enum sim_crash how)
{
    fence_free(x->f);
    x->f = NULL;
    sim_single_reboot(&x->s, how);
    open_fence(x);
}

static enum status check(struct fixture *x, uint32_t term, uint64_t index)
{
    struct fence place = { .cluster_id = cluster, .term = term, .applied_index = index };
    return fence_check(x->f, cluster, &place, &x->err);
}

struct pass {
    struct fence_pass op;
    int called;
    enum status result;
};

static void on_pass(struct fence_pass *op, enum status result)
{
    struct pass *p = (struct pass *)op;
    p->called++;
    p->result = result;
}

static void pass_start(struct fixture *x, struct pass *p, uint32_t term, uint64_t index)
{
    p->op.term = term;
    p->op.applied_index = index;
    p->op.cb = on_pass;
    fence_pass_start(x->f, &p->op);
    assert_int_equal(p->called, 0); /* never from inside */
}

static void erase_start(struct fixture *x, struct pass *p, uint64_t index, uint64_t replica_id)
{
    p->op.is_tombstone = true;
    p->op.tombstone = (struct fence_tombstone){ .raft_group = 1001, .replica_id = replica_id };
    pass_start(x, p, 3, index);
}

static void pass(struct fixture *x, uint32_t term, uint64_t index)
{
    struct pass p = { 0 };
    pass_start(x, &p, term, index);
    sim_single_settle(&x->s);
    assert_int_equal(p.called, 1);
    assert_int_equal(p.result, STATUS_OK);
}

TEST(what_is_older_than_the_newest_obeyed_is_refused)
{
    struct fixture *x = *state;
    pass(x, 3, 50);
    assert_int_equal(check(x, 3, 50), STATUS_OK);
    assert_int_equal(check(x, 3, 51), STATUS_OK);
    assert_int_equal(check(x, 4, 1), STATUS_OK);
    assert_int_equal(check(x, 3, 49), STATUS_FENCED);
    assert_int_equal(check(x, 2, 900), STATUS_FENCED);
    assert_non_null(strstr(x->err.text, "term 3, index 50"));
}

TEST(another_clusters_command_is_refused)
{
    struct fixture *x = *state;
    struct fence place = { .cluster_id = { { 0xc2 } }, .term = 9, .applied_index = 9 };
    assert_int_equal(fence_check(x->f, cluster, &place, &x->err), STATUS_CONFLICT);
    assert_int_equal(fence_check(x->f, (struct uuid){ { 0 } }, &place, &x->err), STATUS_CONFLICT);
}

TEST(what_was_seen_is_refused_before_it_is_durable)
{
    struct fixture *x = *state;
    struct pass p = { 0 };
    pass_start(x, &p, 3, 50);
    assert_int_equal(check(x, 3, 49), STATUS_FENCED);
    sim_single_settle(&x->s);
}

TEST(an_obeyed_place_and_its_tombstone_survive_a_power_loss)
{
    struct fixture *x = *state;
    struct pass p = { 0 };
    erase_start(x, &p, 50, 7);
    sim_single_settle(&x->s);
    assert_int_equal(p.result, STATUS_OK);
    reboot(x, SIM_POWER_LOSS);
    assert_int_equal(check(x, 3, 49), STATUS_FENCED);
    assert_true(fence_is_tombstoned(x->f, 1001, 7));
    assert_false(fence_is_tombstoned(x->f, 1001, 8));
    assert_false(fence_is_tombstoned(x->f, 1002, 7));
}

TEST(a_tombstone_at_a_place_that_is_durable_already_is_written_too)
{
    struct fixture *x = *state;
    struct pass p = { 0 };
    pass(x, 3, 50);
    erase_start(x, &p, 50, 7);
    sim_single_settle(&x->s);
    assert_int_equal(p.result, STATUS_OK);
    reboot(x, SIM_POWER_LOSS);
    assert_true(fence_is_tombstoned(x->f, 1001, 7));
}

/* Whatever the moment of the crash: if the broker was told to obey, it remembers. */
TEST(a_crash_at_any_moment_forgets_nothing_that_was_obeyed)
{
    struct fixture *x = *state;
    int obeyed = 0, crashed = 0;
    for (uint64_t at = 1; at < 40; at++) {
        uint64_t index = at * 10, replica_id = at;
        struct pass p = { 0 };
        sim_disk_crash_at(x->s.disk, at % 22 + 1, SIM_CRASH_LOSES_CACHE);
        erase_start(x, &p, index, replica_id);
        sim_run_for(x->s.sim, 2000);
        bool was_obeyed = p.called == 1 && p.result == STATUS_OK;
        sim_disk_crash_at(x->s.disk, 0, 0);
        crashed += !sim_process_is_alive(x->s.process);
        reboot(x, SIM_CRASH_LOSES_CACHE);
        if (was_obeyed) {
            assert_int_equal(check(x, 3, index - 1), STATUS_FENCED);
            assert_true(fence_is_tombstoned(x->f, 1001, replica_id));
        }
        obeyed += was_obeyed;
    }
    assert_true(obeyed > 0);
    assert_true(crashed > 0);
}

TEST(passes_of_one_turn_share_a_write)
{
    struct fixture *x = *state;
    struct pass p[5] = { 0 };
    uint64_t syncs = sim_disk_ops(x->s.disk, SIM_OP_SYNC);
    for (int i = 0; i < 5; i++) pass_start(x, &p[i], 3, (uint64_t)(60 + i));
    sim_single_settle(&x->s);
    for (int i = 0; i < 5; i++) assert_int_equal(p[i].result, STATUS_OK);
    assert_int_equal(sim_disk_ops(x->s.disk, SIM_OP_SYNC) - syncs, 2); /* its twin's, too */
}

TEST(deletions_share_the_writes_of_a_large_file_but_a_start_does_not_wait)
{
    enum { TOMBSTONES = 4000, LATER = 20, APART_MS = 20 };
    struct fixture *x = *state;
    struct pass *p = calloc(TOMBSTONES + LATER, sizeof *p), start = { 0 };
    for (uint64_t i = 0; i < TOMBSTONES; i++) erase_start(x, &p[i], 50, i + 1);
    sim_single_settle(&x->s);
    uint64_t syncs = sim_disk_ops(x->s.disk, SIM_OP_SYNC);
    for (uint64_t i = TOMBSTONES; i < TOMBSTONES + LATER; i++) {
        p[i].op.can_wait = true;
        erase_start(x, &p[i], i, i + 1);
        sim_run_for(x->s.sim, APART_MS);
    }
    assert_in_range(sim_disk_ops(x->s.disk, SIM_OP_SYNC) - syncs, 2, 2 * LATER / 3);
    pass_start(x, &start, 3, TOMBSTONES + LATER);
    sim_run_for(x->s.sim, 2 * APART_MS);
    assert_int_equal(start.called, 1);
    for (size_t i = 0; i < TOMBSTONES + LATER; i++) assert_int_equal(p[i].called, 1);
    free(p);
}

TEST(a_place_that_is_durable_already_passes_without_a_write)
{
    struct fixture *x = *state;
    pass(x, 3, 50);
    uint64_t writes = sim_disk_ops(x->s.disk, SIM_OPS_CHANGING);
    pass(x, 3, 50);
    assert_int_equal(sim_disk_ops(x->s.disk, SIM_OPS_CHANGING), writes);
}

TEST(without_room_nothing_is_obeyed_until_there_is_some)
{
    struct fixture *x = *state;
    struct pass p = { 0 }, q = { 0 };
    sim_disk_fail_always(x->s.disk, SIM_OP_WRITE | SIM_OP_CREATE, "*fence*", SIM_FAULT_FULL, 0);
    erase_start(x, &p, 50, 7);
    sim_single_settle(&x->s);
    assert_int_equal(p.result, STATUS_DISK_FULL);
    sim_disk_heal(x->s.disk);
    erase_start(x, &q, 50, 7);
    sim_single_settle(&x->s);
    assert_int_equal(q.result, STATUS_OK);
    reboot(x, SIM_POWER_LOSS);
    assert_true(fence_is_tombstoned(x->f, 1001, 7));
}

TEST(a_failed_sync_ends_the_process)
{
    struct fixture *x = *state;
    struct pass p = { 0 };
    sim_disk_fail_next(x->s.disk, SIM_OP_SYNC, "*fence*", 1, SIM_FAULT_IO, 0);
    pass_start(x, &p, 3, 50);
    sim_run_for(x->s.sim, 1000);
    assert_false(sim_process_is_alive(x->s.process));
    assert_int_equal(p.called, 0);
    reboot(x, SIM_KILL);
}

/* Else one sector would cost the whole data folder. */
TEST(a_damaged_file_is_written_anew_from_its_twin)
{
    struct fixture *x = *state;
    struct pass p = { 0 };
    static const char *const twins[] = { "data/fence", "data/fence.twin", "data/fence" };
    erase_start(x, &p, 50, 7);
    sim_single_settle(&x->s);
    for (size_t i = 0; i < 3; i++) {
        sim_disk_flip(x->s.disk, twins[i], 20, 3);
        reboot(x, SIM_POWER_LOSS);
        assert_true(fence_is_tombstoned(x->f, 1001, 7));
        assert_int_equal(check(x, 3, 49), STATUS_FENCED);
    }
}

TEST(every_damaged_byte_of_the_file_is_refused)
{
    struct fixture *x = *state;
    struct pass p = { 0 };
    size_t n;
    erase_start(x, &p, 50, 7);
    sim_single_settle(&x->s);
    free(sim_disk_read(x->s.disk, "data/fence", &n));
    assert_true(n > 40);
    sim_disk_remove(x->s.disk, "data/fence.twin");
    for (size_t i = 0; i < n; i++) {
        struct fence_post *f = NULL;
        sim_disk_flip(x->s.disk, "data/fence", i, (unsigned)(i % 8));
        assert_int_not_equal(fence_open(x->s.env, "data", &f, &x->err), STATUS_OK);
        assert_non_null(strstr(x->err.text, "data/fence"));
        sim_disk_flip(x->s.disk, "data/fence", i, (unsigned)(i % 8));
    }
    for (size_t cut = 0; cut < n; cut++) {
        struct sim_disk *copy = sim_disk_clone(x->s.sim, x->s.disk);
        struct fence_post *f = NULL;
        sim_disk_cut(x->s.disk, "data/fence", cut);
        assert_int_not_equal(fence_open(x->s.env, "data", &f, &x->err), STATUS_OK);
        sim_disk_copy(x->s.disk, "data/fence", copy, "data/fence");
    }
}

TEST(tombstones_of_erased_folders_are_kept_to_a_bound_others_always)
{
    struct fixture *x = *state;
    enum { MORE = 50 };
    static struct pass p[FENCE_ERASED_KEPT + MORE];
    memset(p, 0, sizeof p);
    for (uint64_t i = 0; i < FENCE_ERASED_KEPT + MORE; i++) erase_start(x, &p[i], 50, i + 1);
    sim_single_settle(&x->s);
    /* the first stays unerased, all others are gone from the disk */
    for (uint64_t i = 1; i < FENCE_ERASED_KEPT + MORE; i++) fence_erased(x->f, 1001, i + 1);
    size_t n = 0;
    for (uint64_t i = 0; i < FENCE_ERASED_KEPT + MORE; i++)
        n += fence_is_tombstoned(x->f, 1001, i + 1);
    assert_int_equal(n, FENCE_ERASED_KEPT + 1);
    assert_true(fence_is_tombstoned(x->f, 1001, 1));
    assert_false(fence_is_tombstoned(x->f, 1001, 2));
    assert_true(fence_is_tombstoned(x->f, 1001, FENCE_ERASED_KEPT + MORE));
}

/* The controllers do not ask for them again: nobody would find out later. */
TEST(what_is_gone_from_the_disk_is_gone_also_to_the_next_start)
{
    struct fixture *x = *state;
    static struct pass p[FENCE_ERASED_KEPT];
    uint64_t n = 0, last = 0;
    for (uint64_t boot = 0; boot < 3; boot++, last += FENCE_ERASED_KEPT) {
        memset(p, 0, sizeof p);
        for (uint64_t i = 0; i < FENCE_ERASED_KEPT; i++)
            erase_start(x, &p[i], 50 + boot, last + i + 1);
        sim_single_settle(&x->s);
        for (uint64_t i = 0; i < FENCE_ERASED_KEPT; i++) fence_erased(x->f, 1001, last + i + 1);
        sim_single_settle(&x->s);
        reboot(x, SIM_KILL);
    }
    for (uint64_t i = 1; i <= last; i++) n += fence_is_tombstoned(x->f, 1001, i);
    assert_int_equal(n, FENCE_ERASED_KEPT);
}

static void set_flag(void *arg)
{
    *(bool *)arg = true;
}

TEST(closing_waits_for_the_running_write)
{
    struct fixture *x = *state;
    struct pass p = { 0 };
    bool closed = false;
    pass_start(x, &p, 3, 50);
    fence_close(x->f, set_flag, &closed);
    assert_false(closed);
    sim_single_settle(&x->s);
    assert_true(closed);
    assert_int_equal(p.result, STATUS_OK);
}

TEST_FIXTURE(setup, teardown)
