/* Terms, votes and durable ends of all replicas of a process, in one file. */
#include <stdio.h>
#include <stdlib.h>

#include "common/storage/hard_state.h"
#include "common/storage/hard_state_ends.h"
#include "tests/lib/c/test.h"
#include "tests/sim/env/env_sim.h"
#include "tests/unit/common/storage/flips.h"

#define PATH "hard-states"

enum { PUTS_MAX = 4000 };

struct fixture {
    struct sim_single s;
    struct hard_state *hs;
    enum status opened;
    bool may_create;
    struct err err;
    struct hard_state_put puts[PUTS_MAX];
    size_t put_n, told_n, ends;
};

static void open_call(void *arg)
{
    struct fixture *f = arg;
    f->hs = NULL;
    f->err.text[0] = '\0';
    f->opened = hard_state_open(f->s.env, PATH, f->may_create, &f->hs, &f->err);
}

static struct fixture *fixture_new(uint64_t seed)
{
    struct fixture *f = calloc(1, sizeof *f);
    f->s = sim_single_new(seed, NULL, NULL);
    f->may_create = true;
    sim_process_call(f->s.process, open_call, f);
    assert_int_equal(f->opened, STATUS_OK);
    f->may_create = false;
    return f;
}

static void close_call(void *arg)
{
    struct fixture *f = arg;
    hard_state_close(f->hs);
    f->hs = NULL;
}

static void fixture_free(struct fixture *f)
{
    if (f->hs != NULL && sim_process_is_alive(f->s.process))
        sim_process_call(f->s.process, close_call, f);
    sim_single_free(&f->s);
    free(f);
}

static enum status reopen(struct fixture *f, enum sim_crash how)
{
    if (sim_process_is_alive(f->s.process)) sim_process_crash(f->s.process, how);
    f->s.env = sim_process_restart(f->s.process);
    if (!sim_process_call(f->s.process, open_call, f)) return STATUS_CANCELED;
    return f->opened;
}

struct put_call {
    struct fixture *f;
    uint64_t replica;
    uint32_t term;
};

static struct fixture *putting; /* the callback only has the put */

static void on_told(struct hard_state_put *put)
{
    assert_ptr_equal(put, &putting->puts[putting->told_n]); /* in order */
    putting->told_n++;
}

static void put_call(void *arg)
{
    struct put_call *call = arg;
    struct fixture *f = call->f;
    putting = f;
    struct hard_state_value value = { call->term, call->replica + 1, 100 * call->term };
    assert_true(f->put_n < PUTS_MAX);
    hard_state_put(f->hs, 1000 + call->replica, call->replica, value, &f->puts[f->put_n++],
                   on_told);
}

static void put(struct fixture *f, uint64_t replica, uint32_t term)
{
    struct put_call call = { f, replica, term };
    if (sim_process_is_alive(f->s.process)) sim_process_call(f->s.process, put_call, &call);
}

static void settle(struct fixture *f)
{
    if (sim_process_is_alive(f->s.process)) sim_run_until_idle(f->s.sim, 60000);
}

static uint32_t term_of(struct fixture *f, uint64_t replica)
{
    struct hard_state_value value;
    enum status s = hard_state_get(f->hs, 1000 + replica, replica, &value);
    if (s == STATUS_NOT_FOUND) return 0;
    assert_int_equal(s, STATUS_OK);
    assert_int_equal(value.vote, replica + 1);
    assert_int_equal(value.durable_end, 100 * value.term);
    return value.term;
}

TEST(what_was_told_is_there_after_a_power_loss)
{
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct fixture *f = fixture_new(seed);
        put(f, 1, 5);
        put(f, 2, 6);
        put(f, 1, 7);
        settle(f);
        assert_int_equal(f->told_n, 3);
        assert_int_equal(reopen(f, SIM_POWER_LOSS), STATUS_OK);
        assert_int_equal(term_of(f, 1), 7);
        assert_int_equal(term_of(f, 2), 6);
        assert_int_equal(term_of(f, 3), 0);
        fixture_free(f);
    }
}

