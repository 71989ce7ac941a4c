/* The leader's window under random operations, compared with a search of all its rows. */
#include "broker/share/share_window.h"
#include "common/base/rng.h"
#include "tests/lib/c/test.h"

/* Every fifth record has no key. */
static uint64_t key_of(int64_t offset)
{
    return (uint64_t)(offset * 7 % 5);
}

static bool has_unfinished_predecessor(const struct share_window *w, size_t at)
{
    for (size_t i = 0; i < at && key_of(w->records[at].offset) != SHARE_NO_KEY; i++) {
        if (w->records[i].phase != SHARE_FINISHED &&
            key_of(w->records[i].offset) == key_of(w->records[at].offset))
            return true;
    }
    return false;
}

static struct share_record *search_first_ready(struct share_window *w)
{
    for (size_t i = 0; i < w->n; i++)
        if (w->records[i].phase == SHARE_AVAILABLE && !has_unfinished_predecessor(w, i))
            return &w->records[i];
    return NULL;
}

static void advance_one(struct share_window *w, struct rng *dice)
{
    struct share_record *r = &w->records[rng_below(dice, w->n)];
    if (r->phase == SHARE_WRITING)
        share_window_move(w, r, rng_below(dice, 4) == 0 ? SHARE_AVAILABLE : SHARE_FINISHED);
    else if (r->phase != SHARE_FINISHED)
        share_window_move(w, r, SHARE_WRITING);
    share_window_tidy(w);
}

TEST(first_ready_record_is_the_lowest_without_an_unfinished_predecessor)
{
    struct rng dice = { 1 };
    size_t total = 0;
    struct share_window w = { .total_unfinished = &total };
    for (int round = 0; round < 20000; round++) {
        uint64_t choice = rng_below(&dice, 100);
        if (choice < 15 || w.n == 0)
            share_window_append(&w, w.end_offset + (int64_t)rng_below(&dice, 2));
        else if (choice < 17)
            share_window_forget_keys(&w);
        else
            advance_one(&w, &dice);
        for (struct share_record *r; (r = share_window_from(&w, w.keyed_offset)) != NULL;)
            share_window_link_key(&w, r, key_of(r->offset));
        assert_ptr_equal(share_window_first_ready(&w), search_first_ready(&w));
        assert_int_equal(total, share_window_unfinished(&w));
        assert_true(w.n <= 2 * total);
    }
    share_window_close(&w);
}
