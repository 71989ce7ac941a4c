/* A journal that has less than 64 KiB for each of the logs that share it. */
#include "common/storage/journal_inside.h"
#include "common/storage/rlog_inside.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/storage/fixture.h"

enum { LOGS_MAX = 300, VALUE_BYTES = 7000 };

struct wide_log {
    struct crowd *crowd;
    char folder[32];
    struct rlog_open open;
    struct rlog_close close;
    struct hard_state_put put;
    struct rlog *log;
    uint64_t durable;
};

/* Logs beside that of the fixture. */
struct crowd {
    struct world w;
    struct wide_log logs[LOGS_MAX];
    size_t n, pending_n;
};

static void on_log_durable(void *owner, uint64_t index)
{
    ((struct wide_log *)owner)->durable = index;
}

static void on_log_full(void *owner, uint64_t first)
{
    fail_msg("%s stopped writing", ((struct wide_log *)owner)->folder);
}

static const struct rlog_events events = { .on_durable = on_log_durable,
                                           .on_disk_full = on_log_full };

static void on_promised(struct hard_state_put *put)
{
    CONTAINER_OF(put, struct wide_log, put)->crowd->pending_n--;
}

static void on_opened(struct rlog_open *op, enum status result, struct rlog *take_log)
{
    struct wide_log *x = CONTAINER_OF(op, struct wide_log, open);
    struct rlog_facts facts;
    assert_int_equal(result, STATUS_OK);
    x->log = take_log;
    rlog_facts(x->log, &facts);
    assert_true(facts.last_index >= x->durable);
    x->durable = facts.last_index;
    hard_state_put(x->crowd->w.shard.hard_state, facts.id.raft_group, REPLICA,
                   (struct hard_state_value){ .term = 1, .durable_end = BASE }, &x->put,
                   on_promised);
}

static void open_call(void *arg)
{
    struct crowd *c = arg;
    for (size_t i = 0; i < c->n; i++) {
        struct wide_log *x = &c->logs[i];
        struct rlog_birth birth = world_birth();
        struct err err;
        birth.id.raft_group += 1 + i;
        x->crowd = c;
        snprintf(x->folder, sizeof x->folder, "data/log%zu", i);
        assert_int_equal(rlog_create(c->w.s.env, x->folder, &birth, &err), STATUS_OK);
        x->open = (struct rlog_open){
            .shard = &c->w.shard, .events = &events, .owner = x, .cb = on_opened
        };
        memcpy(x->open.folder, x->folder, sizeof x->folder);
        rlog_open_start(&x->open);
    }
}

static void on_closed(struct rlog_close *op)
{
    CONTAINER_OF(op, struct wide_log, close)->crowd->pending_n--;
}

static void close_call(void *arg)
{
    struct crowd *c = arg;
    for (size_t i = 0; i < c->n; i++)
        rlog_close_start(c->logs[i].log, &c->logs[i].close, on_closed);
}

static bool is_finished(void *arg)
{
    return ((struct crowd *)arg)->pending_n == 0;
}

static void for_all_logs(struct crowd *c, void (*call)(void *arg))
{
    c->pending_n = c->n;
    assert_true(sim_process_call(c->w.s.process, call, c));
    assert_true(sim_run_until(c->w.s.sim, is_finished, c, 600000));
}

static void append_to_all_call(void *arg)
{
    struct crowd *c = arg;
    for (size_t i = c->n; i-- > 0;) {
        struct rlog *log = c->logs[i].log;
        struct buf *batch = batch_of(1, VALUE_BYTES, 1000, (unsigned)i);
        struct entry e = entry_for(batch, rlog_last_index(log) + 1, rlog_offset_end(log), 1);
        rlog_append(log, &e);
        buf_unref(batch);
    }
}

static bool is_durable_or_dead(void *arg)
{
    struct crowd *c = arg;
    for (size_t i = 0; i < c->n && alive(&c->w); i++)
        if (c->logs[i].durable < rlog_last_index(c->logs[i].log)) return false;
    return true;
}

/* Appends one entry to each log and waits for all of them, `times` times. */
static void append_to_all(struct crowd *c, int times)
{
    for (int i = 0; i < times && alive(&c->w); i++) {
        sim_process_call(c->w.s.process, append_to_all_call, c);
        assert_true(sim_run_until(c->w.s.sim, is_durable_or_dead, c, 60000));
    }
}

/* A file usually takes two entries of each log. */
static struct crowd *crowd_new(uint64_t seed, size_t n)
{
    struct crowd *c = calloc(1, sizeof *c);
    struct sim_disk_opts opts = sim_disk_opts_default();
    opts.syncfs_reports_errors = true;
    opts.kind = ENV_FS_EXT4;
    opts.syncfs_us = (struct sim_range){ 200000, 200000 };
    world_init(&c->w, seed, &opts);
    c->n = n;
    c->w.journal_bytes = MIB(32);
    c->w.journal_entries_bytes = n * 2 * VALUE_BYTES;
    c->w.tail_bytes = MIB(64);
    assert_int_equal(world_start(&c->w), STATUS_OK);
    assert_true(world_promise(&c->w));
    for_all_logs(c, open_call);
    world_start_journal(&c->w);
    append_to_all(c, 1); /* The first entry of a segment is never journaled. */
    return c;
}

