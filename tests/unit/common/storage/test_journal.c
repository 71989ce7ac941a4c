/* The journal under one log. The crash, fault and random tests of the log also run through it, and
 * the storms cover many logs. */
#include "common/storage/journal_inside.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/storage/damage.h"

#define SEGMENT FIRST ".log"
#define JOURNAL_FILES_PATTERN "data/journal.*"

enum { ROTATION_MS = 9000, IDLE_MS = 20000 };

static struct world *world_with_journal(void)
{
    struct world *w = malloc(sizeof *w);
    world_init(w, 1, NULL);
    w->journal_bytes = KIB(64);
    sim_disk_options(w->s.disk)->loss = SIM_LOSS_ALL;
    assert_int_equal(world_start(w), STATUS_OK);
    assert_true(world_promise(w));
    return w;
}

static void append_each(struct world *w, int n)
{
    for (int i = 0; i < n; i++) {
        append_records(w, 1, 20);
        settle(w);
        assert_int_equal(w->durable, model_last(w));
    }
}

/* The first entry is in the segment, and the `n` after it are only in the journal, one per frame. */
static struct world *journaled_world(int n)
{
    struct world *w = world_with_journal();
    world_start_journal(w);
    append_each(w, 1 + n);
    return w;
}

static size_t file_bytes(struct world *w, const char *path)
{
    size_t n = 0;
    free(sim_disk_read(w->s.disk, path, &n));
    return n;
}

static size_t journal_bytes(struct world *w)
{
    return file_bytes(w, "data/journal.0") + file_bytes(w, "data/journal.1") +
           file_bytes(w, "data/journal.2");
}

static size_t entries_in_segment(struct world *w)
{
    size_t n = 0, left_bytes = file_bytes(w, SEGMENT);
    for (; n < model(w)->n && left_bytes >= model(w)->at[n]->length_bytes; n++)
        left_bytes -= model(w)->at[n]->length_bytes;
    return n;
}

static uint64_t backlog_bytes(struct world *w)
{
    return journal_stats(w->shard.journal).backlog_bytes;
}

static void expect_all_after_power_loss(struct world *w)
{
    uint64_t last = model_last(w);
    assert_int_equal(world_restart(w, SIM_POWER_LOSS), STATUS_OK);
    expect_found(w);
    assert_int_equal(w->durable, last);
}

static void fill_segment_disk(struct world *w)
{
    sim_disk_fail_always(w->s.disk, SIM_OP_WRITE, "*.log", SIM_FAULT_FULL, 0);
}

/* ---- writing ---- */

TEST(small_append_costs_one_write_and_one_sync_and_survives_a_power_loss)
{
    struct world *w = journaled_world(1);
    uint64_t before = sim_disk_ops(w->s.disk, SIM_OPS_CHANGING);
    append_each(w, 1);
    assert_int_equal(sim_disk_ops(w->s.disk, SIM_OPS_CHANGING) - before, 2);
    assert_int_equal(entries_in_segment(w), 1);
    expect_version(w); /* Readers find what the segment lacks. */
    expect_all_after_power_loss(w);
    assert_int_equal(w->shard.finds[LOG_FOUND_JOURNAL], 1);
    world_free(w);
}

TEST(large_append_bypasses_the_journal_and_takes_earlier_entries_along)
{
    struct world *w = journaled_world(3);
    uint64_t frames = journal_stats(w->shard.journal).frames;
    append_large(w);
    settle(w);
    assert_int_equal(journal_stats(w->shard.journal).frames, frames);
    assert_int_equal(entries_in_segment(w), 5);
    append_each(w, 2);
    expect_all_after_power_loss(w);
    world_free(w);
}

TEST(files_are_recycled_within_their_size)
{
    struct world *w = journaled_world(0);
    for (int i = 0; i < 200; i++) {
        append_each(w, 1);
        assert_true(journal_bytes(w) <= 2 * (w->journal_bytes + JOURNAL_BLOCK_BYTES));
    }
    assert_true(journal_stats(w->shard.journal).frames >= 200);
    expect_all_after_power_loss(w);
    world_free(w);
}

TEST(clean_stop_and_idleness_leave_no_journal)
{
    struct world *w = journaled_world(3);
    run_ms(w, IDLE_MS);
    assert_int_equal(journal_bytes(w), 0);
    assert_int_equal(entries_in_segment(w), 4);
    append_each(w, 3);
    assert_true(journal_bytes(w) > 0);
    world_stop(w);
    assert_int_equal(journal_bytes(w), 0);
    assert_int_equal(entries_in_segment(w), 7);
    world_free(w);
}

