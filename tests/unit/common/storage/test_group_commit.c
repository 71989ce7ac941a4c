/* One sync round for all files that have bytes to write. */
#include <stdio.h>
#include <stdlib.h>

#include "common/storage/group_commit.h"
#include "tests/lib/c/test.h"
#include "tests/sim/env/env_sim.h"

enum { MEMBERS = 40 };

struct member {
    struct commit_member m; /* first */
    struct fixture *f;
    struct env_file *file;
    char path[32];
    uint64_t position;
    struct slice piece[2];
    size_t rest_n; /* 1: it has a second entry, which is empty */
    unsigned wants, taken, done;
    enum status result;
    bool again; /* adds itself when it is done */
};

struct fixture {
    struct sim_single s;
    struct group_commit *gc;
    enum sync_mode mode;
    struct member members[MEMBERS];
    size_t done_n;
    size_t done_order[1000];
};

static size_t take(struct commit_member *m, struct env_file **file, uint64_t *position,
                   const struct slice **pieces)
{
    struct member *x = (struct member *)m;
    if (x->wants == 0) return 0;
    x->wants--;
    x->taken++;
    if (x->piece[0].n == 0) x->piece[0] = slice_of("0123456789", 10);
    *file = x->file;
    *position = x->position;
    *pieces = x->piece;
    return 1 + x->rest_n;
}

static void done(struct commit_member *m, enum status result)
{
    struct member *x = (struct member *)m;
    x->done++;
    x->result = result;
    if (result == STATUS_OK) x->position += x->piece[0].n;
    x->f->done_order[x->f->done_n++] = (size_t)(x - x->f->members);
    if (x->again) {
        x->again = false;
        group_commit_add(x->f->gc, m);
    }
}

static void start_call(void *arg)
{
    struct fixture *f = arg;
    assert_int_equal(group_commit_new(f->s.env, ".", f->mode, &f->gc), STATUS_OK);
    for (size_t i = 0; i < MEMBERS; i++) {
        struct member *x = &f->members[i];
        x->f = f;
        x->m = (struct commit_member){ .take = take, .done = done };
        snprintf(x->path, sizeof x->path, "file%02d", (int)i);
        assert_int_equal(env_file_open(f->s.env, x->path, ENV_OPEN_WRITE | ENV_OPEN_CREATE_OR_OPEN,
                                       &x->file),
                         STATUS_OK);
    }
    assert_int_equal(env_path_sync_folder(f->s.env, "."), STATUS_OK);
}

static struct fixture *fixture_new(enum sync_mode mode, bool syncfs_works)
{
    struct fixture *f = calloc(1, sizeof *f);
    struct sim_disk_opts opts = sim_disk_opts_default();
    opts.syncfs_reports_errors = syncfs_works;
    opts.kind = syncfs_works ? ENV_FS_EXT4 : ENV_FS_OTHER;
    f->mode = mode;
    f->s = sim_single_new(1, NULL, &opts);
    assert_true(sim_process_call(f->s.process, start_call, f));
    return f;
}

static void fixture_free(struct fixture *f)
{
    if (sim_process_is_alive(f->s.process)) {
        for (size_t i = 0; i < MEMBERS; i++) env_file_close(f->members[i].file);
        group_commit_free(f->gc);
        assert_int_equal(sim_process_exit(f->s.process), 0);
    }
    sim_single_free(&f->s);
    free(f);
}

struct add_call {
    struct fixture *f;
    size_t from, n;
};

static void add_call(void *arg)
{
    struct add_call *call = arg;
    for (size_t i = call->from; i < call->from + call->n; i++) {
        call->f->members[i].wants++;
        group_commit_add(call->f->gc, &call->f->members[i].m);
        group_commit_add(call->f->gc, &call->f->members[i].m); /* idempotent */
    }
}

/* In one turn. */
static void add(struct fixture *f, size_t from, size_t n)
{
    struct add_call call = { f, from, n };
    sim_process_call(f->s.process, add_call, &call);
}

