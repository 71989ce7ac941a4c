/* The replicated state of a mirrored partition, and a leader's view of its lag. */
#include "broker/mirror/mirror_lag.h"
#include "broker/mirror/mirror_state.h"
#include "tests/lib/c/test.h"

#define APPLY(s, offset, name, ...)                                                                \
    mirror_state_apply(s, &(struct mirror_entry){ .kind = MIRROR_ENTRY_##name, __VA_ARGS__ },      \
                       offset)

static struct mirror_state begun(void)
{
    struct mirror_state s;
    mirror_state_init(&s);
    assert_false(mirror_state_is_mirroring(&s));
    APPLY(&s, 0, BEGIN, .begin = { 40 });
    assert_true(mirror_state_is_mirroring(&s));
    return s;
}

TEST(an_epoch_counts_only_once_the_log_has_an_offset_of_it)
{
    struct mirror_state s = begun();
    APPLY(&s, 0, EPOCH, .epoch = { 3 });
    assert_int_equal(mirror_state_last_epoch(&s, 0), -1);
    APPLY(&s, 10, EPOCH, .epoch = { 5 });
    APPLY(&s, 10, EPOCH, .epoch = { 6 });
    assert_int_equal(mirror_state_last_epoch(&s, 10), 3);
    assert_int_equal(mirror_state_last_epoch(&s, 11), 6);
}

TEST(a_lost_range_that_two_leaders_find_counts_once)
{
    struct mirror_state s = begun();
    APPLY(&s, 10, LOST, .lost = { 50 });
    APPLY(&s, 20, LOST, .lost = { 60 });
    assert_int_equal(s.lost_offsets, 50);
    assert_int_equal(s.lost_from_offset, 10);
    APPLY(&s, 100, LOST, .lost = { 101 });
    assert_int_equal(s.lost_offsets, 51);
    assert_int_equal(s.lost_from_offset, 100);
    assert_int_equal(s.lost_to_offset, 101);
}

TEST(keeping_a_divergence_forgets_the_epoch_but_keeping_missed_tombstones_does_not)
{
    struct mirror_state s = begun();
    APPLY(&s, 0, EPOCH, .epoch = { 3 });
    APPLY(&s, 10, BLOCK, .block = { MIRROR_REASON_TOMBSTONES_MISSED, 10 });
    APPLY(&s, 10, RESUME, .resume = { 41, 5000 });
    assert_int_equal(mirror_state_last_epoch(&s, 10), 3);
    assert_false(s.may_be_ahead);
    APPLY(&s, 10, BLOCK, .block = { MIRROR_REASON_DIVERGED, 7 });
    APPLY(&s, 10, RESUME, .resume = { 42, 6000 });
    assert_int_equal(s.block_reason, MIRROR_REASON_NONE);
    assert_int_equal(mirror_state_last_epoch(&s, 10), -1);
    assert_true(s.may_be_ahead);
}

TEST(a_second_begin_entry_starts_afresh)
{
    struct mirror_state s = begun();
    APPLY(&s, 0, LOST, .lost = { 5 });
    APPLY(&s, 5, END, .end = { 40 });
    assert_false(mirror_state_is_mirroring(&s));
    assert_int_equal(s.end_offset, 5);
    APPLY(&s, 9, BEGIN, .begin = { 70 });
    assert_true(mirror_state_is_mirroring(&s));
    assert_int_equal(s.begin_offset, 9);
    assert_int_equal(s.lost_offsets, 0);
}

static void see_end(struct mirror_lag *lag, int64_t end, int64_t now_ms, int64_t committed)
{
    mirror_lag_observe(lag, (struct source_ends){ 0, end, end }, now_ms);
    mirror_lag_advance(lag, committed);
}

TEST(lag_is_unknown_until_an_end_is_reached_and_then_follows_earlier_ends)
{
    struct mirror_lag lag;
    mirror_lag_init(&lag);
    mirror_lag_confirm(&lag, 500);
    mirror_lag_advance(&lag, 0);
    see_end(&lag, 100, 1000, 0);
    see_end(&lag, 200, 2000, 99);
    assert_int_equal(lag.caught_up_ms, -1);
    see_end(&lag, 300, 3000, 150);
    assert_int_equal(lag.caught_up_ms, 1000);
    see_end(&lag, 400, 4000, 350);
    assert_int_equal(lag.caught_up_ms, 3000);
    mirror_lag_confirm(&lag, 9000);
    mirror_lag_advance(&lag, 400);
    assert_int_equal(lag.caught_up_ms, 9000);
}

TEST(a_stable_offset_stands_still_only_while_it_is_below_the_end)
{
    struct mirror_lag lag;
    mirror_lag_init(&lag);
    mirror_lag_observe(&lag, (struct source_ends){ 0, 10, 10 }, 1000);
    assert_int_equal(lag.stable_since_ms, -1);
    mirror_lag_observe(&lag, (struct source_ends){ 0, 10, 11 }, 2000);
    mirror_lag_observe(&lag, (struct source_ends){ 0, 10, 50 }, 3000);
    assert_int_equal(lag.stable_since_ms, 2000);
    mirror_lag_observe(&lag, (struct source_ends){ 0, 40, 50 }, 4000);
    assert_int_equal(lag.stable_since_ms, 4000);
}
