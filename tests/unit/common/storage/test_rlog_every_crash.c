/* One long life of a log: appends, cuts, rolls, checkpoints, compactions, restarts, failed syncs. Before each operation
 * that changes the disk the power fails, in every way that the disk's model has (512-byte sectors, sizes and
 * folder entries that are not synced are there or not; a sector that never was holds zeros, or garbage), and
 * what is left must start: with all that was told to be durable, and nothing foreign.
 *
 * bounded  of a crash with more outcomes than OUTCOMES these are taken: nothing is kept, all is, all but
 *          one thing, one thing alone, then dice. A state of the disk that was looked at is not looked
 *          at again. A sector that was being written is old or new, as ARCHITECTURE's disk model has it,
 *          never torn.
 * journal  seeds 5 to 8, 13 to 16 and so on write through a journal with very small files
 * sizes    in seeds 6, 14 and so on, some journaled entries span many blocks
 * size     CRASH_STEPS, CRASH_OUTCOMES and SEED in the environment; tests/crashes/run does all of it */
#include <uthash.h>

#include "common/base/rng.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/storage/fixture.h"

enum { QUICK_STEPS = 60, QUICK_OUTCOMES = 64 };
enum { MEDIUM_JOURNAL_BYTES = 136 << 10 }; /* It takes appends of up to 17 KiB. */
enum { SEGMENTS_MAX = 16 }; /* of a compacted log: each outcome copies and opens them all */

/* The disk as it was before an operation, and what had been told by then. */
struct moment {
    struct sim *sim;
    struct sim_disk *disk;
    uint64_t durable;
    struct moment *next;
};

struct seen {
    uint64_t key;
    UT_hash_handle hh;
};

struct life {
    struct world *w;
    struct rng dice;
    struct moment *first, **last;
    struct seen *seen;
    uint64_t released;
    uint64_t cut_ms; /* of the last cut */
    uint64_t era;    /* another one after each cut: then other logs are right */
    size_t outcomes_max;
    bool compacts; /* old segments, before it drops them */
    uint64_t moments_n, outcomes_n, states_n;
};

/* ---- one outcome: which of the things that might survive do ---- */

enum { KEEP_NONE, KEEP_ALL, KEEP_ALL_BUT_ONE, KEEP_ONE, KEEP_BITS, KEEP_DICE };

struct outcome {
    int kind;
    uint64_t which;
    size_t asked_n;
    struct rng dice;
};

static bool keeps(void *arg)
{
    struct outcome *o = arg;
    size_t i = o->asked_n++;
    switch (o->kind) {
    case KEEP_NONE: return false;
    case KEEP_ALL: return true;
    case KEEP_ALL_BUT_ONE: return i != o->which;
    case KEEP_ONE: return i == o->which;
    case KEEP_BITS: return i < 64 && (o->which >> i & 1) != 0;
    }
    return rng_below(&o->dice, 2) == 0;
}

/* The n-th outcome of a crash with so many things; false: there are no more. */
static bool outcome_of(const struct life *l, size_t things, size_t n, struct outcome *out)
{
    *out = (struct outcome){ .kind = KEEP_BITS, .which = n };
    if (things < 16 && (size_t)1 << things <= l->outcomes_max) return n < (size_t)1 << things;
    out->dice.state = l->moments_n * 1000 + n;
    out->kind = n == 0 ? KEEP_NONE : n == 1 ? KEEP_ALL : KEEP_DICE;
    if (n >= 2 && n - 2 < 2 * things && 2 * things + 2 <= l->outcomes_max) {
        out->kind = n % 2 == 0 ? KEEP_ALL_BUT_ONE : KEEP_ONE;
        out->which = (n - 2) / 2;
    }
    return n < l->outcomes_max;
}

/* ---- what is left must start ---- */