static struct group_commit_stats stats_of(struct fixture *f)
{
    struct group_commit_stats stats;
    group_commit_stats(f->gc, &stats);
    return stats;
}

static void settle(struct fixture *f)
{
    sim_run_until_idle(f->s.sim, 600000);
}

static void add_large_call(void *arg)
{
    struct add_call *call = arg;
    for (size_t i = call->from; i < call->from + call->n; i++) {
        struct member *x = &call->f->members[i];
        x->wants++;
        group_commit_add(call->f->gc, &x->m); /* It was small at first. */
        group_commit_add_large(call->f->gc, &x->m);
        group_commit_add_large(call->f->gc, &x->m);
    }
}

static void add_large(struct fixture *f, size_t from, size_t n)
{
    sim_process_call(f->s.process, add_large_call, &(struct add_call){ f, from, n });
}

/* ---- */

TEST(members_of_one_turn_share_a_round_and_hear_in_order)
{
    struct fixture *f = fixture_new(SYNC_AUTO, true);
    add(f, 3, 1);
    /* while that round runs the others gather */
    add(f, 10, 20);
    add(f, 0, 3);
    settle(f);
    struct group_commit_stats stats = stats_of(f);
    assert_int_equal(stats.rounds, 2);
    assert_int_equal(stats.members, 24);
    assert_int_equal(f->done_n, 24);
    assert_int_equal(f->done_order[0], 3);
    for (size_t i = 0; i < 20; i++) assert_int_equal(f->done_order[1 + i], 10 + i);
    assert_int_equal(f->done_order[21], 0);
    assert_int_equal(f->members[10].taken, 1);
    fixture_free(f);
}

TEST(what_was_told_is_durable)
{
    for (int mode = SYNC_AUTO; mode <= SYNC_FILESYSTEM; mode++) {
        for (size_t n = 1; n <= MEMBERS; n += 13) {
            struct fixture *f = fixture_new((enum sync_mode)mode, true);
            add(f, 0, n);
            settle(f);
            assert_int_equal(f->done_n, n);
            for (size_t i = 0; i < n; i++) {
                size_t size;
                uint8_t *at = sim_disk_read_durable(f->s.disk, f->members[i].path, &size);
                assert_non_null(at);
                assert_int_equal(size, 10);
                free(at);
            }
            fixture_free(f);
        }
    }
}

TEST(one_file_is_synced_by_itself_and_many_by_one_call)
{
    struct fixture *f = fixture_new(SYNC_AUTO, true);
    add(f, 0, 1);
    settle(f);
    assert_int_equal(sim_disk_ops(f->s.disk, SIM_OP_SYNC), 1);
    assert_int_equal(sim_disk_ops(f->s.disk, SIM_OP_SYNCFS), 0);
    add(f, 0, 2);
    settle(f);
    add(f, 0, 40);
    settle(f);
    assert_int_equal(sim_disk_ops(f->s.disk, SIM_OP_SYNC), 1);
    assert_int_equal(sim_disk_ops(f->s.disk, SIM_OP_SYNCFS), 2);
    assert_true(stats_of(f).using_syncfs);
    fixture_free(f);
}

/* A mount or a link below the data folder: the one call says OK and does nothing for them. */
TEST(files_on_another_disk_are_synced_by_themselves)
{
    struct fixture *f = fixture_new(SYNC_AUTO, true);
    f->members[3].m.is_elsewhere = f->members[7].m.is_elsewhere = true;
    add(f, 0, 10);
    settle(f);
    assert_int_equal(sim_disk_ops(f->s.disk, SIM_OP_SYNCFS), 1);
    assert_int_equal(sim_disk_ops(f->s.disk, SIM_OP_SYNC), 2);
    fixture_free(f);
}

