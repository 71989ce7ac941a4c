/* The log's daily life: append, durable, read, roll, cut, checkpoint, close. */
#include "tests/lib/c/test.h"
#include "tests/unit/common/storage/stories.h"

static size_t read_from_index(struct world *w, uint64_t index, size_t bytes_max,
                              struct read_call *call)
{
    *call = (struct read_call){
        .op = { .from_index = index, .to_index = model_last(w), .bytes_max = bytes_max }
    };
    assert_int_equal(read_log(w, call), STATUS_OK);
    return call->op.n;
}

static size_t read_from_offset(struct world *w, uint64_t offset, bool skip_internal,
                               struct read_call *call)
{
    *call = (struct read_call){ .op = { .from_offset = offset,
                                        .to_index = model_last(w),
                                        .bytes_max = 1000,
                                        .skip_internal = skip_internal } };
    assert_int_equal(read_log(w, call), STATUS_OK);
    return call->op.n;
}

static enum status status_of_read(struct world *w, uint64_t index, uint64_t offset)
{
    struct read_call call = {
        .op = { .from_index = index, .from_offset = offset, .to_index = model_last(w) }
    };
    enum status s = read_log(w, &call);
    rlog_read_close(&call.op);
    return s;
}

/* Everything is applied, indexed and out of memory. */
static void forget(struct world *w)
{
    run_ms(w, 1100);
    release_to(w, model_last(w));
    settle(w);
    struct entry e;
    assert_int_equal(rlog_entry(w->log, model_last(w), &e), STATUS_BUSY);
}

static struct world *small_segments(uint64_t seed, size_t tail_bytes)
{
    struct world *w = malloc(sizeof *w);
    world_init(w, seed, NULL);
    w->segment_bytes = 2000;
    w->tail_bytes = tail_bytes;
    assert_int_equal(world_start(w), STATUS_OK);
    assert_true(world_promise(w));
    return w;
}

TEST(an_appended_entry_becomes_durable_and_is_there_after_a_power_loss)
{
    struct world *w = world_new(1);
    append_records(w, 3, 10);
    append_records(w, 1, 500);
    assert_int_equal(w->durable, BASE);
    settle(w);
    assert_int_equal(w->durable, BASE + 2);
    assert_int_equal(world_restart(w, SIM_POWER_LOSS), STATUS_OK);
    expect_found(w);
    assert_int_equal(model(w)->n, 2);
    world_free(w);
}

TEST(a_clean_stop_leaves_nothing_behind_and_finds_everything_again)
{
    struct world *w = world_new(1);
    for (int i = 0; i < 50; i++) append_records(w, 2, 100);
    world_stop(w); /* what was appended is written first */
    assert_int_equal(world_restart(w, SIM_KILL), STATUS_OK);
    expect_found(w);
    assert_int_equal(model(w)->n, 50);
    world_free(w);
}

TEST(reads_are_the_same_from_memory_and_from_disk)
{
    struct world *w = small_segments(3, 0);
    struct read_call call;
    for (int i = 0; i < 40; i++) append_records(w, 1 + (uint32_t)i % 3, (size_t)(i * 13 % 300));
    settle(w);
    unsigned mask;
    struct entry e;
    assert_int_equal(rlog_entry(w->log, BASE + 4, &e), STATUS_OK);
    assert_true(same_entry(&e, model_entry(model(w), BASE + 4)));
    assert_int_equal(read_all(w, &mask), STATUS_OK);
    assert_int_equal(mask, 1);
    forget(w);
    assert_int_equal(read_all(w, &mask), STATUS_OK);
    assert_int_equal(mask, 1);
    /* at least one entry, however big; not more than asked for */
    assert_int_equal(read_from_index(w, BASE + 20, 1, &call), 1);
    rlog_read_close(&call.op);
    size_t n = read_from_index(w, BASE + 1, 700, &call);
    size_t bytes = 0;
    for (size_t i = 0; i < n; i++) bytes += call.op.entries[i].length_bytes;
    assert_true(n > 1 && bytes <= 700);
    rlog_read_close(&call.op);
    world_free(w);
}

/* For who checks the disk: memory would hide what is wrong there. */
TEST(a_read_from_disk_finds_damage_that_memory_hides)
{
    struct world *w = small_segments(3, MIB(1));
    struct read_call call = {
        .op = { .from_index = BASE + 1, .to_index = BASE + 9, .bytes_max = 400, .from_disk = true }
    };
    append_records(w, 1, 250);
    assert_int_equal(read_log(w, &call), STATUS_OK);
    assert_int_equal(call.op.n, 0); /* it is not there yet */
    run_ms(w, 1100);
    call.op.to_index = BASE + 9;
    assert_int_equal(read_log(w, &call), STATUS_OK);
    assert_int_equal(call.op.n, 1);
    assert_true(same_entry(&call.op.entries[0], model_entry(model(w), BASE + 1)));
    rlog_read_close(&call.op);
    sim_disk_flip(w->s.disk, FOLDER "/00000000000000000003.log", 200, 3);
    assert_int_equal(status_of_read(w, BASE + 1, 0), STATUS_OK);
    assert_int_equal(read_log(w, &call), STATUS_FAULTY);
    assert_non_null(strstr(call.op.err.text, FOLDER "/00000000000000000003.log at 0: "));
    rlog_read_close(&call.op);
    world_free(w);
}

