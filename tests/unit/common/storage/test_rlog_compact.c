/* A log after compactions, as its readers find it; and what may come between. Crashes, failed syncs and
 * full disks at every operation are test_rlog_crash's and test_rlog_faults'. */
#include "tests/lib/c/test.h"
#include "tests/unit/common/storage/stories.h"

static struct world *world_with_keys(void)
{
    struct world *w = malloc(sizeof *w);
    world_init(w, 1, NULL);
    w->segment_bytes = 1500;
    w->tail_bytes = 0;
    assert_int_equal(world_start(w), STATUS_OK);
    assert_true(world_promise(w));
    keys_in_many_segments(w);
    run_ms(w, 2000); /* index records are written, memory lets go */
    return w;
}

static struct rlog_facts facts_now(struct world *w)
{
    struct rlog_facts facts;
    rlog_check(w->log);
    rlog_facts(w->log, &facts);
    return facts;
}

/* Below the clean offset each key stands exactly once. */
static size_t expect_clean(struct world *w)
{
    struct rlog_facts facts = facts_now(w);
    struct flat *at = flats_of(w, model(w), &facts);
    bool is_later[256] = { false };
    size_t kept = 0;
    for (uint64_t offset = facts.clean_offset; offset-- > 0;) {
        assert_int_equal(at[offset].is_there, !is_later[at[offset].key]);
        is_later[at[offset].key] = true;
        kept += at[offset].is_there;
    }
    for (uint64_t offset = facts.clean_offset; offset < facts.offset_end; offset++)
        assert_true(at[offset].is_there);
    free(at);
    return kept;
}

TEST(the_last_value_of_every_key_is_there_and_nothing_that_it_replaced)
{
    struct world *w = world_with_keys();
    struct rlog_facts before = facts_now(w);
    assert_int_equal(compact(w, BASE + 26, 1000), STATUS_OK);
    struct rlog_facts after = facts_now(w);
    assert_int_equal(after.offset_base, 0);
    assert_int_equal(after.offset_end, before.offset_end);
    assert_true(after.base_index > BASE + 15);
    assert_int_equal(after.clean_offset, after.offset_at_base);
    assert_true(after.size_bytes < before.size_bytes);
    assert_int_equal(expect_clean(w), 20);
    expect_start(w, world_restart(w, SIM_POWER_LOSS));
    struct rlog_facts again = facts_now(w);
    assert_int_equal(again.size_bytes, after.size_bytes);
    assert_int_equal(again.clean_offset, after.clean_offset);
    assert_int_equal(expect_clean(w), 20);
    world_free(w);
}

/* Each run learns three keys and goes on where the one before ended. */
TEST(a_small_map_takes_more_runs_to_the_same_end)
{
    struct world *w = world_with_keys();
    uint64_t clean_offset = 0;
    unsigned runs = 0;
    for (; runs < 1000 && clean_offset < facts_now(w).offset_at_base + (runs == 0); runs++) {
        assert_int_equal(compact(w, BASE + 26, 3), STATUS_OK);
        assert_true(facts_now(w).clean_offset > clean_offset);
        clean_offset = facts_now(w).clean_offset;
        expect_clean(w);
    }
    assert_true(runs > 5);
    assert_int_equal(expect_clean(w), 20);
    world_free(w);
}

TEST(small_files_become_one)
{
    struct world *w = world_with_keys();
    struct rlog_segment_facts segments[32];
    assert_int_equal(compact(w, BASE + 12, 1000), STATUS_OK);
    rlog_set_options(w->log, (struct rlog_options){ .segment_bytes = 10000 });
    assert_int_equal(compact(w, BASE + 26, 1000), STATUS_OK);
    size_t n = rlog_segments(w->log, segments, 32), compacted = 0;
    for (size_t i = 0; i < n; i++) compacted += segments[i].is_compacted;
    assert_int_equal(compacted, 1);
    world_free(w);
}

