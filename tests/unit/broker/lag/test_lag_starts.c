/* A member joined a minute ago, and waits at the end of a partition that has older records. */
#include "broker/lag/lag_starts.h"
#include "tests/lib/c/test.h"

enum { NOW_MS = 3600000, MEMBER_MS = 60000, END = 50 };

static const struct lag_group group = { .now_ms = NOW_MS, .wall_ms = NOW_MS };
static const struct lag_log partition_log = { .start_offset = 10, .end_offset = END };
static struct lag_member member;

static struct lag_partition waiting(void)
{
    member = (struct lag_member){ .joined_ms = NOW_MS - MEMBER_MS };
    return (struct lag_partition){
        .committed_offset = -1,
        .owner = &member,
        .log = &partition_log,
        .reading = { .fetches = 9, .fetch_offset = END, .lowest_offset = END, .noted_ms = NOW_MS },
        .history.owned_wall_ms = NOW_MS - MEMBER_MS,
    };
}

TEST(a_member_whose_every_fetch_was_at_one_offset_has_begun_there)
{
    struct lag_partition p = waiting();
    assert_int_equal(lag_starts_waiting_offset(&group, &p), END);
}

TEST(a_member_that_may_have_prefetched_the_older_records_gets_no_start)
{
    struct lag_partition p = waiting();
    p.reading.lowest_offset = partition_log.start_offset;
    assert_int_equal(lag_starts_waiting_offset(&group, &p), -1);

    p = waiting(); /* from an earlier leader */
    p.reading.noted_ms = MEMBER_MS - 1;
    assert_int_equal(lag_starts_waiting_offset(&group, &p), -1);

    p = waiting(); /* under an earlier coordinator */
    member.joined_ms = 0;
    assert_int_equal(lag_starts_waiting_offset(&group, &p), -1);
}

TEST(a_member_that_has_had_no_time_to_fetch_is_not_taken_for_another_client_of_its_name)
{
    struct lag_partition p = waiting();
    p.history.owned_wall_ms = NOW_MS;
    assert_int_equal(lag_starts_waiting_offset(&group, &p), -1);
}

TEST(an_overtaken_group_resumes_at_the_log_start_only_after_its_member_has_skipped_further)
{
    struct lag_partition p = waiting();
    p.committed_offset = 3;
    assert_false(lag_starts_has_skipped_retained(&p));

    /* The member has got the error, and has stopped. */
    p.reading = (struct lag_reading){ .skipped_from = 3, .skipped_to = 10, .first_offset = -1 };
    assert_false(lag_starts_has_skipped_retained(&p));

    p.reading.first_offset = p.reading.skipped_to = END;
    assert_true(lag_starts_has_skipped_retained(&p));

    p.committed_offset = 5; /* That fetch was for an earlier commit. */
    assert_false(lag_starts_has_skipped_retained(&p));
}
