/* Damage of what is sealed is undone with what another replica has. */
#include "common/storage/index.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/storage/damage.h"

/* What one replica that met damage does with another that has the entries. */
struct mending {
    struct world *w, *lender;
    struct rlog_mending log;
    struct buf *lent;
    size_t fetched_n;
    enum status result;
};

static struct mending mending_of(struct world *w, struct world *lender, struct rlog_range where)
{
    return (
        struct mending){ .w = w,
                         .lender = lender,
                         .log = { .env = w->s.env,
                                  .folder = FOLDER,
                                  .raft_group = GROUP,
                                  .where = where,
                                  .open_end = w->log == NULL ? UINT64_MAX : model_last(w) + 1 } };
}

static void find_call(void *arg)
{
    struct mending *m = arg;
    m->result = rlog_mend_look(&m->log);
}

static void lend_call(void *arg)
{
    struct mending *m = arg;
    m->result = rlog_lend(m->lender->s.env, FOLDER, GROUP, &m->log.wanted, &m->lent);
}

static void mend_call(void *arg)
{
    struct mending *m = arg;
    m->result = rlog_mend_take(&m->log, buf_slice(m->lent));
}

/* NOT_FOUND: all is whole now. */
static enum status mend(struct mending *m)
{
    for (;;) {
        if (!alive(m->w)) break;
        sim_process_call(m->w->s.process, find_call, m);
        if (m->result != STATUS_OK) break;
        sim_process_call(m->lender->s.process, lend_call, m);
        if (m->result != STATUS_OK) m->result = STATUS_CANCELED;
        if (m->result != STATUS_OK) break;
        if (alive(m->w)) sim_process_call(m->w->s.process, mend_call, m);
        buf_unref(m->lent);
        m->lent = NULL;
        if (alive(m->w)) assert_int_equal(m->result, STATUS_OK);
        m->fetched_n++;
    }
    rlog_mend_close(&m->log);
    return alive(m->w) ? m->result : STATUS_CANCELED;
}

static struct world *lender;

static void mend_flip(struct world *from, const char *path, size_t position)
{
    struct world *w = copy_of(from);
    sim_disk_flip(w->s.disk, path, position, flip_bit(position));
    enum status s = world_start(w);
    if (s == STATUS_OK) s = read_through(w);
    assert_int_equal(s, STATUS_FAULTY);
    struct mending m = mending_of(w, lender, w->damage);
    assert_int_equal(mend(&m), STATUS_NOT_FOUND);
    assert_int_equal(m.log.entries_n, 1);
    assert_true(same_file(w, from, path));
    if (w->log == NULL) assert_int_equal(world_reopen(w), STATUS_OK);
    assert_int_equal(read_through(w), STATUS_OK);
    assert_int_equal(world_restart(w, SIM_POWER_LOSS), STATUS_OK);
    assert_int_equal(read_through(w), STATUS_OK);
    world_free(w);
}

TEST(every_flipped_byte_of_a_sealed_segment_is_mended_by_another_replica)
{
    struct world *w = sealed_world(0);
    lender = copy_of(w);
    assert_true(each_byte(w, ".log", mend_flip) >= 3);
    world_free(lender);
    world_free(w);
}

TEST(a_record_below_the_checkpoint_is_written_anew_beside_the_open_log)
{
    struct world *from = sealed_world(BASE + 9), *w = copy_of(from);
    sim_disk_flip(w->s.disk, FIRST ".index", 64 + 40 + 5, 1);
    assert_int_equal(world_start(w), STATUS_OK);
    assert_int_equal(read_through(w), STATUS_FAULTY);
    struct mending m = mending_of(w, NULL, w->damage);
    assert_int_equal(mend(&m), STATUS_NOT_FOUND);
    assert_int_equal(m.log.records_n, 1);
    assert_true(same_file(w, from, FIRST ".index"));
    assert_int_equal(read_through(w), STATUS_OK);
    world_free(w);
    world_free(from);
}

