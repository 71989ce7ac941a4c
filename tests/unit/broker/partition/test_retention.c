#include "broker/partition/retention.h"
#include "tests/lib/c/test.h"

static struct retention_age by_timestamps(int64_t now_ms)
{
    return (struct retention_age){ now_ms, .arrived_offset = UINT64_MAX };
}

enum { N = 4 };

/* Four segments of 100 offsets and 1000 bytes, their newest records at 1000, 2000, 3000, 4000 ms. */
static void segments(struct rlog_segment_facts out[N])
{
    for (uint64_t i = 0; i < N; i++)
        out[i] = (struct rlog_segment_facts){ .offset_base = i * 100,
                                              .offset_end = i * 100 + 100,
                                              .size_bytes = 1000,
                                              .timestamp_max_ms = (int64_t)(i + 1) * 1000 };
}

static uint64_t start(int64_t retention_ms, int64_t retention_bytes, uint64_t log_start,
                      uint64_t high_watermark, int64_t now_ms)
{
    struct rlog_segment_facts s[N];
    struct topic_config c = topic_config_default();
    c.retention_ms = retention_ms;
    c.retention_bytes = retention_bytes;
    segments(s);
    return retention_log_start(s, N, &c, log_start, high_watermark, by_timestamps(now_ms));
}

TEST(nothing_goes_without_limits)
{
    assert_int_equal(start(-1, -1, 0, 400, INT64_MAX / 2), 0);
}

TEST(segments_older_than_the_limit_go_but_never_the_last)
{
    assert_int_equal(start(500, -1, 0, 400, 1500), 0);
    assert_int_equal(start(500, -1, 0, 400, 1501), 100);
    assert_int_equal(start(500, -1, 0, 400, 2600), 200);
    assert_int_equal(start(0, -1, 0, 400, 1000000), 300);
}

TEST(old_timestamps_delete_only_what_has_arrived_long_ago)
{
    struct rlog_segment_facts s[N];
    struct topic_config c = topic_config_default();
    c.retention_ms = 500;
    segments(s);
    assert_int_equal(retention_log_start(s, N, &c, 0, 400, (struct retention_age){ 9000, 0 }), 0);
    assert_int_equal(retention_log_start(s, N, &c, 0, 400, (struct retention_age){ 9000, 150 }),
                     150);
    assert_int_equal(retention_log_start(s, N, &c, 170, 400, (struct retention_age){ 9000, 150 }),
                     170);
    assert_int_equal(retention_log_start(s, N, &c, 0, 400, (struct retention_age){ 1501, 150 }),
                     100);
    c.retention_bytes = 2000;
    assert_int_equal(retention_log_start(s, N, &c, 0, 400, (struct retention_age){ 9000, 0 }), 200);
}

TEST(a_segment_goes_when_the_rest_still_has_the_bytes)
{
    assert_int_equal(start(-1, 3001, 0, 400, 0), 0);
    assert_int_equal(start(-1, 3000, 0, 400, 0), 100);
    assert_int_equal(start(-1, 0, 0, 400, 0), 300);
}

TEST(nothing_above_the_high_watermark_goes)
{
    assert_int_equal(start(0, -1, 0, 150, 1000000), 100);
}

TEST(what_was_deleted_by_hand_counts_as_gone)
{
    assert_int_equal(start(500, -1, 150, 400, 2600), 200);
    assert_int_equal(start(-1, -1, 150, 400, 0), 150);
}

/* Else one file of them would keep for ever all that came after it. */
TEST(records_without_a_time_go_with_those_behind_them)
{
    struct rlog_segment_facts s[N];
    struct topic_config c = topic_config_default();
    segments(s);
    s[0].timestamp_max_ms = s[2].timestamp_max_ms = -1;
    c.retention_ms = 500;
    assert_int_equal(retention_log_start(s, N, &c, 0, 400, by_timestamps(2500)), 0);
    assert_int_equal(retention_log_start(s, N, &c, 0, 400, by_timestamps(2501)), 200);
    assert_int_equal(retention_log_start(s, N, &c, 0, 400, by_timestamps(1000000)), 200);
}

TEST(a_large_segment_is_purged_later_and_not_just_before_it_expires)
{
    struct topic_config c = topic_config_default();
    struct rlog_segment_facts s = { .size_bytes = MIB(16), .timestamp_max_ms = 1000 };
    c.retention_ms = 1000;
    assert_true(retention_purge_is_due(&s, &c, 0, 1999));
    s.size_bytes = MIB(17);
    assert_false(retention_purge_is_due(&s, &c, 4095, 1000));
    assert_true(retention_purge_is_due(&s, &c, 4096, 1900));
    assert_false(retention_purge_is_due(&s, &c, 4096, 1901));
    c.has_queue_retention = true; /* its segments never expire */
    assert_true(retention_purge_is_due(&s, &c, 4096, 1901));
}

TEST(padding_does_not_count_towards_retention_bytes)
{
    struct rlog_segment_facts s[N];
    struct topic_config c = topic_config_default();
    segments(s);
    s[N - 1].barrier_bytes = 1000;
    c.retention_bytes = 2000;
    assert_int_equal(retention_log_start(s, N, &c, 0, 400, by_timestamps(0)), 100);
}