TEST(tombstones_go_when_their_time_is_over_and_take_nothing_back)
{
    struct world *w = world_with_keys();
    assert_int_equal(compact(w, BASE + 26, 1000), STATUS_OK);
    struct compact_call call = compact_call_of(w, BASE + 26, 1000);
    call.op.now_ms = 2 * DAY_MS;
    assert_int_equal(compact_until_done(&call), STATUS_OK);
    assert_true(call.op.tally.records_after < call.op.tally.records_before);
    struct rlog_facts facts = facts_now(w);
    struct flat *at = flats_of(w, model(w), &facts);
    bool is_later[256] = { false };
    for (uint64_t offset = facts.clean_offset; offset-- > 0;) {
        bool is_last = !is_later[at[offset].key];
        assert_int_equal(at[offset].is_there, is_last && at[offset].value_crc != 0);
        is_later[at[offset].key] = true;
    }
    free(at);
    world_free(w);
}

struct names {
    char text[2048];
};

static void note_name(void *arg, const char *path, size_t n)
{
    struct names *names = arg;
    size_t length = strlen(names->text);
    if (strstr(path, ".log") != NULL || strstr(path, ".index") != NULL)
        snprintf(names->text + length, sizeof names->text - length, "%s ", path);
}

static struct names names_of(struct world *w)
{
    struct names names = { "" };
    sim_disk_walk(w->s.disk, note_name, &names);
    return names;
}

/* Each file that is written anew has a name of its own. */
TEST(a_file_that_loses_nothing_is_not_written_anew)
{
    struct world *w = world_with_keys();
    assert_int_equal(compact(w, BASE + 26, 1000), STATUS_OK);
    assert_int_equal(compact(w, BASE + 26, 1000), STATUS_OK); /* small files become one */
    settle(w);
    struct names before = names_of(w), after;
    struct compact_call call = compact_call_of(w, BASE + 26, 1000);
    assert_int_equal(compact_until_done(&call), STATUS_OK);
    settle(w);
    after = names_of(w);
    assert_string_equal(after.text, before.text);
    assert_int_equal(call.op.tally.segments, 0);
    assert_int_equal(expect_clean(w), 20);
    world_free(w);
}

/* ---- what may come between ---- */

/* The file that it reads is replaced meanwhile, and goes only when it has ended. */
TEST(a_reader_in_an_old_file_is_not_disturbed)
{
    struct world *w = world_with_keys();
    struct read_call call = {
        .w = w,
        .op = { .from_index = BASE + 1, .to_index = BASE + 3, .bytes_max = 10000, .cb = on_read }
    };
    sim_disk_fail_next(w->s.disk, SIM_OP_READ, "*3.log", 1, SIM_FAULT_HANG, 90000);
    sim_process_call(w->s.process, read_call, &call);
    run_ms(w, 10);
    assert_false(call.is_done);
    assert_int_equal(compact(w, BASE + 26, 1000), STATUS_OK);
    assert_true(facts_now(w).base_index > BASE + 3);
    sim_run_until(w->s.sim, is_true, &call.is_done, 200000);
    assert_true(call.is_done);
    assert_int_equal(call.result, STATUS_OK);
    assert_int_equal(call.op.n, 3);
    for (uint64_t i = 0; i < 3; i++)
        assert_true(same_entry(&call.op.entries[i], model_entry(model(w), BASE + 1 + i)));
    rlog_read_close(&call.op);
    world_free(w);
}

TEST(an_owner_who_says_no_ends_it_and_nothing_has_changed)
{
    struct world *w = world_with_keys();
    struct rlog_facts before = facts_now(w);
    struct compact_call call = compact_call_of(w, BASE + 26, 1000);
    call.is_refused = true;
    assert_int_equal(compact_until_done(&call), STATUS_CANCELED);
    assert_int_equal(call.replaced, 0);
    assert_int_equal(facts_now(w).size_bytes, before.size_bytes);
    assert_int_equal(facts_now(w).base_index, before.base_index);
    expect_start(w, world_restart(w, SIM_KILL));
    world_free(w);
}

static bool may_replace_once(struct rlog_compaction *op)
{
    return CONTAINER_OF(op, struct compact_call, op)->replaced < 1;
}

static void compact_once_call(void *arg)
{
    struct compact_call *call = arg;
    compact_call(call);
    call->op.may_replace = may_replace_once;
}

TEST(what_a_run_that_ended_on_the_way_has_not_done_the_next_one_does)
{
    struct world *w = world_with_keys();
    struct compact_call call = compact_call_of(w, BASE + 26, 1000);
    sim_process_call(w->s.process, compact_once_call, &call);
    sim_run_until(w->s.sim, is_true, &call.is_done, 60000);
    assert_int_equal(call.result, STATUS_CANCELED);
    assert_int_equal(call.replaced, 1);
    assert_int_equal(facts_now(w).clean_offset, 0);
    expect_compacted(w, model(w));
    assert_int_equal(compact(w, BASE + 26, 1000), STATUS_OK);
    assert_int_equal(expect_clean(w), 20);
    world_free(w);
}