/* A quiet partition may never begin another segment, and its process may run for months. */
TEST(records_of_the_segment_that_grows_are_written_anew_beside_it)
{
    for (uint64_t at = BASE + 1; at <= BASE + 4; at++) {
        struct world *w = world_new(1);
        for (int i = 0; i < 4; i++) append_records(w, 1 + (uint32_t)i, 50);
        settle(w);
        run_ms(w, 1200);
        append_records(w, 1, 50); /* has no record yet */
        size_t n;
        uint8_t *whole = sim_disk_read(w->s.disk, FIRST ".index", &n);
        sim_disk_flip(w->s.disk, FIRST ".index", 64 + 40 * (at - BASE - 1) + 5, 1);
        struct mending m = mending_of(w, NULL, (struct rlog_range){ BASE + 1, BASE + 6 });
        assert_int_equal(mend(&m), STATUS_NOT_FOUND);
        assert_int_equal(m.log.records_n, 1);
        uint8_t *mended = sim_disk_read(w->s.disk, FIRST ".index", &n);
        assert_memory_equal(mended, whole, 64 + 4 * 40);
        free(mended);
        free(whole);
        settle(w);
        assert_int_equal(world_restart(w, SIM_POWER_LOSS), STATUS_OK);
        assert_int_equal(read_through(w), STATUS_OK);
        world_free(w);
    }
}

/* A search by offset lands anywhere in a bad sector. */
TEST(a_run_of_bad_records_is_mended_wherever_it_is_met)
{
    static const uint8_t zeros[3 * INDEX_RECORD_BYTES];
    struct world *w = world_new(1);
    for (int i = 0; i < 5; i++) append_records(w, 1, 50);
    settle(w);
    run_ms(w, 1200);
    struct world *whole = copy_of(w);
    sim_disk_overwrite(w->s.disk, FIRST ".index", index_position(0, 1), zeros, sizeof zeros);
    struct mending m = mending_of(w, NULL, (struct rlog_range){ BASE + 4, BASE + 5 });
    assert_int_equal(mend(&m), STATUS_NOT_FOUND);
    assert_true(same_file(w, whole, FIRST ".index"));
    world_free(whole);
    world_free(w);
}

TEST(records_that_share_a_bad_sector_with_their_header_are_written_anew)
{
    static const uint8_t zeros[INDEX_HEAD_BYTES + 2 * INDEX_RECORD_BYTES];
    struct world *from = sealed_world(BASE + 9), *w = copy_of(from);
    assert_int_equal(world_start(w), STATUS_OK);
    sim_disk_overwrite(w->s.disk, FIRST ".index", 0, zeros, sizeof zeros);
    assert_int_equal(read_through(w), STATUS_FAULTY);
    struct mending m = mending_of(w, NULL, w->damage);
    assert_int_equal(mend(&m), STATUS_NOT_FOUND);
    assert_int_equal(read_through(w), STATUS_OK);
    assert_int_equal(world_restart(w, SIM_POWER_LOSS), STATUS_OK);
    assert_true(same_file(w, from, FIRST ".index"));
    world_free(w);
    world_free(from);
}

TEST(what_is_damaged_in_record_and_batch_or_was_cut_short_is_left_as_it_is)
{
    struct world *from = sealed_world(BASE + 9);
    for (int which = 0; which < 2; which++) {
        struct world *w = copy_of(from), *same = copy_of(from);
        struct mending m = mending_of(w, from, (struct rlog_range){ BASE + 1, BASE + 3 });
        if (which == 0) {
            sim_disk_flip(w->s.disk, FIRST ".index", 64 + 40 + 5, 1);
            sim_disk_flip(w->s.disk, FIRST ".log",
                          model_entry(model(from), BASE + 1)->length_bytes + 70, 1);
        } else {
            sim_disk_cut(w->s.disk, FIRST ".log", 100);
        }
        sim_disk_copy(same->s.disk, "data", w->s.disk, "data");
        assert_int_equal(mend(&m), STATUS_FAULTY);
        assert_non_null(strstr(m.log.err.text, FIRST));
        assert_true(same_file(w, same, FIRST ".log") && same_file(w, same, FIRST ".index"));
        world_free(w);
        world_free(same);
    }
    world_free(from);
}

/* A disk brings back the record of an entry that was cut off; another replica may still have it. */
TEST(an_old_record_does_not_bring_back_what_was_cut)
{
    struct world *w = world_new(1);
    append_records(w, 1, 50);
    append_records(w, 1, 50);
    settle(w);
    run_ms(w, 1200);
    size_t n;
    uint8_t *old = sim_disk_read(w->s.disk, FIRST ".index", &n);
    struct world *other = copy_of(w);
    cut(w, BASE + 2);
    new_term(w);
    append_records(w, 1, 50);
    settle(w);
    run_ms(w, 1200);
    sim_disk_overwrite(w->s.disk, FIRST ".index", 64 + 40, old + 64 + 40, 40);
    free(old);
    struct mending m = mending_of(w, other, (struct rlog_range){ BASE + 1, BASE + 3 });
    assert_int_equal(mend(&m), STATUS_FAULTY);
    assert_non_null(strstr(m.log.err.text, "conflicts with"));
    world_free(other);
    world_free(w);
}

