/* Damage of what is sealed is found and named, never served and never cut away. */
#include "common/storage/index.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/storage/damage.h"

/* ---- flips ---- */

static void flip_log(struct world *from, const char *path, size_t position)
{
    struct world *w = copy_of(from), *flipped = copy_of(from);
    unsigned bit = flip_bit(position);
    sim_disk_flip(w->s.disk, path, position, bit);
    sim_disk_flip(flipped->s.disk, path, position, bit);
    enum status s = world_start(w);
    if (s == STATUS_OK) s = read_through(w);
    assert_int_equal(s, STATUS_FAULTY);
    assert_true(same_file(w, flipped, path)); /* a segment is evidence */
    world_free(w);
    world_free(flipped);
}

TEST(every_flipped_byte_of_a_sealed_segment_is_found_and_not_served)
{
    struct world *w = sealed_world(0);
    assert_true(each_byte(w, ".log", flip_log) >= 3);
    world_free(w);
    w = sealed_world(BASE + 9);
    assert_true(each_byte(w, ".log", flip_log) >= 3);
    world_free(w);
}

static size_t index_repairs;

static void flip_index(struct world *from, const char *path, size_t position)
{
    struct world *w = copy_of(from);
    sim_disk_flip(w->s.disk, path, position, flip_bit(position));
    enum status s = world_start(w);
    if (s == STATUS_OK) s = read_through(w);
    assert_true(s == STATUS_OK || s == STATUS_FAULTY);
    if (s == STATUS_OK) {
        /* written anew from the data: also after the next start */
        index_repairs += same_file(w, from, path);
        assert_int_equal(world_restart(w, SIM_POWER_LOSS), STATUS_OK);
        assert_int_equal(read_through(w), STATUS_OK);
    }
    world_free(w);
}

TEST(every_flipped_byte_of_an_index_is_mended_from_the_data_or_found)
{
    struct world *w = sealed_world(0);
    index_repairs = 0;
    assert_true(each_byte(w, ".index", flip_index) >= 3);
    assert_true(index_repairs > 600); /* without a checkpoint everything is looked at */
    world_free(w);
    w = sealed_world(BASE + 9);
    assert_true(each_byte(w, ".index", flip_index) >= 3);
    world_free(w);
}

static void flip_meta(struct world *from, const char *path, size_t position)
{
    struct world *w = copy_of(from);
    sim_disk_flip(w->s.disk, path, position, flip_bit(position));
    assert_int_equal(world_start(w), STATUS_FAULTY);
    assert_non_null(strstr(w->why, strrchr(path, '/')));
    world_free(w);
}

TEST(every_flipped_byte_of_meta_and_state_file_makes_the_replica_faulty)
{
    struct world *w = sealed_world(BASE + 9);
    assert_int_equal(each_byte(w, "partition.meta", flip_meta), 1);
    assert_int_equal(each_byte(w, "state-5", flip_meta), 1);
    world_free(w);
}

/* ---- an unsealed tail ---- */

/* Durable entries whose records are not written yet, as a kill -9 leaves them. */
static struct world *unsealed_world(bool promised)
{
    struct world *w = malloc(sizeof *w);
    world_init(w, 3, NULL);
    w->segment_bytes = 4000;
    assert_int_equal(world_start(w), STATUS_OK);
    assert_true(world_promise(w));
    for (int i = 0; i < 3; i++) append_records(w, 2, 20);
    settle(w);
    run_ms(w, 1200);
    for (int i = 0; i < 4; i++) append_records(w, 1, 20);
    settle(w);
    assert_int_equal(w->durable, BASE + 7);
    if (promised) assert_true(world_promise(w));
    sim_process_crash(w->s.process, SIM_KILL);
    return w;
}

static void flip_tail(struct world *from, const char *path, size_t position)
{
    struct world *w = copy_of(from);
    struct rlog_facts facts;
    unsigned mask;
    sim_disk_flip(w->s.disk, path, position, flip_bit(position));
    w->durable = BASE;
    enum status s = world_start(w);
    assert_int_equal(s, STATUS_OK);
    rlog_facts(w->log, &facts);
    assert_true(facts.last_index >= BASE + 3); /* never below the seal */
    s = read_all(w, &mask);
    assert_int_equal(mask, 1);
    assert_true(s == STATUS_FAULTY || (s == STATUS_OK && facts.last_index < BASE + 7));
    world_free(w);
}