static bool journal_holds(struct world *w, struct slice bytes)
{
    bool is_found = false;
    for (int file = 0; file < JOURNAL_FILES; file++) {
        char path[STORAGE_PATH_SIZE];
        size_t n;
        journal_path(path, "data", file);
        uint8_t *at = sim_disk_read(w->s.disk, path, &n);
        is_found |= at != NULL && memmem(at, n, bytes.at, bytes.n) != NULL;
        free(at);
    }
    return is_found;
}

TEST(old_records_leave_the_files_under_a_trickle_of_writes)
{
    struct world *w = journaled_world(12);
    struct slice old = model_entry(model(w), model_last(w))->piece.slice;
    assert_true(journal_holds(w, old));
    for (int i = 0; i < 3; i++) {
        run_ms(w, ROTATION_MS);
        append_each(w, 1);
    }
    assert_false(journal_holds(w, old));
    world_free(w);
}

TEST(checkpoint_waits_until_the_segment_has_its_entry)
{
    struct world *w = journaled_world(3);
    assert_int_equal(checkpoint(w, model_last(w), 0, ""), STATUS_OK);
    assert_int_equal(entries_in_segment(w), 4);
    world_free(w);
}

TEST(failed_sync_stops_the_process_and_acknowledges_nothing)
{
    struct world *w = journaled_world(2);
    sim_disk_fail_next(w->s.disk, SIM_OP_SYNC, JOURNAL_FILES_PATTERN, 1, SIM_FAULT_IO, 1);
    append_records(w, 1, 20);
    settle(w);
    assert_false(alive(w));
    assert_int_equal(w->durable, model_last(w) - 1);
    /* The frame is only in the page cache. If recovery takes it, it must make it durable. */
    assert_int_equal(world_restart(w, SIM_KILL), STATUS_OK);
    expect_found(w);
    expect_all_after_power_loss(w);
    world_free(w);
}

/* ---- cuts ---- */

TEST(replay_does_not_continue_a_new_entry_with_those_that_were_cut)
{
    for (int is_large = 0; is_large < 2; is_large++) {
        struct world *w = journaled_world(4);
        new_term(w);
        cut(w, BASE + 3);
        if (is_large)
            append_large(w);
        else
            append_records(w, 1, 30);
        settle(w);
        expect_all_after_power_loss(w);
        world_free(w);
    }
}

/* A later leader can bring entries of an older term, so the terms alone need not rise. */
TEST(replay_checks_the_term_of_the_previous_entry)
{
    struct world *w = journaled_world(1);
    w->term = 5;
    assert_true(world_promise(w));
    w->entry_term = 3;
    append_each(w, 3);
    cut(w, BASE + 3);
    w->entry_term = 2;
    append_large(w);
    settle(w);
    expect_all_after_power_loss(w);
    world_free(w);
}

TEST(frame_that_ends_after_a_cut_does_not_count_for_new_entries)
{
    struct world *w = journaled_world(1);
    new_term(w);
    sim_disk_fail_next(w->s.disk, SIM_OP_SYNC, JOURNAL_FILES_PATTERN, 1, SIM_FAULT_HANG, 50);
    append_records(w, 1, 20);
    run_ms(w, 10);
    new_term(w);
    cut(w, model_last(w));
    append_records(w, 1, 30);
    sim_disk_fail_always(w->s.disk, SIM_OP_SYNC, "data/hard-states", SIM_FAULT_HANG, 500);
    run_ms(w, 100);
    assert_int_equal(w->durable, model_last(w) - 1);
    sim_disk_heal(w->s.disk);
    settle(w);
    expect_all_after_power_loss(w);
    world_free(w);
}

/* ---- damage ---- */

static struct world *crashed_world(uint64_t quiet_ms)
{
    struct world *w = journaled_world(3);
    run_ms(w, quiet_ms);
    sim_process_crash(w->s.process, SIM_POWER_LOSS);
    return w;
}

static void expect_marked(struct world *w, enum status opened)
{
    assert_int_equal(opened, STATUS_FAULTY);
    assert_non_null(strstr(w->why, "the journal was corrupt or missing"));
}

static size_t flips_noticed;

static void flip_and_start(struct world *from, const char *path, size_t position)
{
    enum { USED_BYTES = 160 }; /* of each block; the rest is padding, of which a sample is enough */
    if (position % JOURNAL_BLOCK_BYTES >= USED_BYTES && position % 1021 != 0) return;
    struct world *w = copy_of(from);
    sim_disk_flip(w->s.disk, path, position, flip_bit(position));
    enum status s = world_start(w);
    if (s == STATUS_OK) {
        expect_version(w);
    } else {
        expect_marked(w, s);
        flips_noticed++;
    }
    world_free(w);
}

