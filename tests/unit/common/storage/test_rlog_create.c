/* Creating many directories with shared syncs: a crash before each disk operation, and a failure of
 * each, must leave every directory either unfinished or identical to one from rlog_create. */
#include <stdio.h>
#include <stdlib.h>

#include "common/storage/rlog_create.h"
#include "common/storage/rlog_inside.h"
#include "tests/lib/c/test.h"
#include "tests/sim/env/env_sim.h"

enum { LOGS = 4, SYNCS = SIM_OP_SYNC | SIM_OP_SYNCFS | SIM_OP_SYNC_FOLDER };

struct scene {
    struct sim_single s;
    char folders[LOGS][32];
    struct rlog_creation logs[LOGS];
};

/* The last log joins an existing Raft group; the others are initial voters. */
static struct rlog_birth birth_of(size_t i)
{
    struct rlog_id id = { .partition = (int32_t)i, .raft_group = 1001 + i, .replica_id = 7 + i };
    if (i == LOGS - 1) return (struct rlog_birth){ .id = id };
    return (struct rlog_birth){ id, 2, 1, slice_of_text("members") };
}

static void scene_init(struct scene *x, uint64_t seed)
{
    x->s = sim_single_new(seed, NULL, NULL);
    sim_disk_options(x->s.disk)->loss_of_entries = SIM_ENTRIES_ANY_SUBSET;
    assert_int_equal(env_path_make_folder(x->s.env, "data"), STATUS_OK);
    assert_int_equal(env_path_sync_folder(x->s.env, "."), STATUS_OK);
    for (size_t i = 0; i < LOGS; i++) {
        snprintf(x->folders[i], sizeof x->folders[i], "data/log-%zu", i);
        x->logs[i] = (struct rlog_creation){ .folder = x->folders[i], .birth = birth_of(i) };
    }
}

static void create_all(void *arg)
{
    struct scene *x = arg;
    rlog_create_all(x->s.env, x->logs, LOGS);
}

static void create_alone(struct scene *x, size_t i)
{
    struct err err;
    assert_int_equal(rlog_create(x->s.env, x->folders[i], &x->logs[i].birth, &err), STATUS_OK);
}

static uint64_t digest_of_single_creations(void)
{
    struct scene x;
    scene_init(&x, 1);
    for (size_t i = 0; i < LOGS; i++) create_alone(&x, i);
    uint64_t digest = sim_disk_digest(x.s.disk, true);
    sim_single_free(&x.s);
    return digest;
}

static void lose_power(struct scene *x, enum sim_loss loss)
{
    sim_disk_options(x->s.disk)->loss = loss;
    sim_single_reboot(&x->s, SIM_POWER_LOSS);
}

TEST(a_batch_writes_the_same_files_with_two_syncs)
{
    struct scene x;
    scene_init(&x, 1);
    uint64_t syncs = sim_disk_ops(x.s.disk, SYNCS);
    create_all(&x);
    assert_int_equal(sim_disk_ops(x.s.disk, SYNCS) - syncs, 2);
    assert_int_equal(sim_process_files(x.s.process), 0);
    for (size_t i = 0; i < LOGS; i++) assert_true(x.logs[i].is_created);
    lose_power(&x, SIM_LOSS_ALL);
    assert_int_equal(sim_disk_digest(x.s.disk, true), digest_of_single_creations());
    sim_single_free(&x.s);
}

/* rlog_create leaves a directory with partition.meta as it is, so a torn file would remain. */
static bool crash_and_repeat(uint64_t seed, enum sim_loss loss, uint64_t nth, uint64_t digest)
{
    struct scene x;
    scene_init(&x, seed);
    sim_disk_options(x.s.disk)->loss = loss;
    sim_disk_crash_at(x.s.disk, nth, SIM_POWER_LOSS);
    bool has_crashed = !sim_process_call(x.s.process, create_all, &x);
    sim_disk_crash_at(x.s.disk, 0, SIM_KILL);
    lose_power(&x, loss);
    for (size_t i = 0; i < LOGS; i++) create_alone(&x, i);
    assert_int_equal(sim_disk_digest(x.s.disk, true), digest);
    sim_single_free(&x.s);
    return has_crashed;
}

TEST(a_power_loss_before_any_operation_leaves_no_corrupt_directory)
{
    static const enum sim_loss losses[] = { SIM_LOSS_ALL,  SIM_LOSS_NONE, SIM_LOSS_DATA,
                                            SIM_LOSS_DICE, SIM_LOSS_DICE, SIM_LOSS_DICE,
                                            SIM_LOSS_DICE, SIM_LOSS_DICE };
    uint64_t digest = digest_of_single_creations();
    for (size_t i = 0; i < sizeof losses / sizeof *losses; i++) {
        uint64_t nth = 1;
        while (crash_and_repeat(i, losses[i], nth, digest)) nth++;
        assert_true(nth > (uint64_t)LOGS * 7);
    }
}