TEST(a_flip_behind_the_seal_ends_the_log_there_and_is_not_served)
{
    struct world *w = unsealed_world(false);
    each_byte(w, ".log", flip_tail);
    world_free(w);
}

static void flip_promised(struct world *from, const char *path, size_t position)
{
    struct world *w = copy_of(from);
    sim_disk_flip(w->s.disk, path, position, flip_bit(position));
    enum status s = world_start(w);
    if (s == STATUS_OK) s = read_through(w);
    assert_int_equal(s, STATUS_FAULTY);
    world_free(w);
}

TEST(what_the_hard_state_knows_as_durable_is_missed)
{
    struct world *w = unsealed_world(true);
    each_byte(w, ".log", flip_promised);
    world_free(w);
}

/* ---- scripted ---- */

static struct world *long_index_world(void)
{
    struct world *w = malloc(sizeof *w);
    world_init(w, 3, NULL);
    w->segment_bytes = 1 << 20;
    assert_int_equal(world_start(w), STATUS_OK);
    assert_true(world_promise(w));
    for (int i = 0; i < 400; i++) append_records(w, 1, 5);
    settle(w);
    run_ms(w, 1200);
    return w;
}

TEST(an_index_with_its_second_page_and_without_its_first_is_filled_from_the_data)
{
    struct world *w = long_index_world();
    static const uint8_t zeros[4096 - 64];
    sim_process_crash(w->s.process, SIM_KILL);
    sim_disk_overwrite(w->s.disk, FIRST ".index", 64, zeros, sizeof zeros);
    w->s.env = sim_process_restart(w->s.process);
    assert_int_equal(world_start(w), STATUS_OK);
    assert_int_equal(read_through(w), STATUS_OK);
    /* and the filled records are on disk */
    assert_int_equal(world_restart(w, SIM_POWER_LOSS), STATUS_OK);
    assert_int_equal(read_through(w), STATUS_OK);
    world_free(w);
}

TEST(a_hole_in_the_index_over_a_hole_in_the_data_is_faulty)
{
    struct world *w = long_index_world();
    static const uint8_t zeros[40];
    sim_process_crash(w->s.process, SIM_KILL);
    sim_disk_overwrite(w->s.disk, FIRST ".index", 64 + 40 * 10, zeros, sizeof zeros);
    sim_disk_flip(w->s.disk, FIRST ".log", 10 * model_entry(model(w), BASE + 1)->length_bytes + 62,
                  0);
    w->s.env = sim_process_restart(w->s.process);
    assert_int_equal(world_start(w), STATUS_FAULTY);
    assert_non_null(strstr(w->why, "00000000000000000003.log at"));
    world_free(w);
}

TEST(a_record_of_another_place_or_group_is_no_record)
{
    struct world *w = long_index_world();
    size_t n;
    sim_process_crash(w->s.process, SIM_KILL);
    uint8_t *index = sim_disk_read(w->s.disk, FIRST ".index", &n);
    /* record 20 over record 30 */
    sim_disk_overwrite(w->s.disk, FIRST ".index", 64 + 40 * 30, index + 64 + 40 * 20, 40);
    free(index);
    w->s.env = sim_process_restart(w->s.process);
    assert_int_equal(world_start(w), STATUS_OK);
    assert_int_equal(read_through(w), STATUS_OK);
    world_free(w);
}

/* Without its record the last entry could pass for a torn tail; but the index has room for it. */
TEST(a_last_entry_damaged_in_record_and_batch_is_not_cut_away)
{
    struct world *from = sealed_world(0), *w = copy_of(from);
    size_t n, m;
    const char *log = FOLDER "/00000000000000000011.log";
    const char *index = FOLDER "/00000000000000000011.index";
    free(sim_disk_read(w->s.disk, log, &n));
    free(sim_disk_read(w->s.disk, index, &m));
    sim_disk_remove(w->s.disk, "data/hard-states"); /* which may know better, and need not */
    sim_disk_flip(w->s.disk, log, n - 1, 1);
    sim_disk_flip(w->s.disk, index, m - 1, 1);
    assert_int_equal(world_start(w), STATUS_FAULTY);
    assert_non_null(strstr(w->why, "both the index record and the batch"));
    world_free(w);
    world_free(from);
}