TEST(flipped_bit_loses_nothing_or_marks_the_replica)
{
    struct world *from = crashed_world(1500);
    assert_int_equal(each_byte(from, "journal.0", flip_and_start), 1);
    assert_true(flips_noticed >= 3 * (size_t)model(from)->at[1]->length_bytes);
    world_free(from);
}

/* Frame 1 is the empty one that starts the journal. */
static void flip_in_frame(struct world *w, uint64_t sequence)
{
    sim_disk_flip(w->s.disk, "data/journal.0", (sequence - 1) * JOURNAL_BLOCK_BYTES + 70, 0);
}

TEST(corrupt_frame_is_noticed_by_its_successor_before_the_anchor_knows_it)
{
    struct world *w = crashed_world(0);
    flip_in_frame(w, 3);
    expect_marked(w, world_restart(w, SIM_KILL));
    world_free(w);
}

TEST(corrupt_last_frame_is_a_torn_write_only_within_a_second)
{
    struct world *w = crashed_world(0);
    flip_in_frame(w, 4);
    assert_int_equal(world_restart(w, SIM_KILL), STATUS_OK);
    assert_int_equal(rlog_last_index(w->log), model_last(w) - 1);
    world_free(w);

    w = crashed_world(1500);
    flip_in_frame(w, 4);
    expect_marked(w, world_restart(w, SIM_KILL));
    world_free(w);
}

TEST(missing_journal_marks_the_replica_for_good_except_for_forced_recovery)
{
    struct world *w = crashed_world(0);
    sim_disk_remove(w->s.disk, "data/journal.0");
    expect_marked(w, world_restart(w, SIM_KILL));
    expect_marked(w, world_restart(w, SIM_POWER_LOSS));
    assert_int_equal(sim_process_trace_count(w->s.process, "journal is corrupt or missing"), 1);
    w->accepts_lost_journal = true;
    assert_int_equal(world_reopen(w), STATUS_OK);
    assert_int_equal(rlog_last_index(w->log), BASE + 1);
    world_free(w);
}

TEST(unreadable_journal_fails_the_start_and_marks_nothing)
{
    struct world *w = crashed_world(0);
    sim_disk_fail_always(w->s.disk, SIM_OP_READ, JOURNAL_FILES_PATTERN, SIM_FAULT_IO, 0);
    assert_int_equal(world_restart(w, SIM_KILL), STATUS_IO);
    assert_non_null(strstr(w->why, "data/journal.0 cannot be read"));
    sim_disk_heal(w->s.disk);
    expect_all_after_power_loss(w);
    world_free(w);
}

/* After the loss of a block, the hard state cannot tell whether it ever had an anchor. */
TEST(crash_during_the_first_start_after_a_lost_hard_state_block_marks_nothing)
{
    bool has_crashed = true;
    for (uint64_t n = 1; has_crashed; n++) {
        struct hard_state_value value;
        struct world *w = world_with_journal();
        run_ms(w, 3000); /* until both copies of the replica's block are current */
        sim_process_crash(w->s.process, SIM_KILL);
        sim_disk_cut(w->s.disk, "data/hard-states", 5000);
        assert_int_equal(world_restart(w, SIM_KILL), STATUS_OK);
        assert_int_equal(hard_state_get(w->shard.hard_state, 0, JOURNAL_SLOT, &value),
                         STATUS_FAULTY);
        sim_disk_crash_at(w->s.disk, n, SIM_KILL);
        sim_process_call(w->s.process, start_journal_call, w);
        run_ms(w, 1000);
        has_crashed = !alive(w);
        if (!has_crashed) assert_true(journal_bytes(w) > 0);
        sim_disk_crash_at(w->s.disk, 0, SIM_KILL);
        assert_int_equal(world_restart(w, SIM_KILL), STATUS_OK);
        world_free(w);
    }
}

/* ---- a full disk ---- */

TEST(log_stays_open_while_its_flush_finds_no_space)
{
    struct world *w = journaled_world(3);
    fill_segment_disk(w);
    run_ms(w, IDLE_MS);
    assert_int_equal(w->full_first, 0);
    expect_version(w);
    assert_int_equal(checkpoint(w, model_last(w), 0, ""), STATUS_DISK_FULL);
    sim_disk_heal(w->s.disk);
    run_ms(w, IDLE_MS);
    assert_int_equal(entries_in_segment(w), 4);
    assert_int_equal(journal_bytes(w), 0);
    world_free(w);
}