TEST(syncfs_is_not_used_where_it_may_hide_errors)
{
    for (int mode = SYNC_AUTO; mode <= SYNC_FILESYSTEM; mode++) {
        struct fixture *f = fixture_new((enum sync_mode)mode, false);
        add(f, 0, 30);
        settle(f);
        assert_int_equal(sim_disk_ops(f->s.disk, SIM_OP_SYNCFS), 0);
        assert_int_equal(sim_disk_ops(f->s.disk, SIM_OP_SYNC), 30);
        assert_false(stats_of(f).using_syncfs);
        assert_int_equal(sim_process_trace_count(f->s.process, "sync=filesystem is unsafe"),
                         mode == SYNC_FILESYSTEM);
        fixture_free(f);
    }
    struct fixture *f = fixture_new(SYNC_FILE, true);
    add(f, 0, 30);
    settle(f);
    assert_int_equal(sim_disk_ops(f->s.disk, SIM_OP_SYNCFS), 0);
    fixture_free(f);
}

TEST(a_failed_syncfs_is_asked_of_each_file_once)
{
    /* of somebody else's file: ours are sound, life goes on */
    struct fixture *f = fixture_new(SYNC_AUTO, true);
    sim_disk_fail_next(f->s.disk, SIM_OP_SYNCFS, NULL, 1, SIM_FAULT_IO, 2);
    add(f, 0, 5);
    settle(f);
    assert_true(sim_process_is_alive(f->s.process));
    assert_int_equal(f->done_n, 5);
    assert_int_equal(sim_disk_ops(f->s.disk, SIM_OP_SYNC), 5);
    fixture_free(f);

    /* of ours: the end */
    f = fixture_new(SYNC_AUTO, true);
    sim_disk_fail_next(f->s.disk, SIM_OP_WRITE, "file02", 1, SIM_FAULT_WRITEBACK, 0);
    add(f, 0, 5);
    settle(f);
    assert_false(sim_process_is_alive(f->s.process));
    assert_int_equal(f->done_n, 0);
    assert_non_null(strstr(sim_process_fatal(f->s.process), "fdatasync failed"));
    fixture_free(f);
}

TEST(any_failed_fdatasync_of_a_round_is_the_end)
{
    for (uint32_t nth = 1; nth <= 30; nth++) {
        struct fixture *f = fixture_new(SYNC_FILE, true);
        sim_disk_fail_next(f->s.disk, SIM_OP_SYNC, NULL, nth, SIM_FAULT_IO, 1);
        add(f, 0, 30);
        settle(f);
        assert_false(sim_process_is_alive(f->s.process));
        assert_int_equal(f->done_n, 0);
        fixture_free(f);
    }
}

TEST(no_room_is_told_to_its_member_alone)
{
    struct fixture *f = fixture_new(SYNC_AUTO, true);
    sim_disk_fail_next(f->s.disk, SIM_OP_WRITE, "file03", 1, SIM_FAULT_FULL, 0);
    add(f, 0, 6);
    settle(f);
    for (size_t i = 0; i < 6; i++)
        assert_int_equal(f->members[i].result, i == 3 ? STATUS_DISK_FULL : STATUS_OK);
    fixture_free(f);
}

TEST(a_member_may_add_itself_when_it_is_done)
{
    struct fixture *f = fixture_new(SYNC_AUTO, true);
    f->members[0].again = true;
    f->members[0].wants = 1;
    add(f, 0, 3);
    settle(f);
    assert_int_equal(f->members[0].done, 2);
    assert_int_equal(stats_of(f).rounds, 2);
    fixture_free(f);
}

static void remove_call(void *arg)
{
    struct fixture *f = arg;
    group_commit_remove(&f->members[1].m);
}

TEST(a_member_taken_out_of_the_gathering_round_is_not_asked)
{
    struct fixture *f = fixture_new(SYNC_AUTO, true);
    add(f, 0, 1);
    add(f, 1, 2);
    sim_process_call(f->s.process, remove_call, f);
    settle(f);
    assert_int_equal(f->members[1].taken, 0);
    assert_int_equal(f->members[2].done, 1);
    fixture_free(f);
}