#if defined(__SANITIZE_ADDRESS__)
const char *__asan_default_options(void);

const char *__asan_default_options(void) /* as fuzzers have it: a larger one ends the test */
{
    return "max_allocation_size_mb=100";
}
#endif

TEST(a_record_that_claims_more_than_the_file_has_takes_no_memory)
{
    struct world *w = world_new(1);
    append_records(w, 1, 50);
    append_records(w, 1, 50);
    settle(w);
    run_ms(w, 1200);
    size_t n;
    uint8_t *index = sim_disk_read(w->s.disk, FIRST ".index", &n), *at = index + 64 + 40;
    struct index_record record;
    assert_true(index_record_decode(GROUP, BASE + 2, at, &record));
    record.length_bytes = 800u << 20;
    index_record_encode(GROUP, BASE + 2, &record, at);
    sim_disk_overwrite(w->s.disk, FIRST ".index", 64 + 40, at, 40);
    free(index);
    struct mending m = mending_of(w, NULL, (struct rlog_range){ BASE + 2, BASE + 3 });
    sim_process_call(w->s.process, find_call, &m);
    assert_int_equal(m.result, STATUS_FAULTY);
    assert_non_null(strstr(m.log.err.text, "is truncated"));
    world_free(w);
}

/* ---- blocks that cannot be read ---- */

enum { BLOCK = 4096 };

/* Entries of all sizes over some blocks, in two segments; all sealed, closed. */
static struct world *wide_world(void)
{
    static const size_t sizes[] = { 700, 20, 9000, 30, 40, 3000, 60, 5000, 10, 10, 2500, 90 };
    struct world *w = malloc(sizeof *w);
    world_init(w, 3, NULL);
    w->segment_bytes = 15000;
    w->tail_bytes = 0;
    assert_int_equal(world_start(w), STATUS_OK);
    assert_true(world_promise(w));
    for (size_t i = 0; i < 12; i++) append_records(w, 1, sizes[i]);
    settle(w);
    assert_true(world_promise(w));
    world_stop(w);
    return w;
}

/* As same_file, whatever a full segment has in its last block behind its entries. */
static bool same_entries(struct world *a, struct world *whole, const char *path)
{
    size_t n, m;
    uint8_t *x = sim_disk_read(a->s.disk, path, &n), *y = sim_disk_read(whole->s.disk, path, &m);
    bool same = n >= m && n < m + BLOCK && memcmp(x, y, m) == 0;
    free(x);
    free(y);
    return same;
}

static enum status open_and_read(struct world *w)
{
    enum status s = w->log == NULL ? world_reopen(w) : STATUS_OK;
    return s == STATUS_OK ? read_through(w) : s;
}

/* Reads as far as it can, mends what it met, until all is whole. How many entries were fetched. */
static size_t read_and_mend(struct world *w, struct world *from)
{
    size_t fetched_n = 0;
    for (int i = 0; i < 20; i++) {
        enum status s = open_and_read(w);
        if (s == STATUS_OK) return fetched_n;
        struct mending m = mending_of(w, from, w->damage);
        s = mend(&m);
        if (s == STATUS_BUSY) {
            assert_true(world_close(w));
            m = mending_of(w, from, w->damage);
            s = mend(&m);
        }
        if (s != STATUS_NOT_FOUND) print_error("%s: %s\n", status_name(s), m.log.err.text);
        assert_int_equal(s, STATUS_NOT_FOUND);
        fetched_n += m.fetched_n;
    }
    fail_msg("it is damaged again and again");
    return 0;
}

static void break_log(struct world *from, const char *path, size_t position)
{
    if (position % BLOCK != 0) return;
    struct world *w = copy_of(from);
    sim_disk_break(w->s.disk, path, position, 1);
    world_start(w); /* FAULTY if it is where the next entry would go */
    assert_true(read_and_mend(w, lender) > 0);
    assert_true(same_entries(w, from, path));
    assert_int_equal(world_restart(w, SIM_POWER_LOSS), STATUS_OK);
    assert_int_equal(read_through(w), STATUS_OK);
    world_free(w);
}

TEST(a_block_that_cannot_be_read_is_written_anew_whole_with_its_neighbours)
{
    struct world *w = wide_world();
    lender = copy_of(w);
    assert_int_equal(each_byte(w, ".log", break_log), 2);
    world_free(lender);
    world_free(w);
}