TEST(only_a_large_read_that_leaves_entries_behind_prefetches_the_next)
{
    enum { ENTRIES = 8 };
    struct world *w = malloc(sizeof *w);
    struct read_call call;
    world_init(w, 1, NULL);
    w->tail_bytes = 0;
    assert_int_equal(world_start(w), STATUS_OK);
    assert_true(world_promise(w));
    for (int i = 0; i < ENTRIES; i++) append_records(w, 1, KIB(100));
    forget(w);
    assert_int_equal(read_from_index(w, BASE + 1, KIB(110), &call), 1);
    rlog_read_close(&call.op);
    assert_int_equal(read_from_index(w, BASE + 1, MIB(1), &call), ENTRIES);
    rlog_read_close(&call.op);
    assert_int_equal(sim_disk_prefetched_bytes(w->s.disk), 0);
    assert_int_equal(read_from_index(w, BASE + 1, KIB(310), &call), 3);
    assert_int_equal(sim_disk_prefetched_bytes(w->s.disk), 3 * call.op.entries[0].length_bytes);
    rlog_read_close(&call.op);
    world_free(w);
}

TEST(an_offset_finds_the_entry_that_holds_it)
{
    struct world *w = small_segments(3, 0);
    struct read_call call;
    for (int i = 0; i < 30; i++) {
        append_records(w, 3, 100);
        append_internal(w, INTERNAL_BARRIER, "");
    }
    settle(w);
    for (int round = 0; round < 2; round++) {
        for (uint64_t offset = 0; offset < 90; offset++) {
            assert_true(read_from_offset(w, offset, true, &call) > 0);
            assert_int_equal(call.op.entries[0].index, BASE + 1 + offset / 3 * 2);
            for (size_t i = 0; i < call.op.n; i++)
                assert_int_equal(call.op.entries[i].type, ENTRY_BATCH);
            rlog_read_close(&call.op);
        }
        assert_int_equal(read_from_offset(w, 90, true, &call), 0);
        assert_int_equal(read_from_offset(w, 4, false, &call), 4);
        rlog_read_close(&call.op);
        forget(w);
    }
    assert_int_equal(status_of_read(w, 0, 91), STATUS_OUT_OF_RANGE);
    assert_int_equal(status_of_read(w, BASE, 0), STATUS_OUT_OF_RANGE);
    assert_int_equal(status_of_read(w, model_last(w) + 1, 0), STATUS_OK);
    assert_int_equal(status_of_read(w, model_last(w) + 2, 0), STATUS_OUT_OF_RANGE);
    world_free(w);
}

TEST(two_segments_with_internal_batches_only_are_kept_apart)
{
    struct world *w = small_segments(5, 0);
    struct read_call call;
    append_records(w, 2, 100);
    for (int i = 0; i < 80; i++) append_internal(w, INTERNAL_BARRIER, "");
    append_records(w, 2, 100);
    settle(w);
    struct rlog_segment_facts facts[8];
    assert_true(rlog_segments(w->log, facts, 8) >= 3);
    assert_int_equal(facts[1].offset_base, facts[1].offset_end);
    for (int round = 0; round < 2; round++) {
        assert_int_equal(read_from_offset(w, 2, true, &call), 1);
        assert_int_equal(call.op.entries[0].index, model_last(w));
        rlog_read_close(&call.op);
        if (round == 0) forget(w);
    }
    assert_int_equal(world_restart(w, SIM_POWER_LOSS), STATUS_OK);
    expect_found(w);
    world_free(w);
}

static void expect_same_segment(const struct rlog_segment_facts *a,
                                const struct rlog_segment_facts *b)
{
    assert_int_equal(a->first_index, b->first_index);
    assert_int_equal(a->last_index, b->last_index);
    assert_int_equal(a->is_compacted, b->is_compacted);
    assert_int_equal(a->offset_base, b->offset_base);
    assert_int_equal(a->offset_end, b->offset_end);
    assert_int_equal(a->size_bytes, b->size_bytes);
    assert_int_equal(a->timestamp_max_ms, b->timestamp_max_ms);
}