TEST(a_round_far_beyond_its_usual_time_turns_syncfs_off_for_a_minute)
{
    struct fixture *f = fixture_new(SYNC_AUTO, true);
    for (int i = 0; i < 20; i++) {
        add(f, 0, 8);
        settle(f);
    }
    assert_int_equal(sim_disk_ops(f->s.disk, SIM_OP_SYNCFS), 20);
    sim_disk_fail_next(f->s.disk, SIM_OP_SYNCFS, NULL, 1, SIM_FAULT_HANG, 3000);
    add(f, 0, 8);
    settle(f);
    assert_false(stats_of(f).using_syncfs);
    assert_int_equal(f->members[0].done, 21); /* late, and fine */
    add(f, 0, 8);
    settle(f);
    assert_int_equal(sim_disk_ops(f->s.disk, SIM_OP_SYNCFS), 21);
    sim_run_for(f->s.sim, 61000);
    add(f, 0, 8);
    settle(f);
    assert_int_equal(sim_disk_ops(f->s.disk, SIM_OP_SYNCFS), 22);
    fixture_free(f);
}

static void run_delayed_round(struct fixture *f, unsigned delay_ms)
{
    sim_disk_fail_next(f->s.disk, SIM_OP_SYNCFS, NULL, 1, SIM_FAULT_HANG, delay_ms);
    add(f, 0, 8);
    settle(f);
}

TEST(round_that_is_slow_only_for_its_own_bytes_keeps_syncfs_on)
{
    static uint8_t flush[1 << 20];
    struct fixture *f = fixture_new(SYNC_AUTO, true);
    add(f, 0, 8);
    settle(f);
    for (size_t i = 0; i < 8; i++) f->members[i].piece[0] = slice_of(flush, sizeof flush);
    run_delayed_round(f, 200);
    assert_true(stats_of(f).using_syncfs);
    run_delayed_round(f, 3000);
    assert_int_equal(sim_disk_ops(f->s.disk, SIM_OP_SYNC), 0);
    assert_false(stats_of(f).using_syncfs);
    fixture_free(f);
}

TEST(a_stamp_is_covered_by_a_later_syncfs_and_not_after_a_failed_one)
{
    struct fixture *f = fixture_new(SYNC_AUTO, true);
    add(f, 0, 4);
    uint64_t early = group_commit_stamp(f->gc); /* in the middle of a round: it does not count */
    settle(f);
    assert_int_equal(f->done_n, 4);
    add(f, 0, 1); /* one file: no syncfs */
    settle(f);
    assert_false(group_commit_covers(f->gc, early));
    add(f, 0, 4);
    settle(f);
    assert_true(group_commit_covers(f->gc, early));
    uint64_t stamp = group_commit_stamp(f->gc);
    assert_false(group_commit_covers(f->gc, stamp));
    sim_disk_fail_next(f->s.disk, SIM_OP_SYNCFS, NULL, 1, SIM_FAULT_IO, 2);
    add(f, 0, 4);
    settle(f);
    add(f, 0, 4);
    settle(f);
    assert_false(group_commit_covers(f->gc, stamp)); /* whose page it was nobody knows */
    fixture_free(f);
}

/* ---- medium appends ---- */

static void set_medium(struct fixture *f, size_t n, uint64_t bytes, size_t entries)
{
    for (size_t i = 0; i < n; i++) {
        f->members[i].m.medium_bytes = bytes;
        f->members[i].rest_n = entries - 1;
    }
}

TEST(medium_appends_are_written_back_together_and_then_synced_one_by_one)
{
    struct fixture *f = fixture_new(SYNC_AUTO, true);
    set_medium(f, 12, 16 << 10, 1);
    add(f, 0, 12);
    settle(f);
    assert_int_equal(sim_disk_ops(f->s.disk, SIM_OP_SYNCFS), 0);
    assert_int_equal(sim_disk_ops(f->s.disk, SIM_OP_WRITEBACK), 2 * 12);
    for (size_t i = 0; i < 12; i++) {
        size_t n = 0;
        (void)sim_disk_peek_durable(f->s.disk, f->members[i].path, &n);
        assert_int_equal(n, 10);
    }
    add(f, 0, MEMBERS); /* Most of these are flushes. */
    settle(f);
    assert_int_equal(sim_disk_ops(f->s.disk, SIM_OP_SYNCFS), 1);
    fixture_free(f);
}