static bool is_new(struct life *l, uint64_t digest, uint64_t durable)
{
    struct rng mix = { digest ^ durable << 40 ^ l->era << 20 };
    uint64_t key = rng_next(&mix);
    struct seen *s;
    HASH_FIND(hh, l->seen, &key, sizeof key, s);
    if (s != NULL) return false;
    s = calloc(1, sizeof *s);
    s->key = key;
    HASH_ADD(hh, l->seen, key, sizeof s->key, s);
    return true;
}

static void expect_it_starts(struct life *l, struct sim_disk *left, uint64_t durable)
{
    struct world *x = calloc(1, sizeof *x);
    x->s.sim = sim_new(1, NULL);
    x->s.disk = sim_disk_clone(x->s.sim, left);
    x->s.process = sim_process_new(x->s.sim, "single", x->s.disk);
    x->s.env = sim_process_env(x->s.process);
    x->sync_mode = l->w->sync_mode;
    x->segment_bytes = l->w->segment_bytes;
    x->journal_bytes = l->w->journal_bytes;
    memcpy(x->versions, l->w->versions, sizeof x->versions); /* borrowed */
    x->versions_n = l->w->versions_n;
    x->durable = durable;
    enum status s = world_start(x);
    if (s != STATUS_OK) print_error("start: %s: %s\n", status_name(s), x->why);
    assert_int_equal(s, STATUS_OK);
    expect_version(x);
    world_stop(x);
    sim_single_free(&x->s);
    free(x);
}

/* Of sectors that never were durable: percent. */
enum { ZEROS = 0, GARBAGE = 100 };

static size_t lose(struct life *l, const struct moment *m, struct outcome *o,
                   uint32_t garbage_percent)
{
    struct sim_disk *left = sim_disk_clone(m->sim, m->disk);
    struct sim_disk_opts *opts = sim_disk_options(left);
    opts->loss = SIM_LOSS_CHOSEN;
    opts->keeps = keeps;
    opts->keeps_arg = o;
    opts->garbage_percent = garbage_percent;
    sim_disk_power_loss(left);
    l->outcomes_n++;
    if (is_new(l, sim_disk_digest(left, true), m->durable)) {
        l->states_n++;
        expect_it_starts(l, left, m->durable);
    }
    return o->asked_n;
}

static void crash_in_every_way(struct life *l, const struct moment *m)
{
    struct outcome o = { .kind = KEEP_ALL };
    l->moments_n++;
    size_t things = lose(l, m, &o, ZEROS);
    for (size_t n = 0; outcome_of(l, things, n, &o); n++) {
        struct outcome again = o;
        lose(l, m, &o, ZEROS);
        lose(l, m, &again, GARBAGE);
    }
}

/* ---- moments ---- */

static void before_operation(void *arg)
{
    struct life *l = arg;
    struct moment *m = calloc(1, sizeof *m);
    m->sim = sim_new(1, NULL);
    m->disk = sim_disk_clone(m->sim, l->w->s.disk);
    m->durable = l->w->durable;
    *l->last = m;
    l->last = &m->next;
}

/* The model must still be what it was then: before each cut and each restart. */
static void look_back(struct life *l)
{
    struct moment *next;
    for (struct moment *m = l->first; m != NULL; m = next) {
        next = m->next;
        crash_in_every_way(l, m);
        sim_free(m->sim);
        free(m);
    }
    l->first = NULL;
    l->last = &l->first;
}

/* ---- steps ---- */

static uint64_t draw(struct life *l, uint64_t below)
{
    return rng_below(&l->dice, below);
}

static uint64_t committed(struct life *l)
{
    struct rlog_facts facts;
    rlog_facts(l->w->log, &facts);
    return facts.checkpoint.index > l->released ? facts.checkpoint.index : l->released;
}

