#include "broker/partition/producers.h"
#include "tests/lib/c/test.h"

enum { DAY_MS = 86400000 };

struct fixture {
    struct producers *p;
    uint64_t index, offset;
};

static int setup(void **state)
{
    static struct fixture f;
    f = (struct fixture){ .p = producers_new(DAY_MS), .index = 10, .offset = 100 };
    *state = &f;
    return 0;
}

static int teardown(void **state)
{
    producers_free(((struct fixture *)*state)->p);
    return 0;
}

static struct producer_batch batch(int64_t id, int16_t epoch, int32_t sequence, uint32_t count)
{
    return (struct producer_batch){ .producer_id = id,
                                    .epoch = epoch,
                                    .sequence_first = sequence,
                                    .count = count,
                                    .timestamp_max_ms = 1000 };
}

static enum producers_verdict check(struct fixture *f, struct producer_batch b, uint64_t *offset)
{
    uint64_t index = 0;
    *offset = UINT64_MAX;
    return producers_check(f->p, &b, offset, &index);
}

static struct producer_batch place(struct fixture *f, struct producer_batch b)
{
    b.index = f->index++;
    b.offset = f->offset;
    f->offset += b.count;
    return b;
}

static void commit(struct fixture *f, struct producer_batch b)
{
    b = place(f, b);
    producers_commit(f->p, &b);
}

TEST(an_unknown_producer_may_start_at_any_sequence)
{
    uint64_t offset;
    assert_int_equal(check(*state, batch(1, 0, 77, 3), &offset), PRODUCERS_MIDDLE);
}

TEST(an_exact_repeat_gets_the_offset_of_the_original)
{
    struct fixture *f = *state;
    uint64_t offset;
    commit(f, batch(1, 0, 0, 3));
    commit(f, batch(1, 0, 3, 2));
    assert_int_equal(check(f, batch(1, 0, 0, 3), &offset), PRODUCERS_REPEAT);
    assert_int_equal(offset, 100);
    assert_int_equal(check(f, batch(1, 0, 3, 2), &offset), PRODUCERS_REPEAT);
    assert_int_equal(offset, 103);
    assert_int_equal(check(f, batch(1, 0, 5, 1), &offset), PRODUCERS_APPEND);
}

TEST(a_gap_a_partial_overlap_and_what_is_too_old_are_out_of_order)
{
    struct fixture *f = *state;
    uint64_t offset;
    for (int32_t i = 0; i < 7; i++) commit(f, batch(1, 0, i, 1));
    assert_int_equal(check(f, batch(1, 0, 8, 1), &offset), PRODUCERS_OUT_OF_ORDER);
    assert_int_equal(check(f, batch(1, 0, 6, 2), &offset), PRODUCERS_OUT_OF_ORDER);
    assert_int_equal(check(f, batch(1, 0, 1, 1), &offset), PRODUCERS_OUT_OF_ORDER);
    assert_int_equal(check(f, batch(1, 0, 2, 1), &offset), PRODUCERS_REPEAT);
}

TEST(a_repeat_of_what_is_in_flight_joins_it_until_leadership_ends)
{
    struct fixture *f = *state;
    uint64_t offset, index = 0;
    struct producer_batch first = place(f, batch(1, 0, 0, 3));
    producers_pend(f->p, &first);
    assert_int_equal(producers_check(f->p, &first, &offset, &index), PRODUCERS_IN_FLIGHT);
    assert_int_equal(offset, 100);
    assert_int_equal(index, 10);
    assert_int_equal(check(f, batch(1, 0, 3, 1), &offset), PRODUCERS_APPEND);
    producers_drop_pending(f->p);
    assert_int_equal(producers_count(f->p), 0);
    assert_int_equal(check(f, batch(1, 0, 0, 3), &offset), PRODUCERS_APPEND);
}

TEST(dropping_what_is_pending_keeps_what_is_committed)
{
    struct fixture *f = *state;
    uint64_t offset;
    commit(f, batch(1, 0, 0, 1));
    struct producer_batch next = place(f, batch(1, 0, 1, 1));
    producers_pend(f->p, &next);
    assert_int_equal(check(f, batch(1, 0, 2, 1), &offset), PRODUCERS_APPEND);
    producers_drop_pending(f->p);
    assert_int_equal(check(f, batch(1, 0, 2, 1), &offset), PRODUCERS_OUT_OF_ORDER);
    assert_int_equal(check(f, batch(1, 0, 1, 1), &offset), PRODUCERS_APPEND);
}