TEST(a_thousand_elections_cost_one_sync_or_two)
{
    struct fixture *f = fixture_new(1);
    for (uint64_t i = 0; i < 1000; i++) put(f, i, 1);
    settle(f);
    uint64_t before = sim_disk_ops(f->s.disk, SIM_OP_SYNC);
    /* all in one turn, as a dead process's followers do it */
    for (uint64_t i = 0; i < 1000; i++) {
        struct put_call call = { f, i, 2 };
        put_call(&call);
    }
    settle(f);
    assert_int_equal(f->told_n, 2000);
    assert_int_equal(sim_disk_ops(f->s.disk, SIM_OP_SYNC) - before, 1);
    assert_int_equal(reopen(f, SIM_POWER_LOSS), STATUS_OK);
    for (uint64_t i = 0; i < 1000; i++) assert_int_equal(term_of(f, i), 2);
    fixture_free(f);
}

TEST(puts_of_one_replica_become_durable_in_order)
{
    /* crash at every operation: the term found is at least the last one told, and one that was put */
    for (uint64_t seed = 0; seed < 12; seed++) {
        for (uint64_t n = 1; n < 30; n++) {
            struct fixture *f = fixture_new(seed);
            sim_disk_crash_at(f->s.disk, n, SIM_POWER_LOSS);
            uint32_t told = 0;
            for (uint32_t term = 1; term <= 9; term++) {
                put(f, 1, term);
                if (term % 3 == 0) put(f, 500 + term, term);
                if (term % 2 == 0) settle(f);
                if (sim_process_is_alive(f->s.process) && f->told_n == f->put_n) told = term;
                if (term % 4 == 0) sim_run_for(f->s.sim, 1100); /* the twin is refreshed */
            }
            settle(f);
            sim_disk_crash_at(f->s.disk, 0, SIM_KILL);
            assert_int_equal(reopen(f, SIM_KILL), STATUS_OK);
            uint32_t found = term_of(f, 1);
            assert_true(found >= told && found <= 9);
            fixture_free(f);
        }
    }
}

TEST(more_replicas_than_the_file_has_room_for_make_it_grow)
{
    struct fixture *f = fixture_new(1);
    for (uint64_t i = 0; i < 3000; i++) put(f, i, 3);
    settle(f);
    assert_int_equal(f->told_n, 3000);
    assert_int_equal(reopen(f, SIM_POWER_LOSS), STATUS_OK);
    for (uint64_t i = 0; i < 3000; i++) assert_int_equal(term_of(f, i), 3);
    fixture_free(f);
}

static void probe_call(void *arg)
{
    hard_state_probe(((struct fixture *)arg)->hs, false);
}

static void age_call(void *arg)
{
    hard_state_probe(((struct fixture *)arg)->hs, true);
}

static void pulses(struct fixture *f, int n, void (*call)(void *arg))
{
    for (int i = 0; i < n; i++) {
        sim_process_call(f->s.process, call, f);
        sim_run_for(f->s.sim, 1000);
    }
}

TEST(its_age_never_falls)
{
    struct fixture *f = fixture_new(1);
    assert_true(hard_state_age(f->hs) > 0);
    for (uint64_t i = 0; i < 1000; i++) { /* beyond the room that it has, too */
        put(f, i, 1);
        if (i % 100 != 0) continue;
        uint64_t before = hard_state_age(f->hs);
        settle(f);
        pulses(f, 3, age_call);
        uint64_t told = hard_state_age(f->hs);
        assert_true(told > before);
        sim_disk_flip(f->s.disk, PATH, i / 100 % 2 * 4096 + 100, 1); /* either twin */
        assert_int_equal(reopen(f, SIM_POWER_LOSS), STATUS_OK);
        assert_true(hard_state_age(f->hs) >= told);
    }
    settle(f);
    fixture_free(f);
}

