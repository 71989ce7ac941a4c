/* Reading a backlog from its segments. */
#include "tests/lib/c/test.h"
#include "tests/sim/env/env_sim_device.h"
#include "tests/unit/common/storage/damage.h"

#define SEGMENT FIRST ".log"

enum { READ_BYTES = 310 << 10, ENTRY_BYTES = 100 << 10, ENTRIES = 15 };

static void append_backlog(struct world *w, int entries, size_t value_bytes)
{
    for (int i = 0; i < entries; i++) append_records(w, 1, value_bytes);
    run_ms(w, 1100);
}

static struct world *empty_world(uint64_t segment_bytes)
{
    struct world *w = malloc(sizeof *w);
    world_init(w, 1, NULL);
    w->tail_bytes = 0;
    w->segment_bytes = segment_bytes;
    assert_int_equal(world_start(w), STATUS_OK);
    assert_true(world_promise(w));
    return w;
}

/* After the restart no entry is in memory, and all can still be truncated. */
static void make_cold(struct world *w)
{
    assert_true(world_close(w));
    assert_int_equal(world_reopen(w), STATUS_OK);
}

static struct world *cold_world(int entries, size_t value_bytes)
{
    struct world *w = empty_world(MIB(1) * 6 / 5);
    append_backlog(w, entries, value_bytes);
    make_cold(w);
    return w;
}

static struct read_call call_at(struct world *w, uint64_t offset)
{
    return (struct read_call){ .w = w,
                               .op = { .from_offset = offset,
                                       .to_index = model_last(w),
                                       .bytes_max = READ_BYTES,
                                       .cb = on_read } };
}

/* The memory that a response with these entries keeps. */
static size_t pinned_bytes(const struct rlog_read *op)
{
    size_t bytes = 0;
    for (size_t i = 0; i < op->n; i++)
        if (i == 0 || op->entries[i].piece.buf != op->entries[i - 1].piece.buf)
            bytes += op->entries[i].piece.buf->size_bytes;
    return bytes;
}

/* Checks what is served, and returns the offset behind it. */
static uint64_t read_up_to(struct world *w, uint64_t offset, size_t bytes_max)
{
    struct read_call call = call_at(w, offset);
    call.op.bytes_max = bytes_max;
    assert_int_equal(read_log(w, &call), STATUS_OK);
    assert_true(call.op.n > 0);
    for (size_t i = 0; i < call.op.n; i++)
        assert_true(same_entry(&call.op.entries[i], model(w)->at[offset++]));
    if (call.op.n > 1) assert_in_range(pinned_bytes(&call.op), 0, bytes_max + KIB(128));
    rlog_read_close(&call.op);
    return offset;
}

static uint64_t read_at(struct world *w, uint64_t offset)
{
    return read_up_to(w, offset, READ_BYTES);
}

static bool reads_ahead(struct world *w, bool is_consumer)
{
    uint64_t before = sim_disk_prefetched_bytes(w->s.disk);
    struct read_call call = call_at(w, 0);
    call.op.skip_internal = is_consumer;
    assert_int_equal(read_log(w, &call), STATUS_OK);
    rlog_read_close(&call.op);
    return sim_disk_prefetched_bytes(w->s.disk) > before;
}

static void append_slowly(struct world *w, size_t value_bytes)
{
    sim_disk_fail_next(w->s.disk, SIM_OP_SYNC, NULL, 1, SIM_FAULT_HANG, 100);
    append_records(w, 1, value_bytes);
    run_ms(w, 200);
}

TEST(consumer_yields_to_medium_appends_only_while_those_wait_long)
{
    struct world *w = malloc(sizeof *w);
    world_init(w, 1, NULL);
    w->tail_bytes = 0;
    w->journal_bytes = MIB(16);
    w->segment_bytes = MIB(16);
    assert_int_equal(world_start(w), STATUS_OK);
    assert_true(world_promise(w));
    append_backlog(w, ENTRIES, ENTRY_BYTES);
    make_cold(w);
    run_ms(w, 3000);
    append_slowly(w, KIB(200));
    assert_true(reads_ahead(w, true));
    append_slowly(w, 100);
    assert_true(reads_ahead(w, true));
    append_slowly(w, KIB(100));
    assert_false(reads_ahead(w, true));
    assert_true(reads_ahead(w, false));
    run_ms(w, 3000);
    assert_true(reads_ahead(w, true));
    world_free(w);
}