TEST(a_pending_batch_that_commits_is_a_repeat_from_then_on)
{
    struct fixture *f = *state;
    uint64_t offset;
    struct producer_batch first = place(f, batch(1, 0, 0, 3));
    producers_pend(f->p, &first);
    producers_commit(f->p, &first);
    assert_int_equal(check(f, batch(1, 0, 0, 3), &offset), PRODUCERS_REPEAT);
}

TEST(an_older_epoch_is_fenced_and_a_newer_one_starts_at_zero)
{
    struct fixture *f = *state;
    uint64_t offset;
    commit(f, batch(1, 4, 0, 1));
    assert_int_equal(check(f, batch(1, 3, 1, 1), &offset), PRODUCERS_FENCED);
    assert_int_equal(check(f, batch(1, 5, 1, 1), &offset), PRODUCERS_OUT_OF_ORDER);
    assert_int_equal(check(f, batch(1, 5, 0, 1), &offset), PRODUCERS_APPEND);
    commit(f, batch(1, 5, 0, 1));
    assert_int_equal(check(f, batch(1, 5, 0, 1), &offset), PRODUCERS_REPEAT);
    assert_int_equal(offset, 101);
    assert_int_equal(check(f, batch(1, 4, 0, 1), &offset), PRODUCERS_FENCED);
}

TEST(sequences_wrap_to_zero_after_the_largest)
{
    struct fixture *f = *state;
    uint64_t offset;
    commit(f, batch(1, 0, INT32_MAX - 1, 2));
    assert_int_equal(check(f, batch(1, 0, 0, 5), &offset), PRODUCERS_APPEND);
    commit(f, batch(2, 0, INT32_MAX, 3)); /* wraps inside */
    assert_int_equal(check(f, batch(2, 0, 2, 1), &offset), PRODUCERS_APPEND);
    assert_int_equal(check(f, batch(2, 0, INT32_MAX, 3), &offset), PRODUCERS_REPEAT);
}

static struct producer_batch batch_at(int64_t id, int32_t sequence, int64_t time_ms)
{
    struct producer_batch b = batch(id, 0, sequence, 1);
    b.timestamp_max_ms = time_ms;
    return b;
}

TEST(a_producer_is_forgotten_by_the_logs_time_alone)
{
    struct fixture *f = *state;
    uint64_t offset;
    for (int64_t id = 1; id <= PRODUCERS_KEPT + 1; id++) commit(f, batch_at(id, 0, 1000));
    commit(f, batch_at(2, 1, 1000 + DAY_MS));
    assert_int_equal(producers_count(f->p), PRODUCERS_KEPT + 1);
    commit(f, batch_at(2, 2, 1001 + DAY_MS));
    assert_int_equal(producers_count(f->p), PRODUCERS_KEPT);
    assert_int_equal(check(f, batch(1, 0, 9, 1), &offset), PRODUCERS_MIDDLE);
    assert_int_equal(check(f, batch(3, 0, 0, 1), &offset), PRODUCERS_REPEAT);
}

TEST(a_backfill_whose_timestamps_leap_expires_no_producer_that_wrote_recently)
{
    struct fixture *f = *state;
    producers_keep_from(f->p, f->offset + 1); /* only the first producer has written long ago */
    for (int64_t id = 1; id <= PRODUCERS_KEPT + 5; id++) commit(f, batch_at(id, 0, 1000));
    commit(f, batch_at(3, 1, 1001 + DAY_MS));
    assert_int_equal(producers_count(f->p), PRODUCERS_KEPT + 4);
}

/* P4. Old records are copied into a log that others write to now. */
TEST(who_writes_old_records_is_remembered_like_the_others)
{
    struct fixture *f = *state;
    uint64_t offset;
    const int64_t now_ms = INT64_C(1600000000000);
    commit(f, batch_at(1, 0, 5)); /* before anything told the log the time */
    for (int64_t id = 2; id <= 3 * PRODUCERS_KEPT; id++) commit(f, batch_at(id, 0, now_ms));
    commit(f, batch_at(1, 7, 5));
    commit(f, batch_at(2, 1, -1)); /* and one without any time */
    for (int64_t id = 3; id <= 3 * PRODUCERS_KEPT; id++) commit(f, batch_at(id, 1, now_ms));
    assert_int_equal(check(f, batch(1, 0, 7, 1), &offset), PRODUCERS_REPEAT);
    assert_int_equal(check(f, batch(2, 0, 1, 1), &offset), PRODUCERS_REPEAT);
}