TEST(a_segment_ends_at_its_size_and_the_next_goes_on)
{
    struct world *w = small_segments(5, 0);
    for (int i = 0; i < 31; i++) append_records(w, 2, 150);
    settle(w);
    struct rlog_segment_facts facts[32];
    size_t n = rlog_segments(w->log, facts, 32);
    assert_true(n > 4);
    for (size_t i = 0; i + 1 < n; i++) {
        assert_true(facts[i].size_bytes >= 2000 && facts[i].size_bytes < 2500);
        assert_int_equal(facts[i + 1].first_index, facts[i].last_index + 1);
        assert_int_equal(facts[i + 1].offset_base, facts[i].offset_end);
        const struct entry *last = model_entry(model(w), facts[i].last_index);
        assert_int_equal(facts[i].timestamp_max_ms, last->timestamp_max_ms);
    }
    /* also when most of it is below the checkpoint and not looked at */
    assert_int_equal(checkpoint(w, model_last(w), 0, ""), STATUS_OK);
    assert_int_equal(world_restart(w, SIM_POWER_LOSS), STATUS_OK);
    struct rlog_segment_facts again[32];
    assert_int_equal(rlog_segments(w->log, again, 32), n);
    for (size_t i = 0; i < n; i++) expect_same_segment(&again[i], &facts[i]);
    assert_int_equal(again[n - 1].timestamp_first_ms, facts[n - 1].timestamp_first_ms);
    assert_true(facts[n - 1].timestamp_first_ms > facts[n - 2].timestamp_max_ms);
    expect_found(w);
    world_free(w);
}

/* segment.bytes of a topic, where log.segment.bytes of its broker is less. */
TEST(what_a_topic_says_of_its_segments_counts_whatever_others_get)
{
    struct world *w = world_new(5);
    struct rlog_segment_facts facts[32];
    w->shard.segment_bytes = 2000;
    for (int i = 0; i < 31; i++) append_records(w, 2, 150);
    settle(w);
    assert_int_equal(rlog_segments(w->log, facts, 32), 1);
    rlog_set_options(w->log, (struct rlog_options){ .segment_bytes = 0 }); /* it says nothing */
    for (int i = 0; i < 31; i++) append_records(w, 2, 150);
    settle(w);
    assert_true(rlog_segments(w->log, facts, 32) > 4);
    world_free(w);
}

static void roll_call(void *arg)
{
    rlog_roll(((struct world *)arg)->log);
}

TEST(a_segment_ends_when_it_is_told_to)
{
    struct world *w = world_new(5);
    struct rlog_segment_facts facts[4];
    sim_process_call(w->s.process, roll_call, w);
    assert_int_equal(rlog_segments(w->log, facts, 4), 1);
    append_records(w, 1, 1);
    sim_process_call(w->s.process, roll_call, w);
    settle(w);
    append_records(w, 1, 1);
    settle(w);
    assert_int_equal(rlog_segments(w->log, facts, 4), 2);
    assert_int_equal(facts[1].first_index, BASE + 2);
    assert_int_equal(world_restart(w, SIM_POWER_LOSS), STATUS_OK);
    expect_found(w);
    world_free(w);
}

TEST(terms_and_configurations_follow_appends_and_cuts)
{
    struct world *w = small_segments(7, 1 << 20);
    const struct rlog_term_run *runs;
    const struct rlog_configuration *configurations;
    append_records(w, 2, 300);
    append_records(w, 2, 300);
    new_term(w);
    append_internal(w, INTERNAL_CONFIGURATION, "members of term 2");
    append_records(w, 5, 300);
    w->term += 3;
    world_promise(w);
    append_internal(w, INTERNAL_CONFIGURATION, "members of term 5");
    settle(w);
    for (int round = 0; round < 2; round++) {
        assert_int_equal(rlog_term_runs(w->log, &runs), 3);
        assert_int_equal(runs[1].first_index, BASE + 3);
        assert_int_equal(runs[1].first_offset, 4);
        assert_int_equal(runs[1].term, 2);
        assert_int_equal(runs[2].first_index, BASE + 5);
        assert_int_equal(runs[2].first_offset, 9);
        assert_int_equal(rlog_configurations(w->log, &configurations), 3);
        assert_int_equal(configurations[0].index, BASE);
        assert_true(slice_equal_text(buf_slice(configurations[2].bytes), "members of term 5"));
        assert_int_equal(rlog_term(w->log, BASE), 1);
        assert_int_equal(rlog_term(w->log, BASE + 4), 2);
        assert_int_equal(rlog_term(w->log, BASE + 6), 0);
        assert_int_equal(rlog_term(w->log, BASE - 1), 0);
        if (round == 0) assert_int_equal(world_restart(w, SIM_POWER_LOSS), STATUS_OK);
    }
    cut(w, BASE + 5);
    assert_int_equal(rlog_term_runs(w->log, &runs), 2);
    assert_int_equal(rlog_configurations(w->log, &configurations), 2);
    cut(w, BASE + 3);
    assert_int_equal(rlog_term_runs(w->log, &runs), 1);
    assert_int_equal(rlog_configurations(w->log, &configurations), 1);
    settle(w);
    assert_int_equal(world_restart(w, SIM_POWER_LOSS), STATUS_OK);
    assert_int_equal(rlog_term_runs(w->log, &runs), 1);
    assert_int_equal(rlog_configurations(w->log, &configurations), 1);
    expect_found(w);
    world_free(w);
}