static bool fail_and_repeat(unsigned ops, enum sim_fault fault, uint32_t nth, uint64_t digest)
{
    struct scene x;
    scene_init(&x, nth);
    sim_disk_fail_next(x.s.disk, ops, NULL, nth, fault, 0);
    assert_true(sim_process_call(x.s.process, create_all, &x));
    bool has_failed = sim_disk_faults_met(x.s.disk) > 0;
    sim_disk_heal(x.s.disk);
    assert_int_equal(sim_process_files(x.s.process), 0);
    for (size_t i = 0; i < LOGS; i++) {
        if (x.logs[i].is_created) continue;
        assert_int_equal(env_path_exists(x.s.env, x.folders[i]), STATUS_NOT_FOUND);
        create_alone(&x, i);
    }
    lose_power(&x, SIM_LOSS_ALL);
    assert_int_equal(sim_disk_digest(x.s.disk, true), digest);
    sim_single_free(&x.s);
    return has_failed;
}

TEST(after_any_failure_a_directory_is_durable_or_absent)
{
    static const struct {
        unsigned ops;
        enum sim_fault fault;
    } cases[] = {
        { SIM_OPS_CHANGING, SIM_FAULT_IO },
        { SIM_OPS_CHANGING, SIM_FAULT_FULL },
        { SIM_OP_CREATE | SIM_OP_MAKE_FOLDER, SIM_FAULT_DENIED },
        { SIM_OP_WRITE, SIM_FAULT_WRITEBACK },
    };
    uint64_t digest = digest_of_single_creations();
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        uint32_t nth = 1;
        while (fail_and_repeat(cases[i].ops, cases[i].fault, nth, digest)) nth++;
        assert_true(nth > 2 * LOGS);
    }
}

TEST(an_existing_directory_is_left_alone)
{
    struct scene x;
    size_t size_bytes;
    scene_init(&x, 1);
    sim_disk_put(x.s.disk, "data/log-1/00000000000000000003.log", "records", 7);
    create_all(&x);
    for (size_t i = 0; i < LOGS; i++) assert_int_equal(x.logs[i].is_created, i != 1);
    assert_non_null(
        sim_disk_peek_durable(x.s.disk, "data/log-1/00000000000000000003.log", &size_bytes));
    assert_int_equal(size_bytes, 7);
    assert_int_equal(env_path_exists(x.s.env, "data/log-1/" META_NAME), STATUS_NOT_FOUND);
    sim_single_free(&x.s);
}

static void on_opened(struct rlog_open *op, enum status result, struct rlog *take_log)
{
    assert_int_equal(result, STATUS_OK);
    *(struct rlog **)op->owner = take_log;
}

static struct rlog *open_log(struct scene *x, struct rlog_shard *shard, size_t i,
                             const struct rlog_birth *birth)
{
    static const struct rlog_events events = { 0 };
    struct rlog *log = NULL;
    struct rlog_open op = {
        .shard = shard, .events = &events, .owner = (void *)&log, .birth = birth, .cb = on_opened
    };
    snprintf(op.folder, sizeof op.folder, "%s", x->folders[i]);
    rlog_open_start(&op);
    assert_null(log);
    sim_run_for(x->s.sim, 1000);
    assert_non_null(log);
    return log;
}

static void assert_same_state(const struct rlog *a, const struct rlog *b)
{
    struct buf *meta_a = replica_meta_encode(&a->meta), *meta_b = replica_meta_encode(&b->meta);
    assert_true(slice_equal(buf_slice(meta_a), buf_slice(meta_b)));
    buf_unref(meta_a);
    buf_unref(meta_b);
    assert_int_equal(a->last_index, b->last_index);
    assert_int_equal(a->last_term, b->last_term);
    assert_int_equal(a->offset_end, b->offset_end);
    assert_int_equal(a->durable_index, b->durable_index);
    assert_int_equal(a->sealed_index, b->sealed_index);
    assert_int_equal(a->index_suspect, b->index_suspect);
    assert_int_equal(a->tail.first_index, b->tail.first_index);
    assert_int_equal(a->is_elsewhere, b->is_elsewhere);
    assert_int_equal(a->segments_n, b->segments_n);
    assert_int_equal(segment_first(a->writing), segment_first(b->writing));
    assert_int_equal(a->writing->head.term_before, b->writing->head.term_before);
    assert_int_equal(a->writing->timestamp_max_ms, b->writing->timestamp_max_ms);
    assert_int_equal(a->writing->is_made, b->writing->is_made);
}

TEST(a_created_log_opens_without_io_in_the_state_that_recovery_finds)
{
    struct scene x;
    struct err err;
    scene_init(&x, 1);
    create_all(&x);
    struct rlog_shard shard = { .env = x.s.env, .tail = tail_budget_new(1 << 20) };
    assert_int_equal(group_commit_new(x.s.env, "data", SYNC_AUTO, &shard.group_commit), STATUS_OK);
    assert_int_equal(hard_state_open(x.s.env, "data/hard", true, &shard.hard_state, &err),
                     STATUS_OK);
    for (size_t i = 0; i < LOGS; i++) {
        uint64_t ops = sim_disk_ops(x.s.disk, SIM_OPS_ALL);
        struct rlog *created = open_log(&x, &shard, i, &x.logs[i].birth);
        assert_int_equal(sim_disk_ops(x.s.disk, SIM_OPS_ALL), ops);
        struct rlog *recovered = open_log(&x, &shard, i, NULL);
        assert_same_state(created, recovered);
        rlog_dispose(created);
        rlog_dispose(recovered);
    }
    hard_state_close(shard.hard_state);
    group_commit_free(shard.group_commit);
    tail_budget_free(shard.tail);
    sim_single_free(&x.s);
}
