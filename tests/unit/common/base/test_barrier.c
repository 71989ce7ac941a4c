#include "common/base/barrier.h"
#include "tests/lib/c/test.h"

static void see(struct barrier *b, int64_t offset, int64_t at_ms)
{
    barrier_observe(b, (struct barrier_observation){ offset, SLICE_NULL, at_ms - 1, at_ms });
}

TEST(advance_waits_for_the_records_of_its_first_observation)
{
    struct barrier b = { 0 };
    see(&b, 5, 100);
    see(&b, 5, 200);
    assert_false(barrier_open(&b, 100));
    assert_true(barrier_open(&b, 101));
    assert_int_equal(b.safe.offset, 5);
    assert_int_equal(b.safe.confirmed_ms, 199);
}

TEST(copy_that_is_always_behind_advances_and_never_overtakes)
{
    enum { LAG_MS = 10 };
    struct barrier b = { 0 };
    for (int64_t now_ms = 1; now_ms < 200; now_ms++) {
        see(&b, now_ms, now_ms);
        barrier_open(&b, now_ms - LAG_MS);
        if (now_ms > 3 * LAG_MS)
            assert_in_range(now_ms - b.safe.offset, LAG_MS + 1, 2 * LAG_MS + 1);
    }
}

TEST(rewind_is_safe_at_once_and_discards_what_was_awaited)
{
    struct barrier b = { 0 };
    barrier_reset(&b, (struct barrier_observation){ .offset = 5 });
    see(&b, 9, 100);
    see(&b, 2, 200);
    see(&b, 9, 300);
    assert_false(barrier_open(&b, 300));
    assert_int_equal(b.safe.offset, 2);
}

TEST(deletion_waits_and_a_new_commit_replaces_it_with_its_metadata)
{
    struct barrier b = { 0 };
    barrier_reset(&b, (struct barrier_observation){ 5, .metadata = slice_of_text("old") });
    see(&b, BARRIER_DELETED, 100);
    barrier_observe(&b, (struct barrier_observation){ 7, slice_of_text("new"), 200, 200 });
    assert_false(barrier_open(&b, 150));
    assert_true(slice_equal_text(barrier_metadata(&b.safe), "old"));
    assert_true(barrier_open(&b, 250));
    assert_true(slice_equal_text(barrier_metadata(&b.safe), "new"));
    barrier_close(&b);
}