/* A Fetch's limit for a partition depends on the other partitions and on the free memory. */
TEST(reader_with_changing_limits_reads_the_disk_once)
{
    static const size_t limits_kib[] = { 1024, 200, 300, 1024, 900, 1000, 500 };
    enum { BATCHES = 600, LIMITS = sizeof limits_kib / sizeof *limits_kib };
    struct world *w = empty_world(MIB(16));
    append_backlog(w, BATCHES, KIB(16));
    make_cold(w);
    uint64_t before = sim_disk_read_bytes(w->s.disk);
    for (uint64_t offset = 0, i = 0; offset < BATCHES; i++)
        offset = read_up_to(w, offset, KIB(limits_kib[i % LIMITS]));
    assert_in_range(sim_disk_read_bytes(w->s.disk) - before, BATCHES * KIB(16), BATCHES * KIB(17));
    assert_in_range(sim_disk_prefetched_bytes(w->s.disk), BATCHES * KIB(14), BATCHES * KIB(17));
    world_free(w);
}

TEST(read_that_spans_several_buffers_stays_within_its_limit)
{
    struct world *w = empty_world(MIB(16));
    append_backlog(w, 2400, 4200);
    make_cold(w);
    assert_true(read_up_to(w, 0, MIB(9)) > 2000);
    world_free(w);
}

TEST(consumer_neither_reads_nor_keeps_the_internal_entries_behind_its_records)
{
    static char payload[ENTRY_BYTES];
    struct world *w = empty_world(MIB(16));
    memset(payload, 'x', sizeof payload - 1);
    append_records(w, 1, KIB(200));
    for (int i = 0; i < 30; i++) append_internal(w, INTERNAL_TIMERS, payload);
    append_backlog(w, 1, KIB(200));
    make_cold(w);
    struct read_call call = call_at(w, 0);
    call.op.skip_internal = true;
    uint64_t before = sim_disk_read_bytes(w->s.disk);
    assert_int_equal(read_log(w, &call), STATUS_OK);
    assert_in_range(pinned_bytes(&call.op), KIB(200), READ_BYTES);
    assert_in_range(sim_disk_read_bytes(w->s.disk) - before, KIB(200), KIB(210));
    rlog_read_close(&call.op);
    world_free(w);
}

TEST(read_with_an_end_offset_leaves_later_batches_on_the_disk)
{
    struct world *w = cold_world(ENTRIES, ENTRY_BYTES);
    uint64_t before = sim_disk_read_bytes(w->s.disk);
    struct read_call call = call_at(w, 1);
    call.op.end_offset = 2;
    assert_int_equal(read_log(w, &call), STATUS_OK);
    assert_int_equal(call.op.n, 1);
    assert_in_range(sim_disk_read_bytes(w->s.disk) - before, ENTRY_BYTES, ENTRY_BYTES + KIB(4));
    rlog_read_close(&call.op);
    world_free(w);
}

TEST(read_of_sizes_needs_only_the_index)
{
    struct world *w = cold_world(ENTRIES, ENTRY_BYTES);
    sim_disk_fail_always(w->s.disk, SIM_OP_READ, "*.log", SIM_FAULT_IO, 0);
    struct read_call call = call_at(w, 0);
    call.op.sizes_only = true;
    assert_int_equal(read_log(w, &call), STATUS_OK);
    assert_int_equal(call.op.n, 3);
    assert_int_equal(call.op.entries[2].length_bytes, model(w)->at[2]->length_bytes);
    assert_int_equal(sim_disk_prefetched_bytes(w->s.disk), 0);
    rlog_read_close(&call.op);
    world_free(w);
}

/* Reads as a consumer, and returns the offset behind what is served. */
static uint64_t consume(struct world *w, uint64_t offset, size_t bytes_max, uint64_t end_offset)
{
    struct read_call call = call_at(w, offset);
    call.op.skip_internal = true;
    call.op.bytes_max = bytes_max;
    call.op.end_offset = end_offset;
    assert_int_equal(read_log(w, &call), STATUS_OK);
    for (size_t i = 0; i < call.op.n; i++)
        assert_true(same_entry(&call.op.entries[i], model(w)->at[offset++]));
    rlog_read_close(&call.op);
    return offset;
}