TEST(log_stays_open_if_its_flush_finds_no_space_while_a_frame_is_synced)
{
    struct world *w = journaled_world(3);
    fill_segment_disk(w);
    sim_disk_fail_next(w->s.disk, SIM_OP_SYNC, JOURNAL_FILES_PATTERN, 1, SIM_FAULT_HANG, 500);
    append_records(w, 1, 20);
    run_ms(w, 10);
    assert_int_equal(checkpoint(w, w->durable, 0, ""), STATUS_DISK_FULL);
    assert_int_equal(w->durable, model_last(w) - 1);
    run_ms(w, 1000);
    assert_int_equal(w->full_first, 0);
    assert_int_equal(w->durable, model_last(w));
    sim_disk_heal(w->s.disk);
    expect_all_after_power_loss(w);
    world_free(w);
}

TEST(journal_is_not_recycled_before_the_segment_has_its_entries)
{
    struct world *w = journaled_world(3);
    fill_segment_disk(w);
    run_ms(w, IDLE_MS);
    sim_process_crash(w->s.process, SIM_POWER_LOSS);
    sim_disk_heal(w->s.disk);
    expect_all_after_power_loss(w);
    world_free(w);
}

static struct world *world_with_backlog(void)
{
    struct world *w = journaled_world(3);
    fill_segment_disk(w);
    assert_true(world_close(w));
    assert_true(backlog_bytes(w) > 0);
    return w;
}

TEST(backlog_returns_when_the_log_is_opened_again)
{
    struct world *w = world_with_backlog();
    assert_int_equal(world_reopen(w), STATUS_DISK_FULL);
    sim_disk_heal(w->s.disk);
    assert_int_equal(world_reopen(w), STATUS_OK);
    expect_version(w);
    assert_int_equal(backlog_bytes(w), 0);
    world_free(w);
}

TEST(backlog_survives_a_crash_at_every_operation_of_rotations_and_restarts)
{
    bool has_crashed = true;
    for (uint64_t n = 1; has_crashed; n++) {
        struct world *w = world_with_backlog();
        sim_disk_options(w->s.disk)->loss = SIM_LOSS_DICE;
        sim_disk_crash_at(w->s.disk, n, SIM_POWER_LOSS);
        run_ms(w, (uint64_t)2 * ROTATION_MS);
        if (alive(w)) world_restart(w, SIM_POWER_LOSS);
        run_ms(w, (uint64_t)2 * ROTATION_MS);
        has_crashed = !alive(w);
        sim_disk_crash_at(w->s.disk, 0, SIM_KILL);
        sim_disk_heal(w->s.disk);
        expect_all_after_power_loss(w);
        world_free(w);
    }
}

TEST(backlog_survives_one_failed_read_of_the_replica_id)
{
    struct world *w = world_with_backlog();
    sim_disk_heal(w->s.disk);
    sim_disk_fail_next(w->s.disk, SIM_OP_READ, "*/partition.meta", 1, SIM_FAULT_IO, 0);
    assert_int_equal(world_reopen(w), STATUS_IO);
    assert_int_equal(world_reopen(w), STATUS_OK);
    expect_version(w);
    world_free(w);
}

TEST(backlog_survives_a_clean_stop)
{
    struct world *w = world_with_backlog();
    world_stop(w);
    sim_disk_heal(w->s.disk);
    expect_all_after_power_loss(w);
    world_free(w);
}

static void forget_call(void *arg)
{
    hard_state_forget(((struct world *)arg)->shard.hard_state, GROUP, REPLICA);
}

TEST(backlog_of_an_erased_replica_is_dropped)
{
    struct world *w = world_with_backlog();
    assert_true(sim_process_call(w->s.process, forget_call, w));
    run_ms(w, IDLE_MS);
    assert_int_equal(backlog_bytes(w), 0);
    assert_int_equal(journal_bytes(w), 0);
    world_free(w);
}

TEST(full_journal_falls_back_to_the_segment_and_resumes)
{
    struct world *w = journaled_world(3);
    sim_disk_fail_always(w->s.disk, SIM_OP_WRITE, JOURNAL_FILES_PATTERN, SIM_FAULT_FULL, 0);
    append_each(w, 3);
    assert_int_equal(entries_in_segment(w), 7);
    assert_non_null(sim_process_trace_find(w->s.process, "journal is suspended"));
    sim_disk_heal(w->s.disk);
    run_ms(w, ROTATION_MS);
    append_each(w, 3);
    assert_int_equal(entries_in_segment(w), 8);
    expect_all_after_power_loss(w);
    world_free(w);
}

TEST(journal_leaves_the_last_free_space_to_the_logs)
{
    struct world *w = world_with_journal();
    sim_disk_set_others(w->s.disk,
                        sim_disk_options(w->s.disk)->size_bytes - LIMIT_DISK_HEADROOM_BYTES);
    append_each(w, 5);
    assert_int_equal(entries_in_segment(w), 5);
    assert_int_equal(journal_bytes(w), 0);
    world_free(w);
}