TEST(a_write_that_was_cut_off_is_never_told_as_durable)
{
    /* the cut comes at some moment of the round: all of them are tried */
    for (uint64_t ms = 0; ms < 8; ms++) {
        struct world *w = world_new(20 + ms);
        append_records(w, 1, 100);
        append_records(w, 1, 100);
        run_ms(w, ms);
        new_term(w);
        w->durable = w->durable > BASE ? w->durable : BASE;
        cut(w, BASE + 2); /* on_durable asserts that it stays below the model's end and rises */
        assert_true(w->durable <= BASE + 1);
        append_records(w, 1, 444);
        settle(w);
        assert_int_equal(w->durable, BASE + 2);
        assert_int_equal(world_restart(w, SIM_POWER_LOSS), STATUS_OK);
        expect_found(w);
        assert_int_equal(model(w)->at[1]->length_bytes,
                         model_entry(model(w), BASE + 2)->length_bytes);
        assert_true(model(w)->at[1]->length_bytes > 444);
        world_free(w);
    }
}

TEST(a_cut_deeper_than_memory_finds_its_place_on_disk)
{
    struct world *w = small_segments(7, 0);
    for (int i = 0; i < 20; i++) append_records(w, 1, 250);
    settle(w);
    assert_int_equal(world_restart(w, SIM_POWER_LOSS), STATUS_OK);
    expect_found(w);
    new_term(w);
    cut(w, BASE + 3);
    append_records(w, 1, 77);
    settle(w);
    assert_int_equal(world_restart(w, SIM_POWER_LOSS), STATUS_OK);
    expect_found(w);
    assert_int_equal(model(w)->n, 3);
    world_free(w);
}

TEST(a_read_under_way_does_not_serve_what_a_cut_took)
{
    /* the read meets the disk at some moment: all of them are tried */
    for (uint64_t seed = 0; seed < 30; seed++) {
        struct world *w = small_segments(seed, 0);
        for (int i = 0; i < 12; i++) append_records(w, 1, 250);
        settle(w);
        assert_int_equal(world_restart(w, SIM_KILL), STATUS_OK);
        expect_found(w);
        new_term(w);
        sim_options(w->s.sim)->job_us[ENV_JOB_READ] = (struct sim_range){ 100, 60000 };
        struct read_call call = { .w = w,
                                  .op = { .from_index = BASE + 8,
                                          .to_index = BASE + 12,
                                          .bytes_max = 10000,
                                          .cb = on_read } };
        sim_process_call(w->s.process, read_call, &call);
        assert_false(call.is_done);
        cut(w, BASE + 10);
        append_records(w, 1, 250);
        append_records(w, 1, 250);
        settle(w);
        assert_true(call.is_done);
        assert_int_equal(call.result, STATUS_OK);
        assert_int_equal(call.op.n, 2);
        for (size_t i = 0; i < call.op.n; i++)
            assert_true(same_entry(&call.op.entries[i], model_entry(model(w), BASE + 8 + i)));
        rlog_read_close(&call.op);
        assert_int_equal(world_restart(w, SIM_POWER_LOSS), STATUS_OK);
        expect_found(w);
        world_free(w);
    }
}

/* ---- checkpoint and retention ---- */

static bool is_there(struct world *w, const char *path)
{
    size_t n;
    uint8_t *at = sim_disk_read(w->s.disk, path, &n);
    free(at);
    return at != NULL;
}