TEST(the_first_batch_of_today_does_not_end_who_wrote_before_it)
{
    struct fixture *f = *state;
    uint64_t offset;
    commit(f, batch_at(1, 0, 5));
    commit(f, batch_at(2, 0, INT64_MAX));
    assert_int_equal(check(f, batch(1, 0, 0, 1), &offset), PRODUCERS_REPEAT);
}

TEST(the_number_of_producers_is_bounded)
{
    struct fixture *f = *state;
    for (int64_t id = 0; id < PRODUCERS_MAX + 10; id++) commit(f, batch(id, 0, 0, 1));
    assert_int_equal(producers_count(f->p), PRODUCERS_MAX);
    uint64_t offset;
    assert_int_equal(check(f, batch(9, 0, 0, 1), &offset), PRODUCERS_APPEND); /* forgotten */
    assert_int_equal(check(f, batch(10, 0, 0, 1), &offset), PRODUCERS_REPEAT);
}

TEST(a_snapshot_carries_the_committed_part_and_no_other)
{
    struct fixture *f = *state;
    uint64_t offset;
    for (int32_t i = 0; i < 9; i++) commit(f, batch(i % 3, 1, i / 3, 1));
    struct producer_batch pending = place(f, batch(0, 1, 3, 1));
    producers_pend(f->p, &pending);
    struct buf *saved = producers_save(f->p);
    struct producers *other = producers_new(DAY_MS);
    assert_int_equal(producers_load(other, buf_slice(saved)), STATUS_OK);
    assert_int_equal(producers_count(other), 3);
    struct fixture g = { .p = other };
    assert_int_equal(check(&g, batch(2, 1, 1, 1), &offset), PRODUCERS_REPEAT);
    assert_int_equal(offset, 105);
    assert_int_equal(check(&g, batch(0, 1, 3, 1), &offset), PRODUCERS_APPEND);
    struct buf *again = producers_save(other);
    assert_true(slice_equal(buf_slice(saved), buf_slice(again)));
    buf_unref(again);
    for (size_t i = 0; i < saved->size_bytes; i++) { /* any damage is seen */
        saved->bytes[i] ^= 0x10;
        assert_int_not_equal(producers_load(other, buf_slice(saved)), STATUS_OK);
        assert_int_equal(producers_count(other), 0);
        saved->bytes[i] ^= 0x10;
        assert_int_not_equal(producers_load(other, slice_of(saved->bytes, i)), STATUS_OK);
    }
    buf_unref(saved);
    producers_free(other);
}

static void forget_selected(void *owner, uint64_t below_offset)
{
    producers_forget_below(((struct fixture *)owner)->p, below_offset);
}

TEST(a_pool_selects_the_longest_unused_of_all_tables_and_spares_the_newest)
{
    struct producer_pool pool = { 0 };
    struct fixture quiet = { .p = producers_new(DAY_MS) }, busy = { .p = producers_new(DAY_MS) };
    uint64_t offset;
    producers_join(quiet.p, &pool, &quiet);
    producers_join(busy.p, &pool, &busy);
    for (int64_t id = 0; id < 200; id++) commit(&busy, batch(id, 0, 0, 1));
    for (int64_t id = 0; id < 200; id++) commit(&quiet, batch(id, 0, 0, 1));
    for (int64_t id = 0; id < 200; id++) commit(&busy, batch(id, 0, 1, 1));
    producer_pool_select(&pool, 100, forget_selected);
    assert_int_equal(producers_count(quiet.p), 100);
    assert_int_equal(producers_count(busy.p), 200);
    assert_int_equal(check(&quiet, batch(99, 0, 0, 1), &offset), PRODUCERS_APPEND);
    assert_int_equal(check(&quiet, batch(100, 0, 0, 1), &offset), PRODUCERS_REPEAT);
    producer_pool_select(&pool, 1000, forget_selected);
    assert_int_equal(pool.count, 2 * PRODUCERS_NEVER_SELECTED);
    producers_free(quiet.p);
    producers_free(busy.p);
    assert_int_equal(pool.count, 0);
}

TEST_FIXTURE(setup, teardown)
