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
    world_free(w);
}

TEST(medium_appends_that_linger_survive_a_power_loss_at_every_operation)
{
    bool has_crashed = true;
    for (uint64_t operation = 1; has_crashed; operation++) {
        struct world *w = journaling_world(operation);
        w->shard.segment_bytes = KIB(100);
        w->shard.journal->policy =
            (struct journal_policy){ .state = JOURNAL_POLICY_BYPASSING, .hold_us = UINT64_MAX };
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

/* ---- the policy alone ---- */

struct disk_model {
    uint64_t append_bytes, journal_wait_us, segment_wait_us;
};

/* Ten minutes of load. Returns the thousandths of the time in which the journal is used. */
static uint64_t journaled_permille(struct journal_policy *p, uint64_t *now_us,
                                   struct disk_model disk, int writers)
{
    enum { LENGTH_US = 600 * 1000 * 1000 };
    uint64_t journaled_us = 0;
    for (uint64_t end_us = *now_us + LENGTH_US; *now_us < end_us;) {
        bool takes = journal_policy_takes_medium(p);
        uint64_t wait_us = takes ? disk.journal_wait_us : disk.segment_wait_us;
        *now_us += wait_us;
        if (takes) journaled_us += wait_us;
        for (int i = 0; i < writers; i++)
            journal_policy_count(p, *now_us, disk.append_bytes, wait_us);
    }
    return 1000 * journaled_us / LENGTH_US;
}

static uint64_t journaled_percent(struct journal_policy *p, uint64_t *now_us,
                                  struct disk_model disk)
{
    return journaled_permille(p, now_us, disk, 8) / 10;
}

/* Syncs that each finish many appends, and come at their own intervals on the two paths. */
static enum journal_policy_state verdict_on(uint64_t journal_every_us, uint64_t segment_every_us,
                                            uint64_t segment_wait_us)
{
    struct journal_policy p = { .state = JOURNAL_POLICY_WATCHING };
    for (uint64_t now_us = 0; p.state < JOURNAL_POLICY_KEEPING;) {
        bool takes = journal_policy_takes_medium(&p);
        now_us += takes ? journal_every_us : segment_every_us;
        for (int i = 0; i < 100; i++)
            journal_policy_count(&p, now_us, KIB(78), takes ? 350000 : segment_wait_us);
    }
    return p.state;
}

TEST(policy_decides_by_throughput_if_the_waits_are_equal)
{
    assert_int_equal(verdict_on(460000, 350000, 350000), JOURNAL_POLICY_BYPASSING);
    assert_int_equal(verdict_on(460000, 350000, 700000), JOURNAL_POLICY_KEEPING);
    assert_int_equal(verdict_on(380000, 350000, 350000), JOURNAL_POLICY_KEEPING);
    assert_int_equal(verdict_on(300000, 350000, 350000), JOURNAL_POLICY_KEEPING);
}

TEST(policy_rarely_repeats_the_trial_on_a_disk_that_stays_short_of_bandwidth)
{
    struct disk_model disk_of_30_mb_per_s = { KIB(16), 36000, 18000 };
    struct journal_policy p = { .state = JOURNAL_POLICY_WATCHING };
    uint64_t now_us = 0;
    assert_in_range(journaled_permille(&p, &now_us, disk_of_30_mb_per_s, 33), 1, 10);
}

TEST(policy_follows_the_faster_path_when_the_disk_changes)
{
    struct journal_policy p = { .state = JOURNAL_POLICY_WATCHING };
    struct disk_model few_requests = { KIB(32), 4000, 9000 }, few_bytes = { KIB(32), 9000, 5000 };
    uint64_t now_us = 0;
    assert_in_range(journaled_percent(&p, &now_us, few_requests), 96, 100);
    assert_in_range(journaled_percent(&p, &now_us, few_bytes), 0, 10);
    assert_in_range(journaled_percent(&p, &now_us, few_bytes), 0, 4);
    assert_in_range(journaled_percent(&p, &now_us, few_requests), 90, 100);
}

TEST(policy_makes_no_trial_for_short_waits_other_sizes_or_a_light_load)
{
    static const struct disk_model disks[] = {
        { KIB(32), 1500, 500 }, { KIB(4), 5000, 500 }, { MIB(1), 5000, 500 }, { KIB(9), 90000, 500 }
    };
    for (size_t i = 0; i < sizeof disks / sizeof *disks; i++) {
        struct journal_policy p = { .state = JOURNAL_POLICY_WATCHING };
        uint64_t now_us = 0;
        assert_int_equal(journaled_percent(&p, &now_us, disks[i]), 100);
    }
}