TEST(end_offset_of_an_unlimited_read_is_known_in_advance)
{
    struct world *w = cold_world(ENTRIES, ENTRY_BYTES);
    new_term(w);
    append_backlog(w, 2, 100);
    for (uint64_t offset = 0; offset < ENTRIES + 2; offset++)
        assert_int_equal(rlog_read_end_offset(w->log, offset), consume(w, offset, MIB(9), 0));
    assert_int_equal(rlog_read_end_offset(w->log, ENTRIES - 1), ENTRIES + 2);
    world_free(w);
}

TEST(read_that_continues_in_memory_keeps_its_limits_and_skips_no_batch)
{
    struct world *w = cold_world(2, ENTRY_BYTES);
    new_term(w);
    append_backlog(w, 3, 1000);
    assert_int_equal(consume(w, 0, ENTRY_BYTES + 5000, 0), 1);
    assert_int_equal(consume(w, 1, ENTRY_BYTES + 1500, 0), 3);
    assert_int_equal(consume(w, 0, MIB(1), 2), 2);
    assert_int_equal(consume(w, 0, MIB(1), 4), 4);
    world_free(w);
}

TEST(corrupt_or_unreadable_batch_is_never_served)
{
    for (uint64_t bad = 0; bad < 12; bad++) {
        struct world *w = cold_world(ENTRIES, ENTRY_BYTES);
        uint64_t position = bad / 2 * model(w)->at[0]->length_bytes + KIB(50), offset = 0;
        if (bad % 2 == 0)
            sim_disk_flip(w->s.disk, SEGMENT, position, 3);
        else
            sim_disk_break(w->s.disk, SEGMENT, position, 1);
        while (offset < bad / 2) offset = read_at(w, offset);
        struct read_call call = call_at(w, offset);
        assert_int_equal(read_log(w, &call), STATUS_FAULTY);
        assert_int_equal(w->damage.from, BASE + 1 + bad / 2);
        world_free(w);
    }
}

/* ---- concurrent readers ---- */

struct random_reader {
    struct read_call call;
    const struct version *version; /* of the log when the running read began; NULL: none runs */
    uint64_t offset;
};

static void finish_read(struct random_reader *r)
{
    assert_int_equal(r->call.result, STATUS_OK);
    for (size_t i = 0; i < r->call.op.n; i++)
        assert_true(same_entry(&r->call.op.entries[i], r->version->at[r->offset++]));
    rlog_read_close(&r->call.op);
    r->version = NULL;
}

static void step_reader(struct world *w, struct random_reader *r, struct rng *dice)
{
    if (r->version != NULL && !r->call.is_done) return;
    if (r->version != NULL) finish_read(r);
    if (rng_below(dice, 10) == 0) r->offset += rng_below(dice, 20);
    r->offset %= model(w)->n;
    r->version = model(w);
    r->call = call_at(w, r->offset);
    r->call.op.bytes_max = KIB(64) + rng_below(dice, KIB(600));
    sim_process_call(w->s.process, read_call, &r->call);
}

static void read_randomly(void *arg, uint64_t seed)
{
    struct rng dice = { seed };
    struct random_reader readers[2] = { { .offset = 0 }, { .offset = 50 } };
    struct world *w = empty_world(MIB(2));
    struct account account;
    for (int i = 0; i < 150; i++) append_records(w, 1, rng_below(&dice, KIB(i % 30 ? 40 : 500)));
    make_cold(w);
    account_init(&account, MIB(6));
    w->shard.account = &account;
    for (int step = 1; step <= 100; step++) {
        step_reader(w, &readers[rng_below(&dice, 12) == 0], &dice);
        if (step % 30 == 0) cut(w, model_last(w) - rng_below(&dice, 40));
        if (rng_below(&dice, 4) == 0)
            sim_disk_fail_next(w->s.disk, SIM_OP_READ, "*.log", 2, SIM_FAULT_HANG, 5);
        run_ms(w, rng_below(&dice, 8) == 0 ? 11000 : rng_below(&dice, 4));
    }
    assert_true(world_close(w));
    for (size_t i = 0; i < 2; i++)
        if (readers[i].version != NULL) finish_read(&readers[i]);
    assert_int_equal(account.used_bytes, 0);
    world_free(w);
}

TEST(readers_that_seek_beside_truncations_get_their_records_and_leak_no_budget)
{
    sim_for_seeds(1, 4, read_randomly, NULL);
}
