/* Crashes at every disk operation of every procedure, each with several things that a power loss may
 * leave, and then again during the start that follows. A start never finds the log faulty after a
 * mere crash, finds all that was durable, and nothing that never was. */
#include "common/storage/index.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/storage/stories.h"

enum { OUTCOMES = 6, JOURNAL_OUTCOMES = 2 };

static uint64_t operations_of(const struct story *story, uint64_t seed)
{
    struct world *w = world_before(story, seed);
    uint64_t before = sim_disk_ops(w->s.disk, SIM_OPS_CHANGING);
    story->then(w);
    settle(w);
    uint64_t n = sim_disk_ops(w->s.disk, SIM_OPS_CHANGING) - before;
    assert_true(alive(w));
    expect_found(w);
    world_free(w);
    return n;
}

static void crash_once(const struct story *story, uint64_t seed, uint64_t n)
{
    if (getenv("STORY_TRACE") != NULL)
        print_message("%s: outcome %d, operation %d\n", story->name, (int)seed, (int)n);
    struct world *w = world_before(story, seed);
    enum sim_crash how = seed % 5 == 4 ? SIM_KILL : SIM_POWER_LOSS;
    sim_disk_crash_at(w->s.disk, n, how);
    story->then(w);
    settle(w);
    sim_disk_crash_at(w->s.disk, 0, how);
    if (!alive(w)) how = SIM_KILL; /* it has lost what it lost */
    if (seed % 3 == 1) {
        /* and once more while it starts */
        if (alive(w)) sim_process_crash(w->s.process, how);
        w->s.env = sim_process_restart(w->s.process);
        sim_disk_crash_at(w->s.disk, 1 + sim_random(w->s.sim, 12), SIM_POWER_LOSS);
        enum status s = world_start(w);
        if (alive(w)) expect_start(w, s);
        sim_disk_crash_at(w->s.disk, 0, SIM_KILL);
        how = alive(w) ? SIM_POWER_LOSS : SIM_KILL;
    }
    expect_start(w, world_restart(w, how));
    expect_goes_on(w);
    world_free(w);
}

static void crash_everywhere(const struct story *story)
{
    /* A kill; a power loss, and another one during the start. */
    static const uint64_t journal_outcomes[JOURNAL_OUTCOMES] = { JOURNAL_SEED + 14,
                                                                 JOURNAL_SEED + 1 };
    for (uint64_t k = 0; k < OUTCOMES + JOURNAL_OUTCOMES; k++) {
        uint64_t outcome = k < OUTCOMES ? k : journal_outcomes[k - OUTCOMES];
        uint64_t n = operations_of(story, outcome);
        assert_true(n > 0);
        for (uint64_t i = 1; i <= n; i++) crash_once(story, outcome, i);
    }
}

/* A process that is killed leaves all it did in the cache, synced or not. */
static bool killed_while_the_folder_is_made(uint64_t n)
{
    struct world *w = malloc(sizeof *w);
    world_init(w, n, &(struct sim_disk_opts){ .size_bytes = 1 << 24, .loss = SIM_LOSS_ALL });
    sim_disk_crash_at(w->s.disk, n, SIM_KILL);
    bool was_killed = world_start(w) == STATUS_CANCELED;
    sim_disk_crash_at(w->s.disk, 0, SIM_KILL);
    if (was_killed) {
        assert_int_equal(world_restart(w, SIM_KILL), STATUS_OK);
        assert_true(world_promise(w));
        append_records(w, 1, 100);
        settle(w);
        expect_start(w, world_restart(w, SIM_POWER_LOSS));
    }
    world_free(w);
    return was_killed;
}

TEST(a_folder_that_was_made_but_not_synced_is_there_after_a_power_loss)
{
    uint64_t n = 1;
    while (killed_while_the_folder_is_made(n)) n++;
    assert_true(n > 10);
}

TEST(crash_at_every_operation_of_the_first_entry)
{
    crash_everywhere(&stories[FIRST_ENTRY]);
}

TEST(crash_at_every_operation_of_append_and_roll)
{
    crash_everywhere(&stories[APPEND_AND_ROLL]);
}

TEST(crash_at_every_operation_of_a_cut)
{
    crash_everywhere(&stories[CUT_WITHIN_THE_LAST_SEGMENT]);
    crash_everywhere(&stories[CUT_TWO_SEGMENTS_AWAY]);
    crash_everywhere(&stories[CUT_AT_A_SEGMENTS_FIRST_ENTRY]);
}

TEST(crash_at_every_operation_of_cuts_among_writes)
{
    crash_everywhere(&stories[CUT_WHILE_WRITING_AND_AGAIN_DEEPER]);
}

TEST(no_new_header_is_ever_accepted_before_an_old_entry)
{
    crash_everywhere(&stories[CUT_AND_APPEND_THE_SAME_IN_AN_OLDER_TERM]);
}

static void probe_call(void *arg)
{
    struct world *w = arg;
    hard_state_probe(w->shard.hard_state, true);
}