TEST(flushes_are_not_written_back_all_at_once)
{
    struct fixture *f = fixture_new(SYNC_FILE, true);
    for (size_t i = 0; i < MEMBERS; i++) f->members[i].m.is_flush = i > 0;
    add(f, 0, MEMBERS);
    settle(f);
    assert_int_equal(sim_disk_ops(f->s.disk, SIM_OP_WRITEBACK), 0);
    assert_int_equal(sim_disk_ops(f->s.disk, SIM_OP_SYNC), MEMBERS);
    fixture_free(f);
}

TEST(write_error_that_the_wait_for_writeback_consumes_stops_the_process)
{
    struct fixture *f = fixture_new(SYNC_FILE, true);
    sim_disk_fail_next(f->s.disk, SIM_OP_WRITE, "file02", 1, SIM_FAULT_WRITEBACK, 0);
    add(f, 0, 5);
    settle(f);
    assert_false(sim_process_is_alive(f->s.process));
    assert_int_equal(f->done_n, 0);
    assert_non_null(strstr(sim_process_fatal(f->s.process), "sync_file_range failed"));
    fixture_free(f);
}

/* Rounds of three medium appends have taken about 40 ms, so the next one may linger for 20. */
static struct fixture *fixture_after_slow_round(size_t entries)
{
    struct fixture *f = fixture_new(SYNC_AUTO, true);
    sim_disk_fail_next(f->s.disk, SIM_OP_SYNC, NULL, 1, SIM_FAULT_HANG, 40);
    set_medium(f, 3, 16 << 10, entries);
    add(f, 0, 3);
    settle(f);
    return f;
}

TEST(round_lingers_for_half_its_usual_time_while_producers_refill_their_windows)
{
    struct fixture *f = fixture_after_slow_round(2);
    add(f, 0, 1);
    sim_run_for(f->s.sim, 15);
    add(f, 1, 2);
    assert_int_equal(f->members[0].taken, 1);
    sim_run_for(f->s.sim, 15);
    assert_int_equal(f->members[0].taken, 2);
    settle(f);
    assert_int_equal(stats_of(f).rounds, 2);
    fixture_free(f);
}

TEST(round_stops_lingering_when_the_windows_are_full_or_another_kind_of_write_waits)
{
    struct fixture *f = fixture_after_slow_round(2);
    add(f, 0, 3);
    set_medium(f, 3, 80 << 10, 2);
    add(f, 0, 1);
    assert_int_equal(f->members[2].taken, 2);
    settle(f);
    fixture_free(f);

    f = fixture_after_slow_round(2);
    add(f, 0, 1);
    add(f, 10, 1);
    assert_int_equal(f->members[10].taken, 1);
    settle(f);
    fixture_free(f);
}

TEST(producer_with_one_request_in_flight_does_not_linger)
{
    struct fixture *f = fixture_after_slow_round(1);
    add(f, 0, 1);
    assert_int_equal(f->members[0].taken, 2);
    settle(f);
    fixture_free(f);
}

/* ---- large appends ---- */

TEST(eight_large_appends_run_at_once_and_the_others_follow)
{
    struct fixture *f = fixture_new(SYNC_AUTO, true);
    sim_disk_fail_always(f->s.disk, SIM_OP_WRITE, "file*", SIM_FAULT_HANG, 1000);
    add_large(f, 0, 20);
    sim_run_for(f->s.sim, 500);
    assert_int_equal(sim_disk_ops(f->s.disk, SIM_OP_WRITE), 8);
    group_commit_remove(&f->members[19].m);
    settle(f);
    assert_int_equal(f->done_n, 19);
    assert_int_equal(stats_of(f).syncs, 19);
    assert_false(group_commit_covers(f->gc, 0));
    fixture_free(f);
}