static void some_cut(struct life *l)
{
    struct world *w = l->w;
    uint64_t low = committed(l), last = model_last(w);
    if (last <= low || w->versions_n + 1 >= VERSIONS_MAX) return;
    uint64_t most = last - low < 6 ? last - low : 6;
    new_term(w);
    look_back(l);
    l->era++;
    l->cut_ms = sim_now_ms(w->s.sim);
    cut(w, last - draw(l, most));
}

/* Keeps the log short, too. */
static void some_checkpoint(struct life *l)
{
    struct world *w = l->w;
    uint64_t low = committed(l);
    if (w->durable <= low) return;
    uint64_t x = w->durable - draw(l, w->durable - low < 4 ? w->durable - low : 4);
    char name[40] = "";
    release_to(w, l->released = x);
    size_t segments;
    free(rlog_all_segments(w->log, &segments));
    uint64_t drop_below =
        l->compacts && segments <= SEGMENTS_MAX ? 0 : x - draw(l, x - BASE < 9 ? x - BASE : 9);
    if (draw(l, 2) == 0 && write_state(w, x)) snprintf(name, sizeof name, "state-%d", (int)x);
    assert_int_equal(checkpoint(w, x, drop_below, name), STATUS_OK);
}

/* Below the checkpoint, and not its last entries, as raft would let it. */
static void some_compaction(struct life *l)
{
    struct rlog_facts facts;
    rlog_facts(l->w->log, &facts);
    if (facts.checkpoint.index < BASE + 3) return;
    uint64_t below = facts.checkpoint.index - draw(l, 3);
    assert_int_equal(compact(l->w, below, 1 + draw(l, 30)), STATUS_OK);
}

static void roll_call(void *arg)
{
    rlog_roll(((struct world *)arg)->log);
}

/* A kill, a clean stop, a power loss, or a sync that fails, of which the process dies. */
static void some_restart(struct life *l)
{
    struct world *w = l->w;
    uint64_t how = draw(l, 4);
    if (how == 0) {
        append_records(w, 1, draw(l, 600));
        sim_disk_fail_next(w->s.disk, SIM_OP_SYNC | SIM_OP_SYNCFS, "*", 1, SIM_FAULT_IO, 1);
        run_ms(w, 100);
        sim_disk_heal(w->s.disk);
    }
    if (how == 1) world_stop(w);
    look_back(l);
    enum status s = world_restart(w, how == 2 && alive(w) ? SIM_POWER_LOSS : SIM_KILL);
    if (s != STATUS_OK) print_error("start: %s: %s\n", status_name(s), w->why);
    assert_int_equal(s, STATUS_OK);
    if (w->journal_bytes > 0) settle(w); /* The journal drops the versions that are forgotten. */
    look_back(l);
    expect_found(w);
    l->era++;
    l->released = BASE;
    assert_true(world_promise(w));
}

/* So that the records of one entry are due while another is on its way to the disk. */
static void append_around_a_second(struct life *l)
{
    append_records(l->w, 1, draw(l, 600));
    settle(l->w);
    run_ms(l->w, 994 + draw(l, 6));
    look_back(l);
    append_records(l->w, 1, 600 + draw(l, 1000));
    run_ms(l->w, 8);
}

/* Until a later entry is durable, replay may bring back entries that were cut. */
static bool journal_may_have_old_versions(const struct life *l)
{
    enum { TWO_ROTATIONS_MS = 20000 };
    return l->w->journal_bytes > 0 && sim_now_ms(l->w->s.sim) < l->cut_ms + TWO_ROTATIONS_MS;
}