TEST(a_log_that_closes_does_not_wait_for_it)
{
    struct world *w = world_with_keys();
    struct compact_call call = compact_call_of(w, BASE + 26, 1000);
    sim_process_call(w->s.process, compact_call, &call);
    assert_true(world_close(w));
    assert_true(call.is_done);
    assert_int_equal(call.result, STATUS_CANCELED);
    expect_start(w, world_reopen(w));
    world_free(w);
}

static void stop_call(void *arg)
{
    rlog_compact_stop(arg);
}

enum { OUTAGE_MS = 20000 };

/* The compaction's first read hangs for OUTAGE_MS. */
static void assert_stop_ends_compaction(uint64_t stop_after_ms, uint64_t end_within_ms)
{
    struct world *w = world_with_keys();
    struct compact_call call = compact_call_of(w, BASE + 26, 1000);
    sim_disk_fail_next(w->s.disk, SIM_OP_READ, "*.log", 1, SIM_FAULT_HANG, OUTAGE_MS);
    sim_process_call(w->s.process, compact_call, &call);
    sim_run_for(w->s.sim, stop_after_ms);
    assert_false(call.is_done);
    sim_process_call(w->s.process, stop_call, &call.op);
    sim_run_for(w->s.sim, end_within_ms);
    assert_true(call.is_done);
    assert_int_equal(call.result, STATUS_CANCELED);
    world_free(w);
}

TEST(compaction_that_is_stopped_during_a_slow_job_does_not_pause_after_it)
{
    assert_stop_ends_compaction(1000, OUTAGE_MS);
}

/* A snapshot cannot be installed until the compaction has ended. */
TEST(stopped_compaction_does_not_finish_its_pause_after_a_slow_job)
{
    assert_stop_ends_compaction(OUTAGE_MS + 1000, 100);
}

/* Retention may take what is being written anew. */
TEST(what_is_dropped_meanwhile_stays_dropped)
{
    struct world *w = world_with_keys();
    struct compact_call call = compact_call_of(w, BASE + 20, 1000);
    sim_process_call(w->s.process, compact_call, &call);
    assert_int_equal(checkpoint(w, model_last(w) - 1, BASE + 12, ""), STATUS_OK);
    sim_run_until(w->s.sim, is_true, &call.is_done, 60000);
    assert_int_equal(call.result, STATUS_CANCELED);
    assert_true(facts_now(w).offset_base > 0);
    expect_start(w, world_restart(w, SIM_POWER_LOSS));
    world_free(w);
}

/* Of a large log retention takes a segment more often than all keys can be learned. */
TEST(what_is_dropped_while_keys_are_learned_ends_no_run)
{
    struct world *w = world_with_keys();
    struct compact_call call = compact_call_of(w, model_last(w) - 1, 1000);
    sim_disk_fail_next(w->s.disk, SIM_OP_READ, "*.log", 1, SIM_FAULT_HANG, 2000);
    sim_process_call(w->s.process, compact_call, &call);
    assert_int_equal(checkpoint(w, model_last(w) - 1, BASE + 12, ""), STATUS_OK);
    sim_run_until(w->s.sim, is_true, &call.is_done, 60000);
    assert_int_equal(call.result, STATUS_OK);
    assert_true(facts_now(w).offset_base > 0);
    assert_true(facts_now(w).clean_offset > facts_now(w).offset_base);
    expect_start(w, world_restart(w, SIM_POWER_LOSS));
    world_free(w);
}

/* False: the compaction was over before so many events. */
static bool drop_a_file_after(size_t events)
{
    struct world *w = world_with_keys();
    struct rlog_segment_facts files[32];
    rlog_set_options(w->log, (struct rlog_options){ .segment_bytes = 10000 });
    struct compact_call call = compact_call_of(w, BASE + 26, 1000);
    sim_process_call(w->s.process, compact_call, &call);
    for (size_t i = 0; i < events && call.replaced == 0; i++) sim_step(w->s.sim);
    bool is_in_time = call.replaced == 0;
    if (is_in_time) {
        rlog_segments(w->log, files, 32);
        assert_int_equal(checkpoint(w, model_last(w) - 1, files[0].last_index + 1, ""), STATUS_OK);
        assert_true(facts_now(w).offset_base <= files[0].offset_end);
    }
    sim_run_until(w->s.sim, is_true, &call.is_done, 60000);
    world_free(w);
    return is_in_time;
}

