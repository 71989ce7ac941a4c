#include "tests/lib/c/test.h"

#include "broker/partition/partition_gap.h"

enum { MINUTE_MS = 60000, BEGIN_MS = 1000000 };

/* The offsets beyond the room for a burst, if one record arrived each millisecond for an hour. */
static int64_t skipped(struct lost_tail tail, int64_t minutes_later)
{
    struct arrival_series arrivals = { 0 };
    for (int64_t ms = MINUTE_MS; ms <= INT64_C(60) * MINUTE_MS; ms += MINUTE_MS)
        (void)arrival_series_add(&arrivals,
                                 (struct arrival_sample){ ms, .wall_ms = BEGIN_MS + ms });
    tail.arrivals = &arrivals;
    int64_t offsets = lost_tail_offsets(&tail, BEGIN_MS + ((60 + minutes_later) * MINUTE_MS));
    arrival_series_close(&arrivals);
    return offsets - GAP_BURST_OFFSETS;
}

TEST(gap_covers_the_missed_time_at_the_last_rate_with_a_margin)
{
    assert_in_range(skipped((struct lost_tail){ 0 }, 10), 40 * MINUTE_MS, 44 * MINUTE_MS);
    assert_in_range(skipped((struct lost_tail){ 0 }, 600), 2400 * MINUTE_MS, 2404 * MINUTE_MS);
    assert_int_equal(skipped((struct lost_tail){ 0 }, 1000000), GAP_ESTIMATE_OFFSETS_MAX);
}

TEST(partition_that_was_seen_idle_gets_only_its_lag_and_the_room_for_a_burst)
{
    int64_t seen_ms = BEGIN_MS + (INT64_C(599) * MINUTE_MS);
    assert_int_equal(skipped((struct lost_tail){ -5, .complete_ms = seen_ms }, 540), 0);
    assert_int_equal(skipped((struct lost_tail){ 77, .complete_ms = seen_ms }, 540), 77);
}
