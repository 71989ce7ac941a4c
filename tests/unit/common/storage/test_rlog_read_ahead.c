/* Reading a backlog that is not in the page cache. */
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

/* After the restart no entry is in memory, and all can still be truncated. */
static struct world *cold_world(int entries, size_t value_bytes)
{
    struct world *w = malloc(sizeof *w);
    world_init(w, 1, NULL);
    w->tail_bytes = 0;
    w->segment_bytes = MIB(1) * 6 / 5;
    assert_int_equal(world_start(w), STATUS_OK);
    assert_true(world_promise(w));
    append_backlog(w, entries, value_bytes);
    assert_true(world_close(w));
    assert_int_equal(world_reopen(w), STATUS_OK);
    sim_disk_evict(w->s.disk);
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

/* Checks what is served, and returns the offset behind it. */
static uint64_t read_at(struct world *w, uint64_t offset)
{
    struct read_call call = call_at(w, offset);
    assert_int_equal(read_log(w, &call), STATUS_OK);
    assert_true(call.op.n > 0);
    for (size_t i = 0; i < call.op.n; i++)
        assert_true(same_entry(&call.op.entries[i], model(w)->at[offset++]));
    rlog_read_close(&call.op);
    return offset;
}

TEST(lone_reader_gets_each_byte_from_one_direct_read)
{
    static const size_t sizes[] = { ENTRY_BYTES, KIB(200), KIB(400), 150 };
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        struct world *w = cold_world(sizes[i] < KIB(1) ? 4000 : 12, sizes[i]);
        struct rlog_facts facts;
        rlog_facts(w->log, &facts);
        for (uint64_t offset = 0; offset < facts.offset_end;) offset = read_at(w, offset);
        assert_in_range(sim_disk_direct_read_bytes(w->s.disk), facts.size_bytes,
                        facts.size_bytes * 103 / 100);
        assert_int_equal(sim_disk_prefetched_bytes(w->s.disk), 0);
        assert_int_equal(w->shard.read_ahead_bytes, 0);
        world_free(w);
    }
}

TEST(next_range_is_read_ahead_and_expires)
{
    struct world *w = cold_world(ENTRIES, ENTRY_BYTES);
    uint64_t offset = read_at(w, 0);
    settle(w);
    sim_disk_fail_always(w->s.disk, SIM_OP_READ, "*.log", SIM_FAULT_IO, 0);
    assert_int_equal(read_at(w, offset), 6);
    assert_true(w->shard.read_ahead_bytes > 0);
    run_ms(w, 11000);
    assert_int_equal(w->shard.read_ahead_bytes, 0);
    world_free(w);
}

TEST(reader_that_waits_for_a_hung_read_ahead_is_noticed_and_then_served)
{
    struct world *w = cold_world(ENTRIES, ENTRY_BYTES);
    sim_disk_fail_next(w->s.disk, SIM_OP_READ, "*.log", 2, SIM_FAULT_HANG, 30000);
    struct read_call call = call_at(w, read_at(w, 0));
    sim_process_call(w->s.process, read_call, &call);
    run_ms(w, 25000);
    assert_true(rlog_read_age_ms(w->log) >= 10000);
    assert_true(sim_run_until(w->s.sim, is_true, &call.is_done, 60000));
    assert_int_equal(call.op.n, 3);
    rlog_read_close(&call.op);
    world_free(w); /* The close waits for the next read-ahead. */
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

TEST(window_from_before_a_truncation_is_neither_served_nor_taken_for_corruption)
{
    struct world *w = cold_world(ENTRIES, ENTRY_BYTES);
    new_term(w);
    uint64_t offset = read_at(w, 0);
    cut(w, BASE + 5);
    append_backlog(w, 6, ENTRY_BYTES);
    release_to(w, model_last(w));
    assert_int_equal(read_at(w, offset), 6);
    assert_int_equal(w->damage.end, 0);
    world_free(w);
}

TEST(read_of_a_segment_that_is_truncated_away_starts_no_read_ahead)
{
    struct world *w = cold_world(24, ENTRY_BYTES);
    new_term(w);
    struct read_call call = call_at(w, 14);
    sim_process_call(w->s.process, read_call, &call);
    cut(w, BASE + 5);
    assert_true(sim_run_until(w->s.sim, is_true, &call.is_done, 60000));
    assert_int_equal(w->shard.read_ahead_bytes, 0);
    rlog_read_close(&call.op);
    world_free(w);
}

TEST(two_readers_of_one_backlog_share_the_page_cache)
{
    struct world *w = cold_world(ENTRIES, ENTRY_BYTES);
    for (uint64_t offset = 0; offset < ENTRIES; offset = read_at(w, offset)) read_at(w, offset);
    assert_true(sim_disk_direct_read_bytes(w->s.disk) <= 2 * (uint64_t)READ_BYTES);
    assert_true(sim_disk_prefetched_bytes(w->s.disk) > 0);
    world_free(w);
}

TEST(reader_uses_the_page_cache_if_the_budget_has_no_room_for_a_window)
{
    struct world *w = cold_world(ENTRIES, ENTRY_BYTES);
    struct account account;
    account_init(&account, MIB(2));
    w->shard.account = &account;
    read_at(w, 0);
    assert_int_equal(sim_disk_direct_read_bytes(w->s.disk), 0);
    account.limit_bytes = MIB(3);
    read_at(w, read_at(w, 3));
    assert_true(sim_disk_direct_read_bytes(w->s.disk) > 0);
    assert_int_equal(account.used_bytes, 0);
    world_free(w);
}