TEST(a_checkpoint_moves_the_base_and_drops_whole_segments)
{
    struct world *w = small_segments(11, 0);
    struct rlog_facts facts;
    for (int i = 0; i < 30; i++) append_records(w, 1, 250);
    append_internal(w, INTERNAL_CONFIGURATION, "later members");
    settle(w);
    write_state(w, BASE + 25);
    assert_int_equal(checkpoint(w, BASE + 25, BASE + 20, "state-27"), STATUS_OK);
    settle(w);
    rlog_facts(w->log, &facts);
    assert_int_equal(facts.checkpoint.index, BASE + 25);
    assert_true(facts.base_index > BASE + 10 && facts.base_index < BASE + 20);
    assert_int_equal(facts.base_term, 1);
    assert_int_equal(facts.offset_base, facts.base_index - BASE);
    assert_false(is_there(w, FOLDER "/00000000000000000003.log"));
    assert_false(is_there(w, FOLDER "/00000000000000000003.index"));
    assert_int_equal(rlog_term(w->log, BASE + 1), 0);
    struct entry e;
    assert_int_equal(rlog_entry(w->log, BASE + 1, &e), STATUS_OUT_OF_RANGE);
    assert_int_equal(status_of_read(w, 0, 0), STATUS_OUT_OF_RANGE);

    assert_int_equal(world_restart(w, SIM_POWER_LOSS), STATUS_OK);
    expect_found(w);
    struct rlog_facts again;
    rlog_facts(w->log, &again);
    assert_int_equal(again.base_index, facts.base_index);
    assert_int_equal(again.base_term, facts.base_term);
    assert_int_equal(again.last_index, facts.last_index);
    assert_int_equal(again.offset_base, facts.offset_base);
    assert_int_equal(again.offset_end, facts.offset_end);
    assert_int_equal(again.size_bytes, facts.size_bytes);
    assert_int_equal(again.checkpoint.index, facts.checkpoint.index);
    assert_int_equal(again.checkpoint.offset, facts.checkpoint.offset);
    assert_int_equal(again.checkpoint.configuration_index, facts.checkpoint.configuration_index);
    assert_string_equal(rlog_state_name(w->log), "state-27");
    const struct rlog_configuration *configurations;
    assert_int_equal(rlog_configurations(w->log, &configurations), 2);
    const struct rlog_term_run *runs;
    assert_int_equal(rlog_term_runs(w->log, &runs), 1);
    assert_int_equal(runs[0].first_index, BASE + 1); /* remembered below the base */
    world_free(w);
}

TEST(terms_that_ended_below_the_base_are_forgotten)
{
    struct world *w = small_segments(11, 0);
    struct rlog_facts facts;
    const struct rlog_term_run *runs;
    for (int i = 0; i < 30; i++) {
        append_records(w, 1, 250);
        new_term(w);
    }
    settle(w);
    assert_int_equal(checkpoint(w, BASE + 25, BASE + 20, ""), STATUS_OK);
    for (int round = 0; round < 2; round++) {
        rlog_facts(w->log, &facts);
        assert_true(facts.base_index > BASE + 10);
        assert_int_equal(rlog_term_runs(w->log, &runs), facts.last_index - facts.base_index);
        assert_int_equal(runs[0].first_index, facts.base_index + 1);
        assert_int_equal(rlog_term(w->log, facts.base_index), facts.base_term);
        assert_int_equal(rlog_term(w->log, BASE + 22), 22);
        if (round == 0) assert_int_equal(world_restart(w, SIM_POWER_LOSS), STATUS_OK);
    }
    expect_found(w);
    world_free(w);
}

TEST(the_state_file_before_goes_when_the_next_is_named)
{
    struct world *w = world_new(11);
    for (int i = 0; i < 4; i++) append_records(w, 1, 250);
    settle(w);
    write_state(w, BASE + 2);
    assert_int_equal(checkpoint(w, BASE + 2, 0, "state-4"), STATUS_OK);
    write_state(w, BASE + 4);
    assert_int_equal(checkpoint(w, BASE + 4, 0, "state-6"), STATUS_OK);
    settle(w);
    assert_false(is_there(w, FOLDER "/state-4"));
    assert_true(is_there(w, FOLDER "/state-6"));
    /* one that nobody named goes at the next start */
    write_state(w, BASE + 3);
    assert_int_equal(world_restart(w, SIM_KILL), STATUS_OK);
    assert_false(is_there(w, FOLDER "/state-5"));
    assert_true(is_there(w, FOLDER "/state-6"));
    expect_found(w);
    world_free(w);
}

TEST(a_checkpoint_without_its_state_file_is_refused)
{
    struct world *w = world_new(11);
    append_records(w, 1, 250);
    settle(w);
    assert_int_equal(checkpoint(w, BASE + 1, 0, "state-none"), STATUS_INVALID);
    struct rlog_facts facts;
    rlog_facts(w->log, &facts);
    assert_int_equal(facts.checkpoint.index, BASE);
    world_free(w);
}

TEST(segments_are_not_unlinked_under_a_reader)
{
    struct world *w = small_segments(13, 0);
    for (int i = 0; i < 30; i++) append_records(w, 1, 250);
    settle(w);
    forget(w);
    sim_options(w->s.sim)->job_us[ENV_JOB_READ] = (struct sim_range){ 500000, 500000 };
    struct read_call call = {
        .w = w,
        .op = { .from_index = BASE + 1, .to_index = BASE + 30, .bytes_max = 2000, .cb = on_read }
    };
    sim_process_call(w->s.process, read_call, &call);
    assert_int_equal(checkpoint(w, BASE + 25, BASE + 20, ""), STATUS_OK);
    assert_false(call.is_done);
    assert_true(is_there(w, FOLDER "/00000000000000000003.log"));
    settle(w);
    assert_true(call.is_done);
    assert_int_equal(call.result, STATUS_OK);
    assert_true(call.op.n > 0);
    assert_true(same_entry(&call.op.entries[0], model_entry(model(w), BASE + 1)));
    rlog_read_close(&call.op);
    assert_false(is_there(w, FOLDER "/00000000000000000003.log"));
    world_free(w);
}