TEST(all_of_a_segment_that_cannot_be_read_is_written_anew)
{
    struct world *from = wide_world(), *w = copy_of(from);
    lender = copy_of(from);
    size_t n;
    free(sim_disk_read(w->s.disk, FIRST ".log", &n));
    assert_true(n > 3 * BLOCK);
    sim_disk_break(w->s.disk, FIRST ".log", 0, n);
    assert_int_equal(world_start(w), STATUS_OK);
    read_and_mend(w, lender);
    assert_true(same_entries(w, from, FIRST ".log"));
    world_free(w);
    world_free(lender);
    world_free(from);
}

TEST(a_crash_at_any_moment_of_it_leaves_it_damaged_or_whole)
{
    struct world *from = wide_world();
    size_t n;
    free(sim_disk_read(from->s.disk, FIRST ".log", &n));
    lender = copy_of(from);
    bool was_done = false;
    for (uint64_t step = 1; !was_done; step++) {
        struct world *w = copy_of(from);
        assert_true(step < 50);
        sim_disk_break(w->s.disk, FIRST ".log", n - 1, 1); /* the end of the file is in it */
        assert_int_equal(world_start(w), STATUS_OK);
        assert_int_equal(read_through(w), STATUS_FAULTY);
        struct mending m = mending_of(w, lender, w->damage);
        sim_disk_crash_at(w->s.disk, step, SIM_POWER_LOSS);
        was_done = mend(&m) == STATUS_NOT_FOUND;
        sim_disk_crash_at(w->s.disk, 0, SIM_KILL);
        assert_int_equal(world_restart(w, alive(w) ? SIM_POWER_LOSS : SIM_KILL), STATUS_OK);
        read_and_mend(w, lender);
        assert_true(same_entries(w, from, FIRST ".log"));
        world_free(w);
    }
    world_free(lender);
    world_free(from);
}

/* Nobody has it: the disk may give it back yet. */
TEST(what_is_not_at_hand_is_not_written_over)
{
    struct world *from = wide_world(), *w = copy_of(from);
    lender = copy_of(from);
    sim_disk_break(w->s.disk, FIRST ".log", BLOCK, 1);
    sim_disk_break(lender->s.disk, FIRST ".log", BLOCK, 1);
    assert_int_equal(world_start(w), STATUS_OK);
    assert_int_equal(read_through(w), STATUS_FAULTY);
    uint64_t writes = sim_disk_ops(w->s.disk, SIM_OPS_CHANGING);
    struct mending m = mending_of(w, lender, w->damage);
    assert_int_equal(mend(&m), STATUS_CANCELED);
    assert_int_equal(sim_disk_ops(w->s.disk, SIM_OPS_CHANGING), writes);
    world_free(w);
    world_free(lender);
    world_free(from);
}

TEST(a_disk_that_does_not_take_it_back_ends_nothing_but_the_mending)
{
    struct world *from = wide_world(), *w = copy_of(from);
    sim_disk_break(w->s.disk, FIRST ".log", BLOCK, 1);
    assert_int_equal(world_start(w), STATUS_OK);
    assert_int_equal(read_through(w), STATUS_FAULTY);
    sim_disk_fail_always(w->s.disk, SIM_OP_SYNC, "*.log", SIM_FAULT_IO, 1);
    lender = copy_of(from);
    struct mending m = mending_of(w, lender, w->damage);
    assert_int_equal(mend(&m), STATUS_IO);
    assert_non_null(strstr(m.log.err.text, "writing the repaired data failed"));
    assert_true(alive(w));
    sim_disk_heal(w->s.disk);
    world_free(w);
    world_free(lender);
    world_free(from);
}

/* The same of bytes that can be read, and are wrong: each start would meet them again. */
TEST(nor_does_one_that_does_not_take_a_batch)
{
    static const unsigned ops[] = { SIM_OP_WRITE, SIM_OP_SYNC };
    struct world *from = wide_world();
    lender = copy_of(from);
    for (size_t i = 0; i < 2; i++) {
        struct world *w = copy_of(from);
        sim_disk_flip(w->s.disk, FIRST ".log", BLOCK, 1);
        assert_int_equal(world_start(w), STATUS_OK);
        assert_int_equal(read_through(w), STATUS_FAULTY);
        sim_disk_fail_always(w->s.disk, ops[i], "*.log", SIM_FAULT_IO, 1);
        struct mending m = mending_of(w, lender, w->damage);
        sim_process_call(w->s.process, find_call, &m);
        assert_int_equal(m.result, STATUS_OK);
        sim_process_call(lender->s.process, lend_call, &m);
        sim_process_call(w->s.process, mend_call, &m);
        assert_true(alive(w));
        assert_int_equal(m.result, STATUS_IO);
        assert_non_null(strstr(m.log.err.text, "writing the repaired data failed"));
        buf_unref(m.lent);
        sim_disk_heal(w->s.disk);
        world_free(w);
    }
    world_free(lender);
    world_free(from);
}

