/* stories -- what a log goes through, to be told with a crash, a failed sync or a full disk anywhere in
 * it. Every step does nothing once the process is dead. */
#ifndef FLOTILLA_TESTS_STORAGE_STORIES_H
#define FLOTILLA_TESTS_STORAGE_STORIES_H

#include "tests/unit/common/storage/fixture.h"

struct story {
    const char *name;
    void (*given)(struct world *w); /* without a crash */
    void (*then)(struct world *w);  /* with a crash somewhere */
};

/* From this seed on, a story writes through a journal that rotates every few frames. */
enum { JOURNAL_SEED = 3000 };

static inline struct world *world_before(const struct story *story, uint64_t seed)
{
    struct world *w = malloc(sizeof *w);
    struct sim_disk_opts opts = sim_disk_opts_default();
    world_init(w, seed, &opts);
    w->segment_bytes = 1500;
    w->tail_bytes = seed % 2 == 0 ? 0 : 1 << 20;
    w->sync_mode = seed % 3 == 0 ? SYNC_FILE : SYNC_AUTO;
    if (seed >= JOURNAL_SEED) {
        w->journal_bytes = KIB(8) << seed % 2 * 3;
        w->tail_bytes = MIB(1);
    }
    assert_int_equal(world_start(w), STATUS_OK);
    assert_true(world_promise(w));
    if (seed >= JOURNAL_SEED) world_start_journal(w);
    story->given(w);
    return w;
}

static inline void expect_start(struct world *w, enum status s)
{
    if (s != STATUS_OK) print_error("start: %s: %s\n", status_name(s), w->why);
    assert_int_equal(s, STATUS_OK);
    expect_found(w);
}

/* What is acknowledged after a restart is as durable as anything. */
static inline void expect_goes_on(struct world *w)
{
    assert_true(world_promise(w));
    for (int i = 0; i < 3; i++) append_records(w, 2, 300);
    settle(w);
    assert_int_equal(w->durable, model_last(w));
    sim_disk_options(w->s.disk)->loss = SIM_LOSS_ALL;
    expect_start(w, world_restart(w, SIM_POWER_LOSS));
}

/* ---- stories ---- */

static inline void some_entries(struct world *w)
{
    for (int i = 0; i < 4; i++) append_records(w, 2, 200);
    settle(w);
}

static inline void append_and_roll(struct world *w)
{
    for (int i = 0; i < 12; i++) {
        append_records(w, 1, 250);
        if (i % 3 == 0) append_internal(w, INTERNAL_BARRIER, "");
        if (i % 2 == 0) settle(w);
    }
    run_ms(w, 1500);
    append_records(w, 1, 40);
    settle(w);
    run_ms(w, 11000);
}

/* ---- cut ---- */

static inline void entries_in_three_segments(struct world *w)
{
    for (int i = 0; i < 14; i++) append_records(w, 1, 250);
    settle(w);
    run_ms(w, 1200);
    append_records(w, 1, 250);
    settle(w);
    world_promise(w); /* with a durable end that the cut must lower */
    new_term(w);
}

static inline void cut_within_the_last_segment(struct world *w)
{
    cut(w, model_last(w));
    append_records(w, 1, 250);
    append_records(w, 4, 10);
    settle(w);
}

static inline void cut_two_segments_away(struct world *w)
{
    cut(w, BASE + 5);
    for (int i = 0; i < 5; i++) append_records(w, 1, 250);
    settle(w);
}

static inline void cut_at_a_segments_first_entry(struct world *w)
{
    struct rlog_segment_facts facts[10];
    if (!alive(w)) return;
    size_t n = rlog_segments(w->log, facts, 10);
    assert_true(n > 2);
    cut(w, facts[n - 2].first_index);
    append_records(w, 1, 250);
    settle(w);
}

static inline void cut_while_writing_and_again_deeper(struct world *w)
{
    append_records(w, 1, 250);
    append_records(w, 1, 600);
    append_records(w, 1, 900); /* rolls */
    run_ms(w, 1);
    cut(w, model_last(w) - 1);
    append_records(w, 2, 90);
    run_ms(w, 2);
    new_term(w);
    if (alive(w)) cut(w, BASE + 7);
    append_records(w, 2, 80);
    append_internal(w, INTERNAL_CONFIGURATION, "other members");
    settle(w);
}

/* Two leaders got the same records from a producer that tried again, and put them at the same index. */
static inline void entries_of_a_newer_term(struct world *w)
{
    append_records(w, 1, 100);
    w->term = 5;
    world_promise(w);
    w->entry_term = 3;
    append(w, batch_of(1, 500, 7, 'x'));
    append(w, batch_of(1, 500, 7, 'y'));
    append(w, batch_of(1, 500, 7, 'z'));
    settle(w);
}