static void some_step(struct life *l)
{
    struct world *w = l->w;
    uint64_t dice = draw(l, 100);
    if (dice < 45) {
        if (w->journal_bytes > 0 && dice % 22 == 0)
            append_large(w);
        else if (w->journal_bytes == MEDIUM_JOURNAL_BYTES && dice % 4 == 1)
            append_records(w, 1, KIB(8) + draw(l, KIB(8)));
        else if (l->compacts)
            append_keyed(w, 1 + (uint32_t)draw(l, 6), draw(l, 60));
        else
            append_records(w, 1 + (uint32_t)draw(l, 3), draw(l, 600));
        if (dice < 25) settle(w);
    } else if (dice < 50) {
        append_internal(w, dice < 48 ? INTERNAL_BARRIER : INTERNAL_CONFIGURATION, "members");
    } else if (dice < 56) {
        append_around_a_second(l);
    } else if (dice < 62) {
        run_ms(w, draw(l, 4));
    } else if (dice < 70) {
        run_ms(w, draw(l, 12000));
    } else if (dice < 78) {
        some_cut(l);
    } else if (dice < 86) {
        some_checkpoint(l);
    } else if (dice < 90) {
        if (l->compacts) some_compaction(l);
    } else if (dice < 93) {
        sim_process_call(w->s.process, roll_call, w);
    } else if (dice < 96) {
        new_term(w);
    } else if (dice < 98) {
        some_restart(l);
    } else {
        settle(w);
    }
    look_back(l);
    if (w->versions_n > 1 && w->durable == model_last(w) && !journal_may_have_old_versions(l)) {
        settle(w); /* the cuts have reached the disk */
        look_back(l);
        forget_versions_but(w, w->versions_n - 1);
        l->era++;
    }
}

/* ---- a life ---- */

static uint64_t number_of(const char *name, uint64_t otherwise)
{
    const char *text = getenv(name);
    return text != NULL ? strtoull(text, NULL, 10) : otherwise;
}

static void live(uint64_t seed, uint64_t steps, size_t outcomes)
{
    struct life *l = calloc(1, sizeof *l);
    struct sim_disk_opts opts = sim_disk_opts_default();
    l->dice.state = seed;
    l->last = &l->first;
    l->outcomes_max = outcomes;
    l->released = BASE;
    l->w = malloc(sizeof *l->w);
    opts.garbage_percent = 0;
    world_init(l->w, seed, &opts);
    l->w->segment_bytes = 900 + seed % 3 * 500;
    if ((seed - 1) / 4 % 2 == 1) {
        l->w->journal_bytes = KIB(12) << seed % 2;
        l->w->segment_bytes *= 6;
    }
    if (seed % 8 == 6) {
        l->w->journal_bytes = MEDIUM_JOURNAL_BYTES;
        l->w->segment_bytes = KIB(64);
    }
    l->compacts = seed % 4 == 3;
    l->w->sync_mode = seed % 2 == 0 ? SYNC_FILE : SYNC_AUTO;
    /* records and their data meet on the way to the disk */
    sim_options(l->w->s.sim)->job_us[ENV_JOB_SYNC] = (struct sim_range){ 20, 5000 };
    sim_disk_watch(l->w->s.disk, before_operation, l);
    assert_int_equal(world_start(l->w), STATUS_OK);
    assert_true(world_promise(l->w));
    for (uint64_t i = 0; i < steps; i++) some_step(l);
    sim_disk_watch(l->w->s.disk, NULL, NULL);
    print_message("%d steps, %d moments, %d outcomes, %d states\n", (int)steps, (int)l->moments_n,
                  (int)l->outcomes_n, (int)l->states_n);
    world_free(l->w);
    struct seen *s, *next;
    HASH_ITER(hh, l->seen, s, next)
    {
        HASH_DEL(l->seen, s);
        free(s);
    }
    free(l);
}

TEST(whatever_a_power_loss_leaves_starts_with_all_that_was_durable)
{
    uint64_t steps = number_of("CRASH_STEPS", QUICK_STEPS);
    uint64_t outcomes = number_of("CRASH_OUTCOMES", QUICK_OUTCOMES);
    uint64_t seed = number_of("SEED", 0);
    if (seed != 0) {
        live(seed, steps, outcomes);
        return;
    }
    for (seed = 1; seed <= 6; seed++) live(seed, steps, outcomes);
}