/* P1. The file that is made of several numbers its few batches from the first index of the first of them on. */
TEST(what_is_merged_with_a_dropped_file_at_any_moment_stays)
{
    size_t events = 0;
    while (drop_a_file_after(events)) events++;
    assert_true(events > 3);
}

TEST(retention_drops_what_was_compacted_too)
{
    struct world *w = world_with_keys();
    assert_int_equal(compact(w, BASE + 12, 1000), STATUS_OK);
    struct rlog_facts facts = facts_now(w);
    assert_int_equal(checkpoint(w, model_last(w) - 1, facts.base_index + 1, ""), STATUS_OK);
    assert_int_equal(facts_now(w).offset_base, facts.offset_at_base);
    expect_start(w, world_restart(w, SIM_POWER_LOSS));
    assert_int_equal(facts_now(w).offset_base, facts.offset_at_base);
    world_free(w);
}

/* ---- other ways in ---- */

struct find_call {
    struct world *w;
    struct rlog_find op;
    bool is_done;
    enum status result;
};

static void on_found(struct rlog_find *op, enum status result)
{
    struct find_call *call = CONTAINER_OF(op, struct find_call, op);
    call->result = result;
    call->is_done = true;
}

static void find_call(void *arg)
{
    struct find_call *call = arg;
    rlog_find_start(call->w->log, &call->op);
}

TEST(a_time_is_found_among_what_is_left)
{
    struct world *w = world_with_keys();
    assert_int_equal(compact(w, BASE + 26, 1000), STATUS_OK);
    for (int64_t ms = 1000; ms < 1000 + 10 * 24; ms += 7) {
        struct find_call call = {
            .w = w,
            .op = { .timestamp_ms = ms, .to_index = facts_now(w).last_index, .cb = on_found }
        };
        sim_process_call(w->s.process, find_call, &call);
        sim_run_until(w->s.sim, is_true, &call.is_done, 60000);
        assert_int_equal(call.result, STATUS_OK);
        assert_true(call.op.entry.timestamp_max_ms >= ms);
        /* the entry before it is older */
        struct read_call read = { .op = { .from_offset = 0,
                                          .to_index = facts_now(w).last_index,
                                          .bytes_max = 1 << 20,
                                          .skip_internal = true } };
        assert_int_equal(read_log(w, &read), STATUS_OK);
        for (size_t i = 0; i < read.op.n && read.op.entries[i].offset < call.op.entry.offset; i++)
            assert_true(read.op.entries[i].timestamp_max_ms < ms ||
                        read.op.entries[i].length_bytes == BATCH_HEADER_BYTES);
        rlog_read_close(&read.op);
    }
    world_free(w);
}

static void append_one(struct world *w, char key, size_t value_bytes, int64_t timestamp_ms)
{
    uint8_t *value = calloc(1, value_bytes);
    struct record r = { .timestamp_ms = timestamp_ms,
                        .key = slice_of(&key, 1),
                        .value = slice_of(value, value_bytes) };
    append(w, record_batch_new(NULL, &r, 1, RECORD_BATCH_PLAIN));
    free(value);
}

/* Offset 1 keeps its place and has no record: the last of its file, and 'b' is written again. */
static struct world *world_with_a_place_kept(void)
{
    struct world *w = malloc(sizeof *w);
    world_init(w, 1, NULL);
    w->segment_bytes = 1500;
    w->tail_bytes = 0;
    assert_int_equal(world_start(w), STATUS_OK);
    assert_true(world_promise(w));
    append_one(w, 'a', 300, 190);
    append_one(w, 'b', 1200, 200);
    append_one(w, 'b', 1500, 150);
    append_one(w, 'c', 900, 10);
    settle(w);
    world_promise(w);
    checkpoint(w, model_last(w), 0, "");
    release_to(w, model_last(w));
    run_ms(w, 2000);
    assert_int_equal(compact(w, model_last(w), 1000), STATUS_OK);
    return w;
}