/* If the cut is not synced before the new bytes, a crash can leave the new header of x over its old
 * body, which is the same, and the old y behind it: both whole, in an order that never was. */
static inline void cut_and_append_the_same_in_an_older_term(struct world *w)
{
    cut(w, BASE + 2);
    w->entry_term = 2;
    append(w, batch_of(1, 500, 7, 'x'));
    settle(w);
    w->entry_term = 0;
}

/* ---- checkpoint ---- */

static inline void move_the_checkpoint_twice(struct world *w)
{
    if (write_state(w, BASE + 6)) checkpoint(w, BASE + 6, 0, "state-8");
    append_records(w, 1, 30);
    settle(w);
    if (write_state(w, BASE + 14)) checkpoint(w, BASE + 14, BASE + 11, "state-16");
    append_internal(w, INTERNAL_CONFIGURATION, "more members");
    append_records(w, 1, 30);
    settle(w);
}

/* ---- compaction ---- */

static inline void keys_in_many_segments(struct world *w)
{
    for (int i = 0; i < 24; i++) {
        append_keyed(w, 6, 30);
        if (i % 5 == 0) append_internal(w, INTERNAL_BARRIER, "");
    }
    settle(w);
    world_promise(w);
    checkpoint(w, model_last(w) - 2, 0, "");
    release_to(w, model_last(w));
}

/* Twice: the second one finds what the first one left, and more. */
static inline void compact_twice(struct world *w)
{
    compact(w, BASE + 15, 1000);
    append_keyed(w, 4, 30);
    compact(w, BASE + 26, 12);
    append_keyed(w, 4, 30);
    settle(w);
}

/* ---- adoption ---- */

struct adopt_call {
    struct world *w;
    struct rlog_adoption facts;
    struct rlog_configuration configuration;
    struct rlog_term_run runs[2];
    uint64_t to;
    enum status result;
};

static inline void adopt_call(void *arg)
{
    struct adopt_call *call = arg;
    struct world *w = call->w;
    struct rlog_birth birth = world_birth();
    struct rlog_incoming *in;
    struct err err = { "" };
    struct rlog_adoption *f = &call->facts;
    call->result = rlog_incoming_open(w->s.env, FOLDER, &birth.id, f, &in, &err);
    if (call->result != STATUS_OK) return;
    for (uint64_t i = f->base_index + 1; i <= call->to && call->result == STATUS_OK; i++)
        call->result = rlog_incoming_append(in, model_entry(model(w), i), 1, &err);
    struct slice state = slice_of_text("a state from far away");
    if (call->result == STATUS_OK) call->result = rlog_incoming_state(in, state, 0, &err);
    if (call->result == STATUS_OK) call->result = rlog_incoming_adopt(in, f, &err);
    rlog_incoming_close(in);
    if (call->result != STATUS_OK && call->result != STATUS_DISK_FULL && alive(w))
        print_error("adopt: %s\n", err.text);
}

/* The model goes on from `keep_to` with the leader's entries, in a term of its own. */
static inline void model_of_the_leader(struct world *w, uint64_t keep_to, size_t n)
{
    model_cut(w, keep_to + 1);
    for (size_t i = 0; i < n; i++) {
        struct version *v = model(w);
        uint64_t offset = v->n == 0 ? 0 : entry_offset_end(v->at[v->n - 1]);
        struct entry *e = malloc(sizeof *e);
        *e = entry_for(batch_of(1, 40 + i, 77 + 60000 * (int64_t)i, 9), BASE + 1 + v->n, offset,
                       w->term);
        v->at[v->n++] = e;
    }
}

/* Facts of the model's log up to x as a leader would tell them; the configuration's bytes are missing. */
static inline void adopt_facts(struct adopt_call *call, struct world *w, uint64_t base,
                               uint64_t keep_to, uint64_t x)
{
    *call = (struct adopt_call){ .w = w, .to = model_last(w), .result = STATUS_CANCELED };
    const struct entry *before = base > BASE ? model_entry(model(w), base) : NULL;
    const struct entry *at_x = model_entry(model(w), x);
    call->configuration = (struct rlog_configuration){ .index = base, .bytes = NULL };
    call->runs[0] = (struct rlog_term_run){ BASE + 1, 0, 1 };
    call->runs[1] = (struct rlog_term_run){ BASE + 1, 0, w->term };
    const struct version *v = model(w);
    for (size_t i = 0; i < v->n && v->at[i]->term < w->term; i++) {
        call->runs[1].first_index = v->at[i]->index + 1;
        call->runs[1].first_offset = entry_offset_end(v->at[i]);
    }
    bool one_term = call->runs[1].first_index == BASE + 1;
    call->facts = (struct rlog_adoption){
        .base_index = base,
        .base_term = before != NULL ? before->term : 1,
        .base_offset = before != NULL ? entry_offset_end(before) : 0,
        .compacted_offset = before != NULL ? entry_offset_end(before) : 0,
        .keep_to = keep_to,
        .checkpoint = { x, at_x->term, entry_offset_end(at_x), 0, base },
        .configurations = &call->configuration,
        .configurations_n = 1,
        .runs = one_term ? call->runs + 1 : call->runs,
        .runs_n = one_term ? 1 : 2,
        .state_name = "state-copied",
    };
}

