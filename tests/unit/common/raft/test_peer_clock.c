#include "common/raft/peer_clock.h"
#include "tests/lib/c/test.h"

enum { RIGHT = 1000000, BEHIND = 5, AHEAD = 9000000 };

static void expect(struct agreed_time time, int64_t earliest_ms, int64_t latest_ms)
{
    assert_true(time.is_known);
    assert_int_equal(time.earliest_ms, earliest_ms);
    assert_int_equal(time.latest_ms, latest_ms);
}

TEST(a_wrong_minority_has_no_effect)
{
    expect(agreed_time_of((int64_t[]){ AHEAD, RIGHT, RIGHT }, 3, 2), RIGHT, RIGHT);
    expect(agreed_time_of((int64_t[]){ RIGHT, BEHIND, RIGHT }, 3, 2), RIGHT, RIGHT);
    expect(agreed_time_of((int64_t[]){ AHEAD, AHEAD, RIGHT, RIGHT, RIGHT }, 5, 3), RIGHT, RIGHT);
}

TEST(a_bare_majority_that_disagrees_gives_the_whole_range)
{
    expect(agreed_time_of((int64_t[]){ AHEAD, RIGHT }, 2, 2), RIGHT, AHEAD);
    expect(agreed_time_of((int64_t[]){ RIGHT, BEHIND }, 2, 2), BEHIND, RIGHT);
}

TEST(a_delayed_reading_does_not_lower_the_latest_time)
{
    expect(agreed_time_of((int64_t[]){ BEHIND, RIGHT - 3000, RIGHT }, 3, 2), RIGHT - 3000, RIGHT);
}