/* Many who begin in the same moment must see each other. */
TEST(bytes_on_their_way_from_disk_count_before_they_are_there)
{
    struct account account;
    account_init(&account, 1000);
    struct world *w = small_segments(14, 0);
    for (int i = 0; i < 10; i++) append_records(w, 1, 250);
    settle(w);
    forget(w);
    w->shard.account = &account;
    struct read_call call = {
        .w = w,
        .op = { .from_index = BASE + 1, .to_index = BASE + 10, .bytes_max = 1000, .cb = on_read }
    };
    sim_process_call(w->s.process, read_call, &call);
    assert_false(call.is_done);
    assert_true(account_is_full(&account));
    struct read_call second = call; /* who asks the account first leaves the disk alone */
    second.op.memory_only = true;
    sim_process_call(w->s.process, read_call, &second);
    assert_true(second.is_done && second.op.is_on_disk);
    assert_int_equal(second.op.n, 0);
    settle(w);
    assert_true(call.is_done);
    size_t bytes = 0;
    for (size_t i = 0; i < call.op.n; i++) bytes += call.op.entries[i].piece.slice.n;
    assert_in_range(bytes, 1, 1000);
    assert_int_equal(account.used_bytes, bytes);
    rlog_read_close(&call.op);
    assert_int_equal(account.used_bytes, 0);
    w->shard.account = NULL;
    world_free(w);
}

/* ---- find ---- */

struct find_call {
    struct world *w;
    struct rlog_find op;
    bool is_done;
    enum status result;
};

static void on_find(struct rlog_find *op, enum status result)
{
    struct find_call *call = CONTAINER_OF(op, struct find_call, op);
    call->result = result;
    call->is_done = true;
}

static void find_call(void *arg)
{
    struct find_call *call = arg;
    rlog_find_start(call->w->log, &call->op);
    assert_false(call->is_done);
}

/* Index of the entry found; 0 = none. */
static uint64_t find(struct world *w, int64_t timestamp_ms, uint64_t from_offset, uint64_t to_index)
{
    struct find_call call = { .w = w,
                              .op = { .timestamp_ms = timestamp_ms,
                                      .from_offset = from_offset,
                                      .to_index = to_index,
                                      .cb = on_find } };
    sim_process_call(w->s.process, find_call, &call);
    sim_run_until(w->s.sim, is_true, &call.is_done, 60000);
    assert_true(call.is_done);
    if (call.result == STATUS_NOT_FOUND) return 0;
    assert_int_equal(call.result, STATUS_OK);
    return call.op.entry.index;
}

TEST(a_time_finds_the_first_entry_that_is_not_older)
{
    struct world *w = small_segments(17, 0);
    /* times as producers send them: not in order; one entry of two records each */
    static const int64_t times[] = { 100, 300, 200, 250, 900, 400, 401, 10, 899, 900, 901, 5 };
    for (size_t i = 0; i < sizeof times / sizeof times[0]; i++) {
        append(w, batch_of(2, 200, times[i], (unsigned)i));
        append_internal(w, INTERNAL_BARRIER, "");
    }
    settle(w);
    uint64_t last = model_last(w);
    for (int round = 0; round < 2; round++) {
        assert_int_equal(find(w, 0, 0, last), BASE + 1);
        assert_int_equal(find(w, 101, 0, last), BASE + 1); /* its second record */
        assert_int_equal(find(w, 102, 0, last), BASE + 3);
        assert_int_equal(find(w, 302, 0, last), BASE + 9);
        assert_int_equal(find(w, 902, 0, last), BASE + 21);
        assert_int_equal(find(w, 903, 0, last), 0);
        assert_int_equal(find(w, 0, 5, last), BASE + 5); /* offset 5 is in the third */
        assert_int_equal(find(w, 902, 0, BASE + 20), 0);
        assert_int_equal(find(w, INT64_MAX, 0, last), BASE + 21);
        assert_int_equal(find(w, INT64_MAX, 0, BASE + 20), BASE + 9); /* 901 twice: the first */
        assert_int_equal(find(w, INT64_MAX, 10, BASE + 16), BASE + 13);
        if (round == 0) forget(w);
    }
    world_free(w);
}

/* Times rise, mostly, and the indexes of a large log are gigabytes. */
TEST(the_newest_time_is_found_without_reading_every_index)
{
    struct world *w = small_segments(17, 0);
    struct rlog_segment_facts files[64];
    for (unsigned i = 0; i < 60; i++) append(w, batch_of(2, 200, 1000 + 10 * (int64_t)i, i));
    settle(w);
    forget(w);
    assert_true(rlog_segments(w->log, files, 64) > 10);
    for (uint64_t to = model_last(w); to > model_last(w) - 5; to--) {
        uint64_t opened = sim_disk_ops(w->s.disk, SIM_OP_OPEN);
        assert_int_equal(find(w, INT64_MAX, 0, to), to);
        assert_in_range(sim_disk_ops(w->s.disk, SIM_OP_OPEN) - opened, 0, 2);
    }
    world_free(w);
}