static inline void adopt(struct world *w, uint64_t base, uint64_t keep_to, uint64_t x)
{
    struct adopt_call call;
    adopt_facts(&call, w, base, keep_to, x);
    if (!world_close(w)) return;
    call.configuration.bytes = buf_copy(NULL, slice_of_text("members of then"));
    if (sim_process_call(w->s.process, adopt_call, &call)) {
        assert_true(call.result == STATUS_OK || call.result == STATUS_DISK_FULL);
        enum status s = world_reopen(w);
        if (alive(w) && s != STATUS_DISK_FULL) expect_start(w, s);
    }
    buf_unref(call.configuration.bytes);
}

static inline void adopt_behind_a_common_prefix(struct world *w)
{
    if (!alive(w)) return;
    model_of_the_leader(w, BASE + 9, 20);
    adopt(w, BASE + 9, BASE + 9, BASE + 25);
    append_records(w, 1, 30);
    settle(w);
}

static inline void adopt_a_log_that_begins_later(struct world *w)
{
    if (!alive(w)) return;
    model_of_the_leader(w, BASE, 40);
    w->durable = BASE;
    adopt(w, BASE + 20, 0, BASE + 38);
    append_records(w, 1, 30);
    settle(w);
}

/* The own log had more that was durable, and was never committed. */
static inline void adopt_a_shorter_log(struct world *w)
{
    if (!alive(w)) return;
    model_of_the_leader(w, BASE + 5, 4);
    adopt(w, BASE + 5, BASE + 5, BASE + 9);
    append_records(w, 1, 30);
    settle(w);
}

/* A state and nothing behind it. */
static inline void adopt_an_empty_log(struct world *w)
{
    if (!alive(w)) return;
    model_of_the_leader(w, BASE, 40);
    w->durable = BASE;
    adopt(w, BASE + 40, 0, BASE + 40);
    append_records(w, 1, 30);
    settle(w);
}

static inline void nothing_yet(struct world *w)
{
}

static inline void first_entries(struct world *w)
{
    append_records(w, 1, 10);
    settle(w);
    world_promise(w);
}

enum story_name {
    FIRST_ENTRY,
    APPEND_AND_ROLL,
    CUT_WITHIN_THE_LAST_SEGMENT,
    CUT_TWO_SEGMENTS_AWAY,
    CUT_AT_A_SEGMENTS_FIRST_ENTRY,
    CUT_WHILE_WRITING_AND_AGAIN_DEEPER,
    CUT_AND_APPEND_THE_SAME_IN_AN_OLDER_TERM,
    CHECKPOINT,
    COMPACTION,
    ADOPT_BEHIND_A_COMMON_PREFIX,
    ADOPT_A_LOG_THAT_BEGINS_LATER,
    ADOPT_A_SHORTER_LOG,
    ADOPT_AN_EMPTY_LOG,
    STORIES
};

static const struct story stories[STORIES] = {
    { "first entry", nothing_yet, first_entries },
    { "append and roll", some_entries, append_and_roll },
    { "cut within the last segment", entries_in_three_segments, cut_within_the_last_segment },
    { "cut two segments away", entries_in_three_segments, cut_two_segments_away },
    { "cut at a segment's first entry", entries_in_three_segments, cut_at_a_segments_first_entry },
    { "cut while writing, again deeper", entries_in_three_segments,
      cut_while_writing_and_again_deeper },
    { "cut and append the same in an older term", entries_of_a_newer_term,
      cut_and_append_the_same_in_an_older_term },
    { "checkpoint", entries_in_three_segments, move_the_checkpoint_twice },
    { "compaction", keys_in_many_segments, compact_twice },
    { "adopt behind a common prefix", entries_in_three_segments, adopt_behind_a_common_prefix },
    { "adopt a log that begins later", entries_in_three_segments, adopt_a_log_that_begins_later },
    { "adopt a shorter log", entries_in_three_segments, adopt_a_shorter_log },
    { "adopt an empty log", entries_in_three_segments, adopt_an_empty_log },
};

#endif