static void crowd_free(struct crowd *c)
{
    for_all_logs(c, close_call);
    world_free(&c->w); /* It frees the whole crowd, which begins with the world. */
}

static uint64_t segment_writes(struct crowd *c)
{
    struct group_commit_stats stats;
    group_commit_stats(c->w.shard.group_commit, &stats);
    return stats.members;
}

TEST(wide_load_that_outruns_the_flushes_writes_each_segment_once_for_five_appends)
{
    enum { APPENDS = 30 };
    struct crowd *c = crowd_new(1, LOGS_MAX);
    uint64_t writes = segment_writes(c);
    for (int i = 0; i < APPENDS; i++) {
        append_to_all(c, 1);
        uint64_t unstored_bytes = 0;
        for (size_t k = 0; k < c->n; k++)
            unstored_bytes += (c->logs[k].durable - c->logs[k].log->stored_index) * VALUE_BYTES;
        assert_true(unstored_bytes <= 3 * c->w.journal_entries_bytes);
    }
    assert_in_range(segment_writes(c) - writes, LOGS_MAX, LOGS_MAX * APPENDS / 5);
    crowd_free(c);
}

static bool is_all_stored(void *arg)
{
    struct crowd *c = arg;
    for (size_t i = 0; i < c->n; i++)
        if (c->logs[i].log->stored_index < c->logs[i].durable) return false;
    return true;
}

/* The rounds in which all logs flush one entry, once the group commit knows the disk. */
static uint64_t flush_rounds(uint64_t syncfs_us)
{
    struct crowd *c = crowd_new(1, LOGS_MAX);
    uint64_t before = 0;
    sim_disk_options(c->w.s.disk)->syncfs_us = (struct sim_range){ syncfs_us, syncfs_us };
    for (int i = 0; i < 2; i++) {
        before = group_commit_stamp(c->w.shard.group_commit);
        append_to_all(c, 1);
        assert_true(sim_run_until(c->w.s.sim, is_all_stored, c, 60000));
    }
    uint64_t rounds = group_commit_stamp(c->w.shard.group_commit) - before;
    crowd_free(c);
    return rounds;
}

TEST(flushes_take_several_rounds_only_on_a_slow_disk_and_for_a_limited_time)
{
    assert_int_equal(flush_rounds(1000), 1);
    assert_in_range(flush_rounds(200000), 7, 10);
    assert_in_range(flush_rounds(4500000), 2, 3);
}

/* Returns whether the process reached that operation. Opening checks the ends of the logs. */
static bool lose_power_at(size_t logs, uint64_t operation, enum sim_loss loss)
{
    struct crowd *c = crowd_new(operation, logs);
    sim_disk_options(c->w.s.disk)->loss = loss;
    sim_disk_crash_at(c->w.s.disk, operation, SIM_POWER_LOSS);
    append_to_all(c, 13);
    bool has_crashed = !alive(&c->w);
    sim_disk_crash_at(c->w.s.disk, 0, 0);
    assert_int_equal(world_restart(&c->w, SIM_POWER_LOSS), STATUS_OK);
    for_all_logs(c, open_call);
    append_to_all(c, 1);
    crowd_free(c);
    return has_crashed;
}

TEST(wide_load_survives_a_power_loss_at_every_operation)
{
    for (uint64_t operation = 1; lose_power_at(6, operation, SIM_LOSS_ALL);) operation++;
    for (uint64_t operation = 1; lose_power_at(6, operation, SIM_LOSS_DICE);) operation++;
}

TEST(flush_of_several_rounds_survives_power_losses_between_them)
{
    for (uint64_t operation = 100; lose_power_at(150, operation, SIM_LOSS_ALL);) operation += 75;
}

static void drop_backlog_call(void *arg)
{
    struct crowd *c = arg;
    journal_drop_backlog(c->w.shard.journal, GROUP + c->n--, REPLICA);
    (void)journal_is_ready(c->w.shard.journal);
}

TEST(backlogs_are_not_carried_while_logs_keep_taking_theirs)
{
    struct crowd *c = crowd_new(1, 6);
    append_to_all(c, 1);
    assert_int_equal(world_restart(&c->w, SIM_POWER_LOSS), STATUS_OK);
    while (c->n > 1) {
        assert_true(sim_process_call(c->w.s.process, drop_backlog_call, c));
        run_ms(&c->w, 800);
        assert_int_equal(journal_stats(c->w.shard.journal).frames, 0);
    }
    run_ms(&c->w, 2000);
    assert_int_equal(journal_stats(c->w.shard.journal).frames, 1);
    for_all_logs(c, open_call);
    crowd_free(c);
}

TEST(appends_stop_waiting_for_room_if_a_flush_is_stuck)
{
    struct crowd *c = crowd_new(1, 6);
    for (int i = 0; i < 2; i++) {
        append_records(&c->w, 1, 20);
        settle(&c->w);
    }
    sim_disk_fail_always(c->w.s.disk, SIM_OP_WRITE, FOLDER "/*.log", SIM_FAULT_FULL, 0);
    append_to_all(c, 24);
    assert_int_equal(c->w.shard.journal->phase, JOURNAL_DRAINING);
    assert_false(journal_has_room(c->w.shard.journal));
    sim_disk_heal(c->w.s.disk);
    crowd_free(c);
}