TEST(nor_does_one_that_does_not_take_an_index_record)
{
    struct world *from = sealed_world(BASE + 9), *w = copy_of(from);
    sim_disk_flip(w->s.disk, FIRST ".index", 64 + 40 + 5, 1);
    assert_int_equal(world_start(w), STATUS_OK);
    assert_int_equal(read_through(w), STATUS_FAULTY);
    sim_disk_fail_always(w->s.disk, SIM_OP_SYNC, FIRST ".index", SIM_FAULT_IO, 1);
    struct mending m = mending_of(w, NULL, w->damage);
    sim_process_call(w->s.process, find_call, &m);
    assert_true(alive(w));
    assert_int_equal(m.result, STATUS_IO);
    assert_non_null(strstr(m.log.err.text, "writing the repaired data failed"));
    sim_disk_heal(w->s.disk);
    world_free(w);
    world_free(from);
}

/* Where entries are still appended, and what stands there may be cut. */
TEST(the_end_of_a_log_is_mended_while_it_is_closed)
{
    struct world *w = world_new(1);
    w->tail_bytes = 0;
    for (int i = 0; i < 5; i++) append_records(w, 1, 500);
    settle(w);
    run_ms(w, 1500);
    lender = copy_of(w);
    sim_disk_break(w->s.disk, FIRST ".log", 0, 1);
    struct mending m = mending_of(w, lender, (struct rlog_range){ BASE + 1, BASE + 2 });
    m.log.open_end = BASE + 4; /* two of them are not committed */
    assert_int_equal(mend(&m), STATUS_BUSY);
    /* nor could the next entry be written there: so a start asks for help, too */
    assert_int_equal(world_restart(w, SIM_KILL), STATUS_FAULTY);
    m = mending_of(w, lender, w->damage);
    assert_int_equal(mend(&m), STATUS_NOT_FOUND);
    assert_int_equal(m.log.entries_n, 5);
    assert_int_equal(world_reopen(w), STATUS_OK);
    assert_int_equal(read_through(w), STATUS_OK);
    world_free(w);
    world_free(lender);
}

TEST(an_index_that_cannot_be_read_is_filled_from_the_data)
{
    struct world *from = world_new(1);
    for (int i = 0; i < 250; i++) append_records(from, 1, 5);
    settle(from);
    assert_true(world_promise(from));
    world_stop(from);
    for (size_t at = 0; at < 3 * BLOCK; at += BLOCK) {
        struct world *w = copy_of(from);
        sim_disk_break(w->s.disk, FIRST ".index", at, 1);
        assert_int_equal(world_start(w), STATUS_OK);
        assert_int_equal(read_through(w), STATUS_OK);
        assert_int_equal(world_restart(w, SIM_POWER_LOSS), STATUS_OK);
        assert_int_equal(read_through(w), STATUS_OK);
        assert_true(same_file(w, from, FIRST ".index"));
        world_free(w);
    }
    world_free(from);
}

/* It is closed for just that, and after a kill its close writes the index once more. */
TEST(closing_a_log_whose_index_cannot_be_read_ends_no_process)
{
    for (size_t at = 0; at < 3 * BLOCK; at += BLOCK) {
        struct world *w = world_new(1);
        for (int i = 0; i < 250; i++) append_records(w, 1, 5);
        settle(w);
        run_ms(w, 12000);
        assert_int_equal(world_restart(w, SIM_KILL), STATUS_OK);
        sim_disk_break(w->s.disk, FIRST ".index", at, 1);
        assert_true(world_close(w));
        assert_int_equal(open_and_read(w), STATUS_OK);
        world_free(w);
    }
}

TEST(a_tail_that_cannot_be_read_is_no_torn_one)
{
    struct world *w = world_new(1);
    for (int i = 0; i < 5; i++) append_records(w, 1, 2000);
    settle(w); /* durable, not sealed */
    sim_process_crash(w->s.process, SIM_KILL);
    sim_disk_break(w->s.disk, FIRST ".log", 5000, 1);
    w->s.env = sim_process_restart(w->s.process);
    assert_int_equal(world_start(w), STATUS_FAULTY);
    assert_non_null(strstr(w->why, "cannot be read"));
    world_free(w);
}