TEST(an_age_is_told_when_both_twins_have_it)
{
    for (uint64_t twin = 0; twin < 2; twin++) {
        struct fixture *f = fixture_new(1);
        pulses(f, 3, age_call);
        sim_disk_options(f->s.disk)->loss = SIM_LOSS_ALL;
        sim_disk_crash_at(f->s.disk, 1, SIM_POWER_LOSS);
        sim_process_call(f->s.process, age_call, f);
        uint64_t told = hard_state_age(f->hs);
        sim_run_for(f->s.sim, 1000);
        sim_disk_flip(f->s.disk, PATH, twin * 4096 + 100, 1);
        assert_int_equal(reopen(f, SIM_POWER_LOSS), STATUS_OK);
        assert_true(hard_state_age(f->hs) >= told);
        fixture_free(f);
    }
}

TEST(it_ages_while_votes_keep_the_disk_busy)
{
    struct fixture *f = fixture_new(1);
    uint64_t age = hard_state_age(f->hs);
    sim_disk_fail_always(f->s.disk, SIM_OP_SYNC, NULL, SIM_FAULT_HANG, 300);
    for (uint32_t tenth = 1; tenth <= 100; tenth++) {
        put(f, 1, tenth);
        sim_run_for(f->s.sim, 100);
        if (tenth % 10 == 0) sim_process_call(f->s.process, age_call, f);
    }
    assert_true(hard_state_age(f->hs) >= age + 8);
    settle(f);
    fixture_free(f);
}

TEST(neither_starts_nor_votes_nor_other_pulses_make_it_older)
{
    struct fixture *f = fixture_new(1);
    uint64_t age = hard_state_age(f->hs);
    for (uint32_t term = 1; term < 5; term++) {
        put(f, 1, term);
        pulses(f, 3, probe_call);
        assert_int_equal(reopen(f, SIM_KILL), STATUS_OK);
    }
    assert_int_equal(hard_state_age(f->hs), age);
    fixture_free(f);
}

TEST(a_file_that_cannot_grow_lets_the_others_vote)
{
    struct fixture *f = fixture_new(1);
    for (uint64_t i = 0; i < 447; i++) put(f, i, 3); /* what the first file holds */
    settle(f);
    size_t told = f->told_n;
    assert_int_equal(told, 447);
    sim_disk_set_others(f->s.disk, sim_disk_options(f->s.disk)->size_bytes);
    put(f, 5, 4);
    settle(f);
    assert_int_equal(f->told_n, told + 1);
    put(f, 9999, 4);
    sim_run_for(f->s.sim, 5000);
    assert_int_equal(f->told_n, told + 1);
    sim_disk_set_others(f->s.disk, 0);
    sim_disk_fail_always(f->s.disk, SIM_OP_CREATE, NULL, SIM_FAULT_DENIED, 0); /* no descriptor */
    sim_run_for(f->s.sim, 3000);
    assert_int_equal(f->told_n, told + 1);
    sim_disk_heal(f->s.disk);
    sim_run_for(f->s.sim, 2000);
    assert_int_equal(f->told_n, told + 2);
    assert_int_equal(reopen(f, SIM_POWER_LOSS), STATUS_OK);
    assert_int_equal(term_of(f, 9999), 4);
    assert_int_equal(term_of(f, 5), 4);
    fixture_free(f);
}

static void forget_call(void *arg)
{
    struct put_call *call = arg;
    hard_state_forget(call->f->hs, 1000 + call->replica, call->replica);
}

TEST(a_forgotten_replicas_room_is_used_again)
{
    struct fixture *f = fixture_new(1);
    for (uint64_t i = 0; i < 300; i++) put(f, i, 1);
    settle(f);
    size_t n, m;
    free(sim_disk_read(f->s.disk, PATH, &n));
    for (uint64_t i = 0; i < 300; i++) {
        struct put_call call = { f, i, 0 };
        sim_process_call(f->s.process, forget_call, &call);
    }
    for (uint64_t i = 1000; i < 1300; i++) put(f, i, 2);
    settle(f);
    free(sim_disk_read(f->s.disk, PATH, &m));
    assert_int_equal(n, m);
    assert_int_equal(reopen(f, SIM_POWER_LOSS), STATUS_OK);
    assert_int_equal(term_of(f, 7), 0);
    assert_int_equal(term_of(f, 1007), 2);
    fixture_free(f);
}

