/* The newest entries in memory, and the budget that many logs share. */
#include <stdlib.h>

#include "common/base/rng.h"
#include "common/storage/rlog.h"
#include "common/storage/tail.h"
#include "tests/lib/c/test.h"

/* Entry `index` has the two offsets from 10 * index on, and a piece of `bytes` (0: none). */
static void push(struct tail *t, uint64_t index, size_t bytes)
{
    struct entry e = { .index = index, .offset = 10 * index, .count = 2 };
    if (bytes > 0) {
        e.piece.buf = buf_new(NULL, bytes);
        e.piece.slice = buf_slice(e.piece.buf);
    }
    tail_push(t, &e, (uint32_t)(100 * index));
    buf_unref(e.piece.buf);
}

TEST(what_is_pushed_is_found_by_index_and_by_offset)
{
    struct tail t;
    struct tail_budget budget = { 0 };
    tail_init(&t, 5, &budget);
    assert_null(tail_at(&t, 5));
    assert_null(tail_find_offset(&t, 0));
    for (uint64_t i = 5; i < 100; i++) push(&t, i, 3);
    assert_null(tail_at(&t, 4));
    assert_null(tail_at(&t, 100));
    assert_int_equal(tail_at(&t, 77)->position, 7700);
    assert_int_equal(tail_find_offset(&t, 0)->entry.index, 5);
    assert_int_equal(tail_find_offset(&t, 770)->entry.index, 77);
    assert_int_equal(tail_find_offset(&t, 771)->entry.index, 77);
    assert_int_equal(tail_find_offset(&t, 772)->entry.index, 78); /* a gap belongs to the next */
    assert_null(tail_find_offset(&t, 992));
    assert_int_equal(budget.used_bytes, 95 * 3);
    tail_close(&t);
}

TEST(a_cut_and_a_drop_shorten_it_at_its_ends)
{
    struct tail t;
    struct tail_budget budget = { 0 };
    tail_init(&t, 1, &budget);
    for (uint64_t i = 1; i <= 10; i++) push(&t, i, 3);
    tail_drop_first(&t);
    tail_drop_first(&t);
    tail_cut(&t, 8);
    assert_int_equal(t.first_index, 3);
    assert_int_equal(tail_end(&t), 8);
    assert_int_equal(budget.used_bytes, 5 * 3);
    push(&t, 8, 9);
    assert_int_equal(tail_at(&t, 8)->entry.piece.slice.n, 9);
    tail_cut(&t, 2); /* below what is held */
    assert_int_equal(t.n, 0);
    assert_int_equal(tail_end(&t), 2);
    assert_int_equal(t.piece_first, 2);
    assert_int_equal(budget.used_bytes, 0);
    tail_close(&t);
}

TEST(a_log_that_was_busy_once_keeps_no_large_ring)
{
    struct tail t;
    tail_init(&t, 1, NULL);
    for (uint64_t i = 1; i <= 10000; i++) push(&t, i, 0);
    while (t.n > 3) tail_drop_first(&t);
    assert_in_range(t.capacity, 3, 64);
    assert_int_equal(tail_at(&t, 9999)->position, 999900);
    tail_close(&t);
}

TEST(pieces_are_known_from_some_index_on)
{
    struct tail t;
    tail_init(&t, 1, NULL);
    assert_int_equal(t.piece_first, 1);
    push(&t, 1, 0);
    push(&t, 2, 0);
    assert_int_equal(t.piece_first, 3);
    push(&t, 3, 5);
    assert_int_equal(t.piece_first, 3);
    tail_cut(&t, 2);
    assert_int_equal(t.piece_first, 2);
    tail_close(&t);
}

/* Against an array, for a while. */
TEST(it_behaves_like_an_array)
{
    struct rng dice = { 1 };
    struct tail t;
    uint64_t first = 1, end = 1;
    tail_init(&t, 1, NULL);
    for (int step = 0; step < 20000; step++) {
        uint64_t throw = rng_below(&dice, 100);
        if (throw < 60) {
            push(&t, end++, 1);
        } else if (throw < 95 && first < end) {
            tail_drop_first(&t);
            first++;
        } else if (throw >= 95) {
            end = first + rng_below(&dice, end - first + 1);
            tail_cut(&t, end);
        }
        assert_int_equal(t.first_index, first);
        assert_int_equal(tail_end(&t), end);
        if (first < end) {
            uint64_t some = first + rng_below(&dice, end - first);
            assert_int_equal(tail_at(&t, some)->entry.index, some);
        }
    }
    tail_close(&t);
}

/* ---- the budget ---- */

struct member {
    struct tail_member m; /* first */
    struct tail_budget *b;
    size_t bytes, dropped;
};

static bool drop(struct tail_member *m)
{
    struct member *x = (struct member *)m;
    if (x->bytes == 0) return false;
    x->bytes -= 10;
    x->dropped += 10;
    x->b->used_bytes -= 10;
    return true;
}

TEST(over_its_budget_the_logs_drop_in_turn)
{
    struct tail_budget *b = tail_budget_new(100);
    struct member members[3];
    for (size_t i = 0; i < 3; i++) {
        members[i] = (struct member){ .b = b, .bytes = 20 + 100 * i };
        tail_member_init(&members[i].m, drop);
        b->used_bytes += members[i].bytes;
        tail_budget_offer(b, &members[i].m);
        tail_budget_offer(b, &members[i].m);
    }
    tail_budget_enforce(b);
    assert_true(b->used_bytes <= 100);
    assert_int_equal(members[0].dropped, 20); /* it has nothing more */
    assert_int_equal(members[1].dropped, 120);
    assert_true(members[2].dropped >= 120);
    /* nobody has anything to drop: nothing happens */
    b->used_bytes = 500;
    members[2].bytes = 0;
    tail_budget_enforce(b);
    assert_int_equal(b->used_bytes, 500);
    for (size_t i = 0; i < 3; i++) tail_member_close(&members[i].m);
    tail_budget_free(b);
}

TEST(a_shared_buf_counts_once_and_until_its_last_piece_is_dropped)
{
    struct tail_budget budget = { .limit_bytes = 499 };
    struct buf *shared = buf_new(NULL, 1000);
    struct tail tails[2];
    for (size_t i = 0; i < 2; i++) {
        struct entry e = { .index = 1, .piece = { shared, slice_of(shared->bytes + i, 1) } };
        tail_init(&tails[i], 1, &budget);
        tail_push(&tails[i], &e, 0);
    }
    buf_unref(shared);
    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(budget.pinned_bytes, 1000);
        assert_true(tail_budget_is_exceeded(&budget));
        tail_close(&tails[i]);
    }
    assert_int_equal(budget.pinned_bytes, 0);
}