/* Its time is that of a record that has gone. */
TEST(a_batch_that_only_keeps_its_place_has_no_time)
{
    struct world *w = world_with_a_place_kept();
    struct find_call call = {
        .w = w,
        .op = { .timestamp_ms = INT64_MAX, .to_index = facts_now(w).last_index, .cb = on_found }
    };
    sim_process_call(w->s.process, find_call, &call);
    sim_run_until(w->s.sim, is_true, &call.is_done, 60000);
    assert_int_equal(call.result, STATUS_OK);
    assert_int_equal(call.op.entry.timestamp_max_ms, 190);
    world_free(w);
}

/* python3-kafka ends with an IndexError otherwise. */
TEST(a_reader_gets_more_than_places_that_are_kept)
{
    struct world *w = world_with_a_place_kept();
    struct read_call read = { .op = { .from_offset = 1,
                                      .to_index = facts_now(w).last_index,
                                      .bytes_max = 1,
                                      .skip_internal = true } };
    assert_int_equal(read_log(w, &read), STATUS_OK);
    assert_int_equal(read.op.n, 2);
    assert_int_equal(read.op.entries[0].length_bytes, BATCH_HEADER_BYTES);
    assert_int_equal(read.op.entries[1].offset, 2);
    rlog_read_close(&read.op);
    world_free(w);
}

/* Its file may be as large as a segment. */
struct watch {
    struct compact_call call;
    uint64_t used_bytes; /* the most that there were */
};

static bool is_done_watched(void *arg)
{
    struct watch *x = arg;
    uint64_t used_bytes = sim_disk_used(x->call.w->s.disk);
    if (used_bytes > x->used_bytes) x->used_bytes = used_bytes;
    return x->call.is_done;
}

TEST(a_compaction_leaves_room_for_others_who_write)
{
    struct world *w = malloc(sizeof *w);
    world_init(w, 1, NULL);
    w->segment_bytes = MIB(3);
    w->tail_bytes = 0;
    assert_int_equal(world_start(w), STATUS_OK);
    assert_true(world_promise(w));
    for (char key = 'a'; key < 'q'; key++) append_one(w, key, MIB(1), 10);
    settle(w);
    world_promise(w);
    checkpoint(w, model_last(w), 0, "");
    release_to(w, model_last(w));
    run_ms(w, 2000);
    rlog_set_options(w->log, (struct rlog_options){ .segment_bytes = MIB(100) });
    uint64_t before = sim_disk_used(w->s.disk);
    sim_disk_set_others(w->s.disk, sim_disk_options(w->s.disk)->size_bytes - before - MIB(10));
    struct watch x = { .call = compact_call_of(w, model_last(w), 1000) };
    x.call.op.leaves_bytes = MIB(5);
    sim_process_call(w->s.process, compact_call, &x.call);
    assert_true(sim_run_until(w->s.sim, is_done_watched, &x, 600000));
    assert_int_equal(x.call.result, STATUS_DISK_FULL);
    assert_non_null(strstr(x.call.op.err.text, "bytes free"));
    assert_in_range(x.used_bytes - before, MIB(4), MIB(7));
    sim_disk_set_others(w->s.disk, 0);
    assert_int_equal(compact(w, model_last(w), 1000), STATUS_OK);
    world_free(w);
}

/* Who checks the disk gets over all of it, by numbers that only mean something there. */
TEST(every_byte_can_be_checked)
{
    struct world *w = world_with_keys();
    assert_int_equal(compact(w, BASE + 12, 1000), STATUS_OK);
    struct rlog_facts facts = facts_now(w);
    uint64_t bytes = 0;
    assert_true(facts.first_number <= facts.base_index);
    for (uint64_t next = facts.first_number; next <= facts.last_index;) {
        struct read_call call = { .op = { .from_index = next,
                                          .to_index = next + 2,
                                          .bytes_max = 10000,
                                          .from_disk = true } };
        assert_int_equal(read_log(w, &call), STATUS_OK);
        if (call.op.n == 0) break; /* the end is not on disk yet */
        for (size_t i = 0; i < call.op.n; i++) bytes += call.op.entries[i].length_bytes;
        next = call.op.entries[call.op.n - 1].index + 1;
        rlog_read_close(&call.op);
    }
    assert_int_equal(bytes, facts.size_bytes);
    world_free(w);
}
