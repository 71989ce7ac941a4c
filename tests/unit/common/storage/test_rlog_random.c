/* A log's life by dice: appends of all kinds, cuts, new terms, reads, checkpoints with retention, rolls,
 * closes, kills and power losses, with the model watching. A seed that fails is printed; it fails
 * again. */
#include "tests/lib/c/test.h"
#include "tests/unit/common/storage/fixture.h"

enum { SEEDS_WITHOUT_JOURNAL = 150, SEEDS = 250, STEPS = 60 };

static uint64_t dice(struct world *w, uint64_t below)
{
    return sim_random(w->s.sim, below);
}

/* In memory or on disk: the entries that are asked for, and the right ones. */
static void some_read(struct world *w)
{
    struct rlog_facts facts;
    rlog_facts(w->log, &facts);
    if (facts.last_index == facts.base_index) return;
    uint64_t held = facts.last_index - facts.base_index;
    uint64_t from = facts.base_index + 1 + dice(w, held);
    struct read_call call = { .op = { .to_index = facts.last_index,
                                      .bytes_max = dice(w, 3000),
                                      .skip_internal = dice(w, 2) == 0 } };
    const struct entry *first = model_entry(model(w), from);
    bool by_offset = dice(w, 2) == 0 && first->count > 0;
    if (by_offset)
        call.op.from_offset = first->offset + dice(w, first->count);
    else
        call.op.from_index = from;
    enum status s = read_log(w, &call);
    if (!alive(w)) return;
    assert_int_equal(s, STATUS_OK);
    uint64_t expected = from;
    for (size_t i = 0; i < call.op.n; i++, expected++) {
        while (call.op.skip_internal && model_entry(model(w), expected)->count == 0) expected++;
        assert_true(same_entry(&call.op.entries[i], model_entry(model(w), expected)));
    }
    if (!call.op.skip_internal) assert_true(call.op.n > 0);
    rlog_read_close(&call.op);
}

/* What raft would call committed: never cut below it. */
static uint64_t commit_of(struct world *w)
{
    struct rlog_facts facts;
    rlog_facts(w->log, &facts);
    return facts.checkpoint.index;
}

static void some_cut(struct world *w, uint64_t released)
{
    uint64_t low = commit_of(w) > released ? commit_of(w) : released;
    if (model_last(w) <= low || w->versions_n >= VERSIONS_MAX) return;
    uint64_t index = low + 1 + dice(w, model_last(w) - low);
    new_term(w);
    if (alive(w)) cut(w, index);
}

static void some_checkpoint(struct world *w, uint64_t *released)
{
    uint64_t low = commit_of(w);
    if (w->durable <= low) return;
    uint64_t x = low + 1 + dice(w, w->durable - low);
    if (x > *released) release_to(w, *released = x);
    bool with_state = dice(w, 2) == 0 && write_state(w, x);
    char name[40] = "";
    if (with_state) snprintf(name, sizeof name, "state-%d", (int)x);
    if (alive(w)) checkpoint(w, x, dice(w, 2) == 0 ? x - dice(w, x - BASE) : 0, name);
}

/* As raft would let it: below the checkpoint, and not its last entries. */
static void some_compaction(struct world *w)
{
    uint64_t x = commit_of(w);
    if (x < BASE + 3) return;
    struct compact_call call = compact_call_of(w, x - dice(w, 3), 1 + dice(w, 30));
    call.is_refused = dice(w, 10) == 0;
    enum status s = compact_until_done(&call);
    if (!alive(w)) return;
    assert_int_equal(s, call.is_refused && s != STATUS_OK ? STATUS_CANCELED : STATUS_OK);
    rlog_check(w->log);
    expect_compacted(w, model(w));
}

static void some_step(struct world *w, uint64_t *released)
{
    uint64_t throw = dice(w, 100);
    if (throw < 3 && w->journal_bytes > 0) {
        append_large(w);
    } else if (throw < 20) {
        append_records(w, 1 + (uint32_t)dice(w, 3), dice(w, 400));
    } else if (throw < 40) {
        append_keyed(w, 1 + (uint32_t)dice(w, 8), dice(w, 100));
    } else if (throw < 48) {
        append_internal(w, INTERNAL_BARRIER, "");
    } else if (throw < 52) {
        append_internal(w, INTERNAL_CONFIGURATION, "some members");
    } else if (throw < 60) {
        some_cut(w, *released);
    } else if (throw < 64) {
        new_term(w);
    } else if (throw < 74) {
        run_ms(w, dice(w, 4));
    } else if (throw < 78) {
        run_ms(w, dice(w, 12000));
    } else if (throw < 90) {
        some_read(w);
    } else if (throw < 92) {
        if (w->durable > *released) release_to(w, *released = w->durable);
    } else if (throw < 95) {
        some_compaction(w);
    } else {
        some_checkpoint(w, released);
    }
}

static void restart(struct world *w, uint64_t *released)
{
    uint64_t how = dice(w, 4);
    if (alive(w) && how == 0) world_stop(w);
    enum sim_crash crash = alive(w) && how != 1 ? SIM_POWER_LOSS : SIM_KILL;
    enum status s = world_restart(w, crash);
    if (s != STATUS_OK) print_error("start: %s: %s\n", status_name(s), w->why);
    assert_int_equal(s, STATUS_OK);
    expect_found(w);
    *released = BASE;
    assert_true(world_promise(w));
    if (w->journal_bytes > 0) settle(w); /* The journal drops the forgotten versions. */
}

static void live(uint64_t seed)
{
    struct world *w = malloc(sizeof *w);
    uint64_t released = BASE;
    world_init(w, seed, NULL);
    w->segment_bytes = 500 + seed % 7 * 500;
    w->tail_bytes = seed % 3 * 1000;
    w->sync_mode = seed % 4 == 0 ? SYNC_FILE : SYNC_AUTO;
    if (seed > SEEDS_WITHOUT_JOURNAL) {
        w->journal_bytes = KIB(8) << seed % 5;
        w->segment_bytes *= 4;
        w->tail_bytes = seed % 3 == 0 ? 3000 : MIB(1);
    }
    assert_int_equal(world_start(w), STATUS_OK);
    assert_true(world_promise(w));
    for (int life = 0; life < 4; life++) {
        if (dice(w, 3) == 0) sim_disk_crash_at(w->s.disk, 1 + dice(w, 150), SIM_POWER_LOSS);
        for (int i = 0; i < STEPS && alive(w); i++) some_step(w, &released);
        sim_disk_crash_at(w->s.disk, 0, SIM_KILL);
        restart(w, &released);
    }
    world_free(w);
}

static uint64_t seed_at_work;

TEST(whatever_happens_the_log_holds_what_it_told)
{
    const char *one = getenv("SEED");
    if (one != NULL) {
        live(strtoull(one, NULL, 10));
        return;
    }
    for (seed_at_work = 1; seed_at_work <= SEEDS; seed_at_work++) live(seed_at_work);
    seed_at_work = 0;
}

static int print_seed(void **state)
{
    if (seed_at_work != 0) print_error("SEED=%llu fails again\n", (unsigned long long)seed_at_work);
    return 0;
}

TEST_FIXTURE(NULL, print_seed)