TEST(a_failed_sync_ends_the_process_and_the_next_start_writes_anew)
{
    for (uint64_t kept = 1; kept <= 3; kept++) {
        struct fixture *f = fixture_new(kept);
        put(f, 1, 4);
        settle(f);
        sim_disk_fail_next(f->s.disk, SIM_OP_SYNC, PATH, 1, SIM_FAULT_IO, kept);
        put(f, 1, 5);
        settle(f);
        assert_false(sim_process_is_alive(f->s.process));
        assert_int_equal(f->told_n, 1);
        /* the cache says 5, the disk perhaps 4; whatever the start answers holds from now on */
        assert_int_equal(reopen(f, SIM_KILL), STATUS_OK);
        uint32_t answered = term_of(f, 1);
        assert_true(answered == 4 || answered == 5);
        assert_int_equal(reopen(f, SIM_POWER_LOSS), STATUS_OK);
        assert_int_equal(term_of(f, 1), answered);
        fixture_free(f);
    }
}

TEST(a_start_may_crash_anywhere)
{
    for (uint64_t seed = 0; seed < 10; seed++) {
        for (uint64_t n = 1; n < 8; n++) {
            struct fixture *f = fixture_new(seed);
            put(f, 1, 4);
            put(f, 200, 5);
            settle(f);
            sim_process_crash(f->s.process, SIM_POWER_LOSS);
            f->s.env = sim_process_restart(f->s.process);
            sim_disk_crash_at(f->s.disk, n, SIM_POWER_LOSS);
            sim_process_call(f->s.process, open_call, f);
            sim_disk_crash_at(f->s.disk, 0, SIM_KILL);
            assert_int_equal(reopen(f, SIM_POWER_LOSS), STATUS_OK);
            assert_int_equal(term_of(f, 1), 4);
            assert_int_equal(term_of(f, 200), 5);
            fixture_free(f);
        }
    }
}

/* ---- damage ---- */

static void expect_no_loss(const uint8_t *bytes, size_t n, size_t flipped)
{
    struct fixture *g = calloc(1, sizeof *g);
    g->s = sim_single_new(1, NULL, NULL);
    sim_disk_put(g->s.disk, PATH, bytes, n);
    sim_disk_flip(g->s.disk, PATH, flipped, flip_bit(flipped));
    sim_process_call(g->s.process, open_call, g);
    assert_int_equal(g->opened, STATUS_OK);
    assert_int_equal(term_of(g, 1), 5);
    assert_int_equal(term_of(g, 149), 4);
    fixture_free(g);
}

TEST(any_flipped_byte_of_one_twin_is_no_loss)
{
    struct fixture *f = fixture_new(1);
    for (uint64_t i = 0; i < 150; i++) put(f, i, 4); /* two blocks */
    settle(f);
    put(f, 1, 5);
    settle(f);
    sim_run_for(f->s.sim, 3000); /* both twins say the same */
    size_t n;
    uint8_t *bytes = sim_disk_read(f->s.disk, PATH, &n);
    sim_process_crash(f->s.process, SIM_KILL);
    bool is_quick = flip_turns() == 1; /* then not each of the many that are alike */
    for (flips.turn = 0; flips.turn < flip_turns(); flips.turn++)
        for (size_t at = 0; at < 4 * 4096; at += is_quick && at % 4096 >= 80 ? 37 : 1)
            expect_no_loss(bytes, n, at);
    flips_tell("hard-states");
    free(bytes);
    fixture_free(f);
}

TEST(both_twins_get_a_vote_though_others_vote_without_a_pause)
{
    for (uint64_t twin = 0; twin < 2; twin++) {
        struct fixture *f = fixture_new(1);
        for (uint64_t i = 0; i < 150; i++) put(f, i, 4); /* two blocks */
        settle(f);
        sim_run_for(f->s.sim, 3000);
        put(f, 149, 5);
        for (uint32_t term = 5; term < 15; term++) {
            put(f, 1, term);
            sim_run_for(f->s.sim, 300);
        }
        sim_process_crash(f->s.process, SIM_KILL);
        sim_disk_flip(f->s.disk, PATH, (2 + twin) * 4096 + 100, 1);
        assert_int_equal(reopen(f, SIM_POWER_LOSS), STATUS_OK);
        assert_int_equal(term_of(f, 149), 5);
        fixture_free(f);
    }
}