/* The copied log's first file cannot say how new the records are that stood before it. */
TEST(what_a_replica_kept_before_a_copy_is_found_by_its_time_and_grows_old)
{
    const struct story *copy = &stories[ADOPT_BEHIND_A_COMMON_PREFIX];
    struct rlog_segment_facts facts[30];
    struct world *w = world_before(copy, 1);
    copy->then(w);
    for (int round = 0; round < 2; round++) {
        const struct entry *kept = model_entry(model(w), BASE + 9);
        assert_int_equal(find(w, kept->timestamp_max_ms, 0, model_last(w)), BASE + 9);
        size_t n = rlog_segments(w->log, facts, 30);
        for (size_t i = 0; i < n; i++) assert_true(facts[i].timestamp_max_ms >= 0);
        expect_start(w, world_restart(w, SIM_POWER_LOSS));
    }
    world_free(w);
}

/* ---- folders ---- */

TEST(a_folder_is_created_once_and_for_one_replica)
{
    struct world *w = world_new(1);
    struct rlog_birth birth = world_birth();
    struct rlog_id id;
    struct err err;
    assert_int_equal(rlog_create(w->s.env, FOLDER, &birth, &err), STATUS_OK);
    assert_int_equal(rlog_identify(w->s.env, FOLDER, &id), STATUS_OK);
    assert_int_equal(id.raft_group, GROUP);
    assert_int_equal(id.replica_id, REPLICA);
    assert_int_equal(id.partition, 3);
    birth.configuration = slice_of_text("other founding members");
    assert_int_equal(rlog_create(w->s.env, FOLDER, &birth, &err), STATUS_CONFLICT);
    birth = world_birth();
    birth.id.replica_id = 8;
    assert_int_equal(rlog_create(w->s.env, FOLDER, &birth, &err), STATUS_CONFLICT);
    birth = world_birth();
    birth.base_index = 0;
    assert_int_equal(rlog_create(w->s.env, FOLDER, &birth, &err), STATUS_CONFLICT);
    assert_int_equal(rlog_identify(w->s.env, "data/none", &id), STATUS_NOT_FOUND);
    world_free(w);
}

TEST(a_newcomers_log_begins_at_one)
{
    struct world *w = world_new(1);
    struct rlog_birth birth = world_birth();
    struct err err;
    birth.base_index = birth.base_term = 0;
    birth.configuration = SLICE_NULL;
    birth.id.replica_id = 9;
    assert_int_equal(rlog_create(w->s.env, "data/other", &birth, &err), STATUS_OK);
    assert_true(is_there(w, "data/other/00000000000000000001.log"));
    world_free(w);
}

/* ---- index, memory ---- */

static size_t index_bytes(struct world *w, bool durable)
{
    size_t n = 0;
    const char *path = FOLDER "/00000000000000000003.index";
    uint8_t *at =
        durable ? sim_disk_read_durable(w->s.disk, path, &n) : sim_disk_read(w->s.disk, path, &n);
    free(at);
    return n;
}

TEST(index_records_follow_within_a_second_and_are_synced_within_ten)
{
    struct world *w = world_new(1);
    append_records(w, 1, 10);
    settle(w);
    assert_int_equal(w->durable, BASE + 1);
    assert_int_equal(index_bytes(w, false), 64);
    run_ms(w, 1100);
    assert_int_equal(index_bytes(w, false), 64 + 40);
    assert_int_equal(index_bytes(w, true), 64);
    run_ms(w, 10000);
    assert_int_equal(index_bytes(w, true), 64 + 40);
    /* four kilobytes of records do not wait */
    for (int i = 0; i < 103; i++) append_records(w, 1, 10);
    settle(w);
    run_ms(w, 50);
    assert_int_equal(index_bytes(w, false), 64 + 104 * 40);
    world_free(w);
}

TEST(records_that_were_cut_off_are_not_waited_for)
{
    struct world *w = world_new(31);
    append_records(w, 1, 100);
    settle(w);
    cut(w, BASE + 1);
    run_ms(w, 100);
    uint64_t before = sim_process_runs(w->s.process);
    run_ms(w, 30000);
    assert_in_range(sim_process_runs(w->s.process) - before, 0, 20);
    world_free(w);
}

TEST(eight_megabytes_are_sealed_at_once)
{
    struct world *w = malloc(sizeof *w);
    world_init(w, 1, NULL);
    w->segment_bytes = 1 << 30;
    assert_int_equal(world_start(w), STATUS_OK);
    world_promise(w);
    for (int i = 0; i < 9; i++) append_records(w, 1, 1 << 20);
    settle(w);
    run_ms(w, 200);
    assert_int_equal(index_bytes(w, true), 64 + 9 * 40);
    world_free(w);
}

