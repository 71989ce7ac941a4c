/* Appends of 8 to 128 KiB with a journal of the default size, and the large ones beside them. */
#include "common/storage/journal_inside.h"
#include "tests/lib/c/test.h"
#include "tests/sim/env/env_sim_device.h"
#include "tests/unit/common/storage/stories.h"

static void append_kib(struct world *w, size_t kib)
{
    append_records(w, 1, KIB(kib));
    settle(w);
}

static struct world *journaling_world(uint64_t seed)
{
    struct world *w = malloc(sizeof *w);
    world_init(w, seed, NULL);
    w->journal_bytes = MIB(16);
    w->segment_bytes = MIB(8);
    w->tail_bytes = MIB(256);
    assert_int_equal(world_start(w), STATUS_OK);
    assert_true(world_promise(w));
    world_start_journal(w);
    append_kib(w, 1);
    return w;
}

static bool is_journaled(struct world *w, size_t kib)
{
    uint64_t before = journal_stats(w->shard.journal).members;
    append_kib(w, kib);
    assert_int_equal(w->durable, model_last(w));
    return journal_stats(w->shard.journal).members > before;
}

TEST(append_of_up_to_128_kib_costs_one_write_and_one_sync_of_the_journal)
{
    struct world *w = journaling_world(1);
    uint64_t before = sim_disk_ops(w->s.disk, SIM_OPS_CHANGING);
    assert_true(is_journaled(w, 127));
    assert_int_equal(sim_disk_ops(w->s.disk, SIM_OPS_CHANGING) - before, 2);
    assert_true(is_journaled(w, 16));
    assert_false(is_journaled(w, 128));
    world_free(w);
}

TEST(large_append_starts_no_round_and_is_noticed_if_it_hangs)
{
    struct world *w = journaling_world(1);
    uint64_t rounds = group_commit_stamp(w->shard.group_commit);
    sim_disk_fail_next(w->s.disk, SIM_OP_SYNC, "*.log", 1, SIM_FAULT_HANG, 20000);
    append_large(w);
    run_ms(w, 10000);
    assert_int_equal(group_commit_stamp(w->shard.group_commit), rounds);
    assert_true(rlog_sync_age_us(&w->shard) >= 9000000);
    append_records(w, 1, 10); /* It must not overtake the large one through the journal. */
    run_ms(w, 1000);
    assert_int_equal(w->durable, model_last(w) - 2);
    settle(w);
    assert_int_equal(w->durable, model_last(w));
    world_free(w);
}

static void mix_sizes_and_truncate(struct world *w)
{
    append_kib(w, 16);
    append_kib(w, 127);
    append_large(w);
    append_kib(w, 40);
    append_kib(w, 60);
    new_term(w);
    append_large(w);
    cut(w, model_last(w) - 1);
    append_kib(w, 20);
    append_kib(w, 100);
    run_ms(w, 9000);
}

TEST(mixed_sizes_survive_a_power_loss_at_every_operation)
{
    static const enum sim_loss losses[] = { SIM_LOSS_ALL, SIM_LOSS_DICE, SIM_LOSS_DATA };
    for (size_t i = 0; i < sizeof losses / sizeof *losses; i++) {
        bool has_crashed = true;
        for (uint64_t operation = 1; has_crashed; operation++) {
            struct world *w = journaling_world(operation);
            rlog_set_cold(w->log, i == 1);
            sim_disk_options(w->s.disk)->loss = losses[i];
            sim_disk_crash_at(w->s.disk, operation, SIM_POWER_LOSS);
            mix_sizes_and_truncate(w);
            has_crashed = !alive(w);
            sim_disk_crash_at(w->s.disk, 0, 0);
            expect_start(w, world_restart(w, SIM_POWER_LOSS));
            expect_goes_on(w);
            world_free(w);
        }
    }
}

TEST(mixed_sizes_survive_a_full_disk_at_every_write_and_then_a_power_loss)
{
    bool was_full = true;
    for (uint64_t write = 1; was_full; write++) {
        struct world *w = journaling_world(write);
        uint64_t before = sim_disk_ops(w->s.disk, SIM_OP_WRITE);
        rlog_set_cold(w->log, true);
        sim_disk_fail_next(w->s.disk, SIM_OP_WRITE, "*", write, SIM_FAULT_FULL, 0);
        mix_sizes_and_truncate(w);
        assert_true(alive(w));
        was_full = sim_disk_ops(w->s.disk, SIM_OP_WRITE) - before >= write;
        sim_disk_heal(w->s.disk);
        expect_start(w, world_restart(w, SIM_POWER_LOSS));
        expect_goes_on(w);
        world_free(w);
    }
}

static bool is_all_durable(void *arg)
{
    struct world *w = arg;
    return w->durable == model_last(w);
}

TEST(disk_that_is_short_of_bandwidth_gets_medium_appends_once)
{
    struct world *w = journaling_world(1);
    sim_disk_limit_bandwidth(w->s.disk, 20);
    for (int i = 0; sim_process_trace_count(w->s.process, "short of bandwidth") == 0; i++) {
        assert_true(i < 800);
        append_records(w, 1, KIB(120));
        assert_true(sim_run_until(w->s.sim, is_all_durable, w, 1000));
    }
    assert_false(is_journaled(w, 16));
    assert_true(is_journaled(w, 4));
    run_ms(w, 5000);
    assert_true(is_journaled(w, 16));
    world_free(w);
}

TEST(medium_appends_that_linger_survive_a_power_loss_at_every_operation)
{
    bool has_crashed = true;
    for (uint64_t operation = 1; has_crashed; operation++) {
        struct world *w = journaling_world(operation);
        w->shard.segment_bytes = KIB(100);
        w->shard.journal->policy = (struct journal_policy){ .bytes_per_ms = 1,
                                                            .bypass_until_us = UINT64_MAX,
                                                            .bypass_deadline_us = UINT64_MAX };
        sim_disk_crash_at(w->s.disk, operation, SIM_POWER_LOSS);
        for (int i = 0; i < 12; i++) {
            append_records(w, 2, KIB(8));
            if (i % 3 == 0) run_ms(w, 5);
            if (i == 7) cut(w, model_last(w));
        }
        run_ms(w, 1000);
        has_crashed = !alive(w);
        assert_true(has_crashed || w->durable == model_last(w));
        sim_disk_crash_at(w->s.disk, 0, 0);
        expect_start(w, world_restart(w, SIM_POWER_LOSS));
        expect_goes_on(w);
        world_free(w);
    }
}