TEST(a_block_with_no_whole_twin_makes_unknown_replicas_faulty_for_good)
{
    struct fixture *f = fixture_new(1);
    struct hard_state_value value;
    for (uint64_t i = 0; i < 150; i++) put(f, i, 4);
    settle(f);
    sim_process_crash(f->s.process, SIM_KILL);
    sim_disk_flip(f->s.disk, PATH, 100, 1);
    sim_disk_flip(f->s.disk, PATH, 4096 + 100, 1);
    for (int start = 0; start < 3; start++) {
        assert_int_equal(reopen(f, SIM_POWER_LOSS), STATUS_OK);
        assert_int_equal(hard_state_get(f->hs, 1000, 0, &value), STATUS_FAULTY);
        assert_int_equal(hard_state_get(f->hs, 4711, 0, &value), STATUS_FAULTY);
        assert_int_equal(term_of(f, 149), 4); /* in the other block */
    }
    /* a replica that is made now is known from its first put on */
    put(f, 700, 1);
    settle(f);
    assert_int_equal(reopen(f, SIM_POWER_LOSS), STATUS_OK);
    assert_int_equal(term_of(f, 700), 1);
    fixture_free(f);
}

TEST(a_twin_that_cannot_be_read_is_no_loss)
{
    struct fixture *f = fixture_new(1);
    struct hard_state_value value;
    for (uint64_t i = 0; i < 150; i++) put(f, i, 4);
    settle(f);
    sim_run_for(f->s.sim, 3000); /* both say the same */
    sim_process_crash(f->s.process, SIM_KILL);
    for (unsigned twin = 0; twin < 2; twin++) {
        sim_disk_break(f->s.disk, PATH, twin * 4096, 4096);
        assert_int_equal(reopen(f, SIM_KILL), STATUS_OK);
        for (uint64_t i = 0; i < 150; i++) assert_int_equal(term_of(f, i), 4);
        sim_process_crash(f->s.process, SIM_KILL);
    }
    sim_disk_break(f->s.disk, PATH, 0, 2 * 4096);
    assert_int_equal(reopen(f, SIM_KILL), STATUS_OK);
    assert_int_equal(hard_state_get(f->hs, 1000, 0, &value), STATUS_FAULTY);
    assert_int_equal(term_of(f, 149), 4); /* in the other block */
    fixture_free(f);
}

TEST(a_file_that_is_not_there_or_cut_short_is_no_fresh_start)
{
    struct fixture *f = fixture_new(1);
    struct hard_state_value value;
    put(f, 1, 4);
    settle(f);
    sim_run_for(f->s.sim, 3000);
    sim_process_crash(f->s.process, SIM_KILL);
    sim_disk_cut(f->s.disk, PATH, 5000);
    assert_int_equal(reopen(f, SIM_KILL), STATUS_OK);
    assert_int_equal(term_of(f, 1), 4); /* its first twin is whole */
    assert_int_equal(hard_state_get(f->hs, 4711, 0, &value), STATUS_FAULTY);
    sim_process_crash(f->s.process, SIM_KILL);
    sim_disk_cut(f->s.disk, PATH, 0);
    assert_int_equal(reopen(f, SIM_KILL), STATUS_OK);
    assert_int_equal(hard_state_get(f->hs, 1001, 1, &value), STATUS_FAULTY);
    sim_process_crash(f->s.process, SIM_KILL);
    sim_disk_remove(f->s.disk, PATH);
    assert_int_equal(reopen(f, SIM_KILL), STATUS_NOT_FOUND);
    assert_non_null(strstr(f->err.text, PATH));
    fixture_free(f);
}

TEST(a_probe_syncs_even_when_nobody_votes)
{
    struct fixture *f = fixture_new(1);
    put(f, 1, 4);
    settle(f);
    uint64_t before = sim_disk_ops(f->s.disk, SIM_OP_SYNC);
    for (int i = 0; i < 10; i++) {
        sim_process_call(f->s.process, probe_call, f);
        sim_run_for(f->s.sim, 3000);
    }
    /* one each, and one to refresh the elder twin after the put */
    assert_int_equal(sim_disk_ops(f->s.disk, SIM_OP_SYNC) - before, 10);
    assert_int_equal(reopen(f, SIM_POWER_LOSS), STATUS_OK);
    assert_int_equal(term_of(f, 1), 4);
    fixture_free(f);
}