TEST(a_missing_index_is_rebuilt_if_all_the_data_fit)
{
    for (int which = 0; which < 2; which++) {
        struct world *from = sealed_world(which == 0 ? 0 : BASE + 5);
        struct world *w = copy_of(from);
        sim_disk_remove(w->s.disk, FIRST ".index");
        sim_disk_remove(w->s.disk, FOLDER "/00000000000000000007.index");
        assert_int_equal(world_start(w), STATUS_OK);
        assert_int_equal(read_through(w), STATUS_OK);
        assert_true(same_file(w, from, FIRST ".index"));
        world_free(w);
        world_free(from);
    }
}

TEST(a_missing_index_over_data_that_do_not_fit_is_faulty_even_at_the_end)
{
    struct world *w = unsealed_world(false);
    sim_disk_remove(w->s.disk, FIRST ".index");
    size_t n;
    free(sim_disk_read(w->s.disk, FIRST ".log", &n));
    sim_disk_flip(w->s.disk, FIRST ".log", n - 1, 3); /* would be a torn tail otherwise */
    w->s.env = sim_process_restart(w->s.process);
    assert_int_equal(world_start(w), STATUS_FAULTY);
    size_t m;
    free(sim_disk_read(w->s.disk, FIRST ".log", &m));
    assert_int_equal(m, n);
    world_free(w);
}

static bool all_zero(const uint8_t *at, size_t n)
{
    while (n > 0 && *at == 0) at++, n--;
    return n == 0;
}

/* The kernel wrote the second page of records back on its own, then the power failed. */
TEST(an_index_of_which_only_the_second_page_is_on_disk_is_filled_from_the_data)
{
    struct world *w = world_new(1);
    for (int i = 0; i < 250; i++) append_records(w, 1, 5);
    run_ms(w, 1500); /* written, not synced */
    const char *index = FOLDER "/00000000000000000003.index";
    sim_disk_write_back(w->s.disk, index, 4096, 4096);
    sim_disk_options(w->s.disk)->loss = SIM_LOSS_ALL;
    size_t n = 0;
    uint8_t *durable = sim_disk_read_durable(w->s.disk, index, &n);
    assert_true(n >= 8192);
    assert_true(all_zero(durable + 64, 4096 - 64) && !all_zero(durable + 4096, 4096));
    free(durable);
    assert_int_equal(world_restart(w, SIM_POWER_LOSS), STATUS_OK);
    expect_found(w);
    assert_int_equal(w->durable, BASE + 250);
    world_free(w);
}

TEST(a_short_index_of_a_full_segment_is_rebuilt)
{
    struct world *from = sealed_world(0);
    for (uint64_t size = 0; size < 64 + 3 * 40; size += 13) {
        struct world *w = copy_of(from);
        sim_disk_cut(w->s.disk, FIRST ".index", size);
        assert_int_equal(world_start(w), STATUS_OK);
        assert_int_equal(read_through(w), STATUS_OK);
        world_free(w);
    }
    world_free(from);
}

TEST(a_log_shorter_than_its_seal_is_faulty)
{
    struct world *from = sealed_world(0);
    struct world *w = copy_of(from);
    size_t n;
    free(sim_disk_read(w->s.disk, FIRST ".log", &n));
    sim_disk_cut(w->s.disk, FIRST ".log", n - 1);
    assert_int_equal(world_start(w), STATUS_FAULTY);
    world_free(w);
    w = copy_of(from);
    sim_disk_remove(w->s.disk, FIRST ".log");
    assert_int_equal(world_start(w), STATUS_FAULTY);
    assert_non_null(strstr(w->why, "00000000000000000003.log"));
    world_free(w);
    w = copy_of(from);
    sim_disk_remove(w->s.disk, FIRST ".log");
    sim_disk_remove(w->s.disk, FIRST ".index");
    assert_int_equal(world_start(w), STATUS_FAULTY);
    world_free(w);
    world_free(from);
}

TEST(an_end_that_was_lost_whole_is_missed_by_the_hard_state)
{
    struct world *from = unsealed_world(true);
    struct world *w = copy_of(from);
    /* both files rolled back to an older, sound state */
    uint64_t three = 0;
    for (uint64_t i = BASE + 1; i <= BASE + 3; i++)
        three += model_entry(model(from), i)->length_bytes;
    sim_disk_cut(w->s.disk, FIRST ".log", three);
    assert_int_equal(world_start(w), STATUS_FAULTY);
    assert_non_null(strstr(w->why, "was durable"));
    world_free(w);
    w = copy_of(from);
    sim_disk_remove(w->s.disk, "data/hard-states");
    assert_int_equal(world_start(w), STATUS_FAULTY);
    assert_non_null(strstr(w->why, "no Raft term and vote"));
    world_free(w);
    w = copy_of(from);
    sim_disk_remove(w->s.disk, FOLDER "/partition.meta");
    assert_int_not_equal(world_start(w), STATUS_OK);
    world_free(w);
    world_free(from);
}