/* The vote's durable end is below the cut already, in memory; the disk still has the one above it. */
TEST(a_cut_waits_for_a_vote_that_is_on_its_way_to_the_disk)
{
    struct world *w = world_new(1);
    for (int i = 0; i < 6; i++) append_records(w, 1, 100);
    settle(w);
    assert_true(world_promise(w));
    sim_disk_fail_next(w->s.disk, SIM_OP_SYNC, "*.log", 1, SIM_FAULT_HANG, 100);
    append_records(w, 1, 100);
    run_ms(w, 20);
    cut(w, BASE + 3); /* waits for the write */
    sim_disk_fail_next(w->s.disk, SIM_OP_SYNC, "*hard-states", 1, SIM_FAULT_HANG, 5000);
    sim_process_call(w->s.process, probe_call, w);
    run_ms(w, 20);
    w->term++;
    sim_process_call(w->s.process, world_put_call, w); /* behind the watchdog's pulse */
    run_ms(w, 2000);
    assert_false(w->is_put);
    sim_disk_options(w->s.disk)->loss = SIM_LOSS_ALL;
    expect_start(w, world_restart(w, SIM_POWER_LOSS));
    world_free(w);
}

TEST(crash_at_every_operation_of_a_checkpoint)
{
    crash_everywhere(&stories[CHECKPOINT]);
}

TEST(crash_at_every_operation_of_a_compaction)
{
    crash_everywhere(&stories[COMPACTION]);
}

/* A leader out of its mind is refused, and the old log stays. */
TEST(a_copy_whose_terms_fall_is_not_adopted)
{
    struct world *w = world_before(&stories[ADOPT_BEHIND_A_COMMON_PREFIX], 1);
    struct adopt_call call;
    model_of_the_leader(w, BASE + 9, 20);
    adopt_facts(&call, w, BASE + 9, BASE + 9, BASE + 25);
    assert_int_equal(call.facts.runs_n, 2);
    call.runs[1].first_index = call.runs[0].first_index;
    assert_true(world_close(w));
    call.configuration.bytes = buf_copy(NULL, slice_of_text("members of then"));
    sim_process_call(w->s.process, adopt_call, &call);
    buf_unref(call.configuration.bytes);
    assert_int_equal(call.result, STATUS_CONFLICT);
    assert_int_equal(world_reopen(w), STATUS_OK);
    expect_found(w);
    world_free(w);
}

static void note_index_bytes(void *arg, const char *path, size_t n)
{
    if (strstr(path, "incoming/") != NULL && strstr(path, ".index") != NULL) *(size_t *)arg += n;
}

/* The copy is never adopted, for its terms fall. */
TEST(a_copy_keeps_no_index_records_in_memory)
{
    struct world *w = world_before(&stories[ADOPT_BEHIND_A_COMMON_PREFIX], 1);
    struct adopt_call call;
    size_t bytes = 0;
    model_of_the_leader(w, BASE + 9, 20);
    adopt_facts(&call, w, BASE + 9, BASE + 9, BASE + 25);
    call.runs[1].first_index = call.runs[0].first_index;
    sim_process_call(w->s.process, adopt_call, &call);
    sim_disk_walk(w->s.disk, note_index_bytes, &bytes);
    assert_int_equal(bytes, INDEX_HEAD_BYTES + 20 * INDEX_RECORD_BYTES);
    world_free(w);
}

/* Of so many entries that come a minute after each other. */
static size_t segments_of_a_copy(size_t entries, struct rlog_options options)
{
    struct world *w = world_before(&stories[ADOPT_BEHIND_A_COMMON_PREFIX], 1);
    struct adopt_call call;
    size_t n, copied = 0;
    model_of_the_leader(w, BASE + 9, entries);
    adopt_facts(&call, w, BASE + 9, BASE + 9, BASE + 25);
    call.facts.options = options;
    assert_true(world_close(w));
    call.configuration.bytes = buf_copy(NULL, slice_of_text("members of then"));
    sim_process_call(w->s.process, adopt_call, &call);
    buf_unref(call.configuration.bytes);
    assert_int_equal(world_reopen(w), STATUS_OK);
    expect_found(w);
    struct rlog_segment_facts *segments = rlog_all_segments(w->log, &n);
    for (size_t i = 0; i < n; i++) copied += segments[i].first_index > BASE + 9;
    free(segments);
    world_free(w);
    return copied;
}

/* Else a week's records lie in one file, and retention takes none of them for another week. */
TEST(the_files_of_a_copy_end_as_its_topic_says)
{
    assert_int_equal(segments_of_a_copy(20, (struct rlog_options){ .segment_ms = 0 }), 1);
    assert_int_equal(segments_of_a_copy(20, (struct rlog_options){ .segment_ms = 5 * 60000 }), 4);
    assert_int_equal(segments_of_a_copy(20, (struct rlog_options){ .segment_bytes = 200 }), 10);
}

/* P13: clients choose the times. */
TEST(a_copy_makes_a_thousand_small_files_at_most)
{
    assert_int_equal(segments_of_a_copy(1010, (struct rlog_options){ .segment_ms = 1 }), 1000);
}

TEST(crash_at_every_operation_of_an_adoption)
{
    crash_everywhere(&stories[ADOPT_BEHIND_A_COMMON_PREFIX]);
    crash_everywhere(&stories[ADOPT_A_LOG_THAT_BEGINS_LATER]);
    crash_everywhere(&stories[ADOPT_A_SHORTER_LOG]);
    crash_everywhere(&stories[ADOPT_AN_EMPTY_LOG]);
}