TEST(parallel_appends_that_were_reported_survive_a_power_loss_at_every_operation)
{
    bool has_crashed = true;
    for (uint64_t operation = 1; has_crashed; operation++) {
        struct fixture *f = fixture_new(SYNC_FILE, true);
        sim_disk_options(f->s.disk)->loss = SIM_LOSS_ALL;
        sim_disk_crash_at(f->s.disk, operation, SIM_POWER_LOSS);
        add_large(f, 0, 20);
        add(f, 20, 4);
        settle(f);
        for (size_t i = 0; i < f->done_n; i++) {
            size_t n = 0;
            (void)sim_disk_peek_durable(f->s.disk, f->members[f->done_order[i]].path, &n);
            assert_int_equal(n, 10);
        }
        has_crashed = !sim_process_is_alive(f->s.process);
        assert_true(has_crashed || f->done_n == 24);
        fixture_free(f);
    }
}

TEST(hung_large_append_shows_in_the_age_while_other_writes_finish)
{
    struct fixture *f = fixture_new(SYNC_AUTO, true);
    sim_disk_fail_next(f->s.disk, SIM_OP_SYNC, "file01", 1, SIM_FAULT_HANG, 60000);
    add_large(f, 0, 12);
    add(f, 20, 1);
    sim_run_for(f->s.sim, 10000);
    assert_int_equal(f->done_n, 12);
    add_large(f, 0, 1);
    add(f, 20, 1);
    assert_true(group_commit_age_us(f->gc) >= 9000000);
    settle(f);
    assert_int_equal(group_commit_age_us(f->gc), 0);
    fixture_free(f);
}

TEST(age_includes_the_time_in_which_large_appends_queue_for_a_slow_disk)
{
    struct fixture *f = fixture_new(SYNC_AUTO, true);
    sim_disk_fail_always(f->s.disk, SIM_OP_WRITE, "file*", SIM_FAULT_HANG, 2000);
    add_large(f, 0, MEMBERS);
    sim_run_for(f->s.sim, 7000);
    assert_in_range(group_commit_age_us(f->gc), 6000000, 8000000);
    add_large(f, 0, 16);
    sim_run_for(f->s.sim, 4000); /* Only the later ones are left. */
    assert_in_range(group_commit_age_us(f->gc), 1, 4000000);
    settle(f);
    assert_int_equal(f->done_n, MEMBERS + 16);
    fixture_free(f);
}

static unsigned aligned_allocations;

void *aligned_alloc(size_t alignment, size_t size)
{
    void *bytes = NULL;
    aligned_allocations++;
    return posix_memalign(&bytes, alignment, size) == 0 ? bytes : NULL;
}

TEST(large_appends_keep_their_buffers_until_the_load_ends)
{
    static uint8_t batch[256 << 10];
    struct fixture *f = fixture_new(SYNC_AUTO, true);
    for (size_t i = 0; i < 3; i++) {
        f->members[i].piece[0] = slice_of(batch, sizeof batch);
        f->members[i].m.is_cold = true;
    }
    aligned_allocations = 0;
    for (int round = 0; round < 4; round++) {
        add_large(f, 0, 3);
        sim_run_for(f->s.sim, 600);
        assert_int_equal(aligned_allocations, 3);
    }
    sim_run_for(f->s.sim, 1000);
    add_large(f, 0, 3);
    settle(f);
    assert_int_equal(aligned_allocations, 6);
    fixture_free(f);
}

TEST(large_append_reports_a_full_disk_and_stops_the_process_after_a_failed_sync)
{
    struct fixture *f = fixture_new(SYNC_AUTO, true);
    sim_disk_fail_next(f->s.disk, SIM_OP_WRITE, "file01", 1, SIM_FAULT_FULL, 0);
    add_large(f, 0, 2);
    settle(f);
    assert_int_equal(f->members[0].result, STATUS_OK);
    assert_int_equal(f->members[1].result, STATUS_DISK_FULL);
    sim_disk_fail_next(f->s.disk, SIM_OP_SYNC, "file02", 1, SIM_FAULT_IO, 1);
    add_large(f, 2, 1);
    settle(f);
    assert_false(sim_process_is_alive(f->s.process));
    assert_int_equal(f->members[2].done, 0);
    fixture_free(f);
}
