#include "common/base/buf.h"
#include "tests/lib/c/test.h"

struct reader {
    struct account_waiter waiter;
    struct account *account;
    int woken;
    int waits_again;
};

static void on_room(struct account_waiter *w)
{
    struct reader *r = LIST_ENTRY(w, struct reader, waiter);
    r->woken++;
    if (r->waits_again-- > 0) account_wait(r->account, &r->waiter);
}

TEST(the_last_reference_gives_the_bytes_back_to_the_account)
{
    struct account a;
    account_init(&a, 100);
    struct buf *b = buf_new(&a, 60);
    buf_ref(b);
    buf_unref(b);
    assert_int_equal(a.used_bytes, 60);
    buf_unref(b);
    assert_int_equal(a.used_bytes, 0);
}

TEST(what_is_kept_takes_at_most_twice_its_bytes)
{
    struct account a;
    account_init(&a, 1000);
    for (size_t n = 0; n <= 100; n += 10) {
        struct buf *b = buf_new(&a, 100);
        struct piece kept = piece_keep(&a, (struct piece){ b, slice_of(b->bytes, n) });
        buf_unref(b);
        assert_int_equal(kept.slice.n, n);
        assert_int_equal(a.used_bytes, n < 50 ? n : 100);
        buf_unref(kept.buf);
        assert_int_equal(a.used_bytes, 0);
    }
}

static bool is_shared(struct account *a, size_t piece_bytes, size_t all_bytes)
{
    struct buf *b = buf_new(a, 64000);
    struct piece kept =
        piece_keep_among(a, (struct piece){ b, slice_of(b->bytes, piece_bytes) }, all_bytes);
    bool is_same = kept.buf == b;
    buf_unref(kept.buf);
    buf_unref(b);
    return is_same;
}

TEST(pieces_share_a_buf_only_if_they_nearly_fill_it_and_are_not_tiny)
{
    struct account a;
    account_init(&a, 1000000);
    assert_true(is_shared(&a, 16000, 60000));
    assert_false(is_shared(&a, 16000, 32000));
    assert_false(is_shared(&a, 100, 60000));
}

TEST(pieces_that_outlive_their_neighbours_pin_at_most_three_eighths_of_the_budget)
{
    enum { PIECES = 100, PIECE_BYTES = 4000, BUF_BYTES = 100000 };
    for (int of_buf = 0; of_buf < 2; of_buf++) {
        struct account accounts[2];
        struct piece kept[PIECES];
        for (int i = 0; i < 2; i++) account_init(&accounts[i], 8000000);
        for (int i = 0; i < PIECES; i++) {
            struct buf *b = buf_new(&accounts[of_buf], BUF_BYTES);
            kept[i] =
                piece_keep_among(accounts, (struct piece){ b, slice_of(b->bytes, PIECE_BYTES) },
                                 BUF_BYTES);
            buf_unref(b);
        }
        assert_in_range(accounts[0].used_bytes + accounts[1].used_bytes, 3000000,
                        3000000 + PIECES * PIECE_BYTES);
        for (int i = 0; i < PIECES; i++) buf_unref(kept[i].buf);
    }
}

TEST(who_waits_for_room_is_called_once_below_three_quarters)
{
    struct account a;
    struct reader r = { .waiter.on_room = on_room, .account = &a };
    account_init(&a, 100);
    struct buf *big = buf_new(&a, 70);
    struct buf *small = buf_new(&a, 40);
    assert_true(account_is_full(&a));
    account_wait(&a, &r.waiter);
    account_wait(&a, &r.waiter);
    struct buf *third = buf_new(&a, 10);
    buf_unref(small); /* 80 of 100 are used: not yet */
    assert_int_equal(r.woken, 0);
    buf_unref(third);
    assert_int_equal(r.woken, 1);
    buf_unref(big);
    assert_int_equal(r.woken, 1);
}

TEST(one_who_waits_again_inside_its_call_is_not_called_for_ever)
{
    struct account a;
    struct reader r = { .waiter.on_room = on_room, .account = &a, .waits_again = 1 };
    account_init(&a, 100);
    struct buf *b = buf_new(&a, 100);
    account_wait(&a, &r.waiter);
    buf_unref(b);
    assert_int_equal(r.woken, 1);
    account_forget(&r.waiter);
}