static void on_ended(void *owner)
{
    struct fixture *f = owner;
    f->ends++;
}

static void end_call(void *arg)
{
    struct fixture *f = arg;
    hard_state_end(f->hs, on_ended, f);
    assert_int_equal(f->ends, 0);
}

/* The watchdog's pulse is on the disk while the last replica ends: its memory and file are still in use. */
TEST(it_ends_when_nothing_is_being_written_any_more)
{
    struct fixture *f = fixture_new(1);
    put(f, 1, 4);
    settle(f);
    sim_disk_fail_next(f->s.disk, SIM_OP_SYNC, PATH, 1, SIM_FAULT_HANG, 500);
    sim_process_call(f->s.process, probe_call, f);
    sim_run_for(f->s.sim, 10);
    put(f, 2, 5);
    sim_process_call(f->s.process, end_call, f);
    sim_run_for(f->s.sim, 400);
    assert_int_equal(f->ends, 0);
    sim_run_for(f->s.sim, 5000);
    assert_int_equal(f->ends, 1);
    assert_int_equal(f->told_n, 2);
    sim_process_call(f->s.process, close_call, f);
    assert_int_equal(sim_process_exit(f->s.process), 0);
    fixture_free(f);
}

TEST(a_put_waits_while_a_copy_on_write_disk_is_full)
{
    struct fixture *f = fixture_new(1);
    sim_disk_fail_always(f->s.disk, SIM_OP_WRITE, PATH, SIM_FAULT_FULL, 0);
    put(f, 1, 5);
    sim_run_for(f->s.sim, 3500);
    assert_int_equal(f->told_n, 0);
    assert_in_range(sim_disk_faults_met(f->s.disk), 1, 5);
    sim_disk_heal(f->s.disk);
    sim_run_for(f->s.sim, 1100);
    assert_int_equal(f->told_n, 1);
    assert_int_equal(reopen(f, SIM_POWER_LOSS), STATUS_OK);
    assert_int_equal(term_of(f, 1), 5);
    fixture_free(f);
}

static bool pretend_to_make_room(struct env *env, const char *folder)
{
    return true;
}

TEST(a_put_uses_the_reserve_when_an_overwrite_finds_no_space)
{
    struct fixture *f = fixture_new(1);
    hard_state_on_disk_full(f->hs, pretend_to_make_room);
    sim_disk_fail_next(f->s.disk, SIM_OP_WRITE, PATH, 1, SIM_FAULT_FULL, 0);
    put(f, 1, 5);
    sim_run_for(f->s.sim, 500);
    assert_int_equal(f->told_n, 1);
    fixture_free(f);
}

static void diverge_and_lose_journal(void *arg)
{
    struct fixture *f = arg;
    struct hard_state_value value = { .term = 0 };
    hard_state_raise_end(f->hs, 1001, 1, HARD_STATE_END_DIVERGED);
    assert_int_equal(hard_state_forget_ends(f->hs, 1, value, &f->err), STATUS_OK);
    assert_int_equal(hard_state_get(f->hs, 1001, 1, &value), STATUS_OK);
    assert_int_equal(value.durable_end, HARD_STATE_END_DIVERGED);
    assert_int_equal(hard_state_get(f->hs, 1002, 2, &value), STATUS_OK);
    assert_int_equal(value.durable_end, HARD_STATE_END_UNKNOWN);
}

TEST(a_lost_journal_does_not_erase_the_mark_of_a_diverged_replica)
{
    struct fixture *f = fixture_new(1);
    put(f, 1, 5);
    put(f, 2, 5);
    settle(f);
    assert_int_equal(reopen(f, SIM_KILL), STATUS_OK);
    assert_true(sim_process_call(f->s.process, diverge_and_lose_journal, f));
    fixture_free(f);
}