static void is_found_when_it_is_read(enum sim_fault of_a_write)
{
    struct world *w = malloc(sizeof *w);
    world_init(w, 3, NULL);
    w->tail_bytes = 0;
    assert_int_equal(world_start(w), STATUS_OK);
    assert_true(world_promise(w));
    append_records(w, 1, 6000);
    settle(w);
    sim_disk_fail_next(w->s.disk, SIM_OP_WRITE, "*.log", 1, of_a_write, 0);
    append_records(w, 1, 6000);
    settle(w);
    append_records(w, 1, 6000);
    settle(w);
    run_ms(w, 1200);
    release_to(w, model_last(w));
    settle(w);
    assert_int_equal(read_through(w), STATUS_FAULTY);
    world_free(w);
}

TEST(a_write_that_landed_elsewhere_is_found_when_it_is_read)
{
    is_found_when_it_is_read(SIM_FAULT_MISDIRECT);
}

TEST(a_write_that_was_kept_as_zeros_is_found_when_it_is_read)
{
    is_found_when_it_is_read(SIM_FAULT_ZERO);
}

TEST(damage_that_a_read_meets_names_file_and_position)
{
    struct world *w = sealed_world(0);
    w->s.env = sim_process_restart(w->s.process);
    sim_disk_flip(w->s.disk, FIRST ".log", 70, 1);
    assert_int_equal(world_start(w), STATUS_OK);
    struct read_call call = { .op = { .from_index = BASE + 1, .to_index = BASE + 3 } };
    assert_int_equal(read_log(w, &call), STATUS_FAULTY);
    assert_int_equal(call.op.n, 0);
    assert_non_null(strstr(call.op.err.text, "00000000000000000003.log at 0"));
    rlog_read_close(&call.op);
    world_free(w);
}

static void expect_read(struct world *w, uint64_t from, enum status s, size_t n)
{
    struct read_call call = {
        .op = { .from_index = from, .to_index = model_last(w), .bytes_max = 100000 }
    };
    assert_int_equal(read_log(w, &call), s);
    assert_int_equal(call.op.n, n);
    for (size_t i = 0; i < n; i++)
        assert_true(same_entry(&call.op.entries[i], model_entry(model(w), from + i)));
    rlog_read_close(&call.op);
}

/* Where nobody else has the records a reader gets all that can be had, and sees where it cannot go on. */
TEST(what_stands_before_damage_and_behind_it_is_read)
{
    struct world *whole = world_new(1);
    for (int i = 0; i < 8; i++) append_records(whole, 2, 100);
    settle(whole);
    assert_true(world_promise(whole));
    world_stop(whole);
    struct world *w = copy_of(whole);
    uint64_t position = 70; /* in the fourth */
    for (uint64_t i = 1; i <= 3; i++) position += model_entry(model(w), BASE + i)->length_bytes;
    sim_disk_flip(w->s.disk, FIRST ".log", position, 1);
    assert_int_equal(world_start(w), STATUS_OK);
    expect_read(w, BASE + 1, STATUS_OK, 3);
    assert_int_equal(w->damage.from,
                     BASE + 4); /* it is told at once, not when somebody gets there */
    expect_read(w, BASE + 4, STATUS_FAULTY, 0);
    expect_read(w, BASE + 5, STATUS_OK, 4);
    world_free(w);
    world_free(whole);
}

TEST(an_entry_of_an_unknown_type_stops_the_replica_and_is_not_cut_away)
{
    struct world *from = unsealed_world(false);
    struct world *w = copy_of(from);
    struct buf *batch = internal_batch_new(NULL, INTERNAL_BARRIER, slice_of_text(""), 1);
    batch->bytes[22] = 99; /* the type */
    const struct entry *last = model_entry(model(from), BASE + 7);
    record_batch_stamp(batch, buf_slice(batch), (int64_t)entry_offset_end(last), 1);
    lengthen(w, FIRST ".log", batch->bytes, batch->size_bytes);
    assert_int_equal(world_start(w), STATUS_FAULTY);
    assert_non_null(strstr(w->why, "unsupported"));
    buf_unref(batch);
    world_free(w);
    world_free(from);
}