TEST(memory_for_readers_stays_within_the_budget)
{
    struct world *w = malloc(sizeof *w);
    struct entry e;
    world_init(w, 1, NULL);
    w->tail_bytes = 10000;
    assert_int_equal(world_start(w), STATUS_OK);
    world_promise(w);
    for (int i = 0; i < 100; i++) {
        append_records(w, 1, 1000);
        settle(w);
        release_to(w, model_last(w) - 1);
        run_ms(w, 20);
    }
    /* the newest are served from memory, and no more than fit */
    assert_int_equal(rlog_entry(w->log, model_last(w) - 3, &e), STATUS_OK);
    assert_int_equal(rlog_entry(w->log, model_last(w) - 12, &e), STATUS_BUSY);
    unsigned mask;
    assert_int_equal(read_all(w, &mask), STATUS_OK);
    assert_int_equal(mask, 1);
    world_free(w);
}

TEST(what_its_owner_has_not_released_stays_in_memory)
{
    struct world *w = malloc(sizeof *w);
    struct entry e;
    world_init(w, 1, NULL);
    w->tail_bytes = 0;
    assert_int_equal(world_start(w), STATUS_OK);
    world_promise(w);
    for (int i = 0; i < 20; i++) append_records(w, 1, 1000);
    settle(w);
    run_ms(w, 12000);
    assert_int_equal(rlog_entry(w->log, BASE + 1, &e), STATUS_OK);
    release_to(w, BASE + 5);
    run_ms(w, 10);
    assert_int_equal(rlog_entry(w->log, BASE + 5, &e), STATUS_BUSY);
    assert_int_equal(rlog_entry(w->log, BASE + 6, &e), STATUS_OK);
    world_free(w);
}

/* The commit that would release it comes over connections that are read only while there is memory. */
TEST(unless_it_is_durable_and_holds_the_memory_that_peers_are_read_into)
{
    struct world *w = malloc(sizeof *w);
    struct account peers;
    account_init(&peers, 10000);
    world_init(w, 1, NULL);
    w->tail_bytes = 2500;
    assert_int_equal(world_start(w), STATUS_OK);
    world_promise(w);
    for (int i = 0; i < 20; i++) {
        struct buf *b = batch_of(1, 1000, 1000, 0);
        struct buf *received = buf_copy(&peers, buf_slice(b));
        buf_unref(b);
        append(w, received);
    }
    settle(w);
    run_ms(w, 100);
    struct entry e;
    assert_int_equal(rlog_entry(w->log, BASE + 10, &e), STATUS_BUSY);
    cut(w, BASE + 5);
    settle(w);
    unsigned mask;
    assert_int_equal(read_all(w, &mask), STATUS_OK);
    world_free(w);
}

/* ---- others' turn ---- */

enum { OPERATION_US = 10000 };

struct other {
    struct env_job job;
    size_t syncs;
    bool is_done;
};

static void other_work(struct env_job *job)
{
    const struct other *o = CONTAINER_OF(job, struct other, job);
    for (size_t i = 0; i < o->syncs; i++) env_path_sync_folder(job->env, "data");
}

static void other_done(struct env_job *job)
{
    CONTAINER_OF(job, struct other, job)->is_done = true;
}

struct others {
    struct world *w;
    struct other at[4];
};

static void others_call(void *arg)
{
    struct others *o = arg;
    for (size_t i = 0; i < 4; i++)
        env_spawn(o->w->s.env, &o->at[i].job, ENV_JOB_OTHER, other_work, other_done);
}

/* Partitions of terabytes, whose retention was shortened: logs that are written to need new files. */
TEST(whoever_needs_a_new_file_does_not_wait_until_all_old_ones_are_gone)
{
    struct world *w = world_new(61);
    w->segment_bytes = 1000;
    rlog_set_options(w->log, (struct rlog_options){ .segment_bytes = 1000 });
    for (int i = 0; i < 300; i++) {
        append_records(w, 1, 1000);
        settle(w);
    }
    struct sim_disk_opts *disk = sim_disk_options(w->s.disk);
    disk->entry_us = disk->sync_us = (struct sim_range){ OPERATION_US, OPERATION_US };
    uint64_t last = model_last(w);
    assert_int_equal(checkpoint(w, last, last, ""), STATUS_OK);
    run_ms(w, 50);
    struct others others = { .w = w,
                             .at = { { .syncs = 3000 }, { .syncs = 3000 }, { .syncs = 3000 } } };
    sim_process_call(w->s.process, others_call, &others);
    run_ms(w, 2000);
    assert_true(others.at[3].is_done);
    run_ms(w, 60000);
    world_free(w);
}
