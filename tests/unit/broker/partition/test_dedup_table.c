#include "broker/partition/dedup_table.h"
#include "broker/partition/retention.h"
#include "common/base/limits.h"
#include "tests/lib/c/test.h"

static struct retention_age by_timestamps(int64_t now_ms)
{
    return (struct retention_age){ now_ms, .arrived_offset = UINT64_MAX };
}

static struct dedup_digest digest(uint64_t id)
{
    struct dedup_digest d = { 0 };
    memcpy(d.bytes, &id, sizeof id);
    return d;
}

static void add(struct dedup_table *t, uint64_t id, uint64_t offset, int64_t append_ms)
{
    assert_true(dedup_table_reserve(t, 1, SIZE_MAX));
    dedup_table_add(t, &(struct dedup_row){ digest(id), .offset = offset, .append_ms = append_ms });
}

static int64_t offset_of(const struct dedup_table *t, uint64_t id, int64_t now_ms)
{
    const struct dedup_row *row = dedup_table_find(t, digest(id), now_ms);
    return row != NULL ? (int64_t)row->offset : -1;
}

TEST(digest_is_the_start_of_the_sha256)
{
    assert_memory_equal(dedup_digest_of(slice_of_text("abc")).bytes,
                        "\xba\x78\x16\xbf\x8f\x01\xcf\xea\x41\x41\x40\xde\x5d\xae\x22\x23", 16);
}

TEST(row_counts_within_five_minutes_in_either_direction)
{
    struct dedup_table t = { 0 };
    add(&t, 7, 3, 1000000);
    assert_int_equal(offset_of(&t, 7, 699999), -1);
    assert_int_equal(offset_of(&t, 7, 700000), 3);
    assert_int_equal(offset_of(&t, 7, 1300000), 3);
    assert_int_equal(offset_of(&t, 7, 1300001), -1);
    add(&t, 7, 4, 1300001);
    dedup_table_expire(&t, 0, 1300001);
    assert_int_equal(offset_of(&t, 7, 1300001), 4);
    dedup_table_close(&t);
}

TEST(table_at_its_limit_refuses_rows_and_returns_its_memory_after_a_trim)
{
    struct dedup_table t = { 0 };
    assert_false(dedup_table_reserve(&t, 1, 0));
    for (uint64_t i = 0; i < LIMIT_DEDUP_IDS; i++) add(&t, i, i, 0);
    assert_false(dedup_table_reserve(&t, 1, SIZE_MAX));
    assert_int_equal(dedup_table_bytes(&t), MIB(64));
    assert_int_equal(offset_of(&t, 0, 0), 0);
    dedup_table_expire(&t, LIMIT_DEDUP_IDS - 5, 0);
    assert_int_equal(dedup_table_bytes(&t), KIB(1));
    assert_int_equal(offset_of(&t, LIMIT_DEDUP_IDS - 6, 0), -1);
    assert_int_equal(offset_of(&t, LIMIT_DEDUP_IDS - 5, 0), LIMIT_DEDUP_IDS - 5);
    dedup_table_expire(&t, LIMIT_DEDUP_IDS, 0);
    assert_int_equal(dedup_table_bytes(&t), 0);
}

TEST(local_retention_keeps_the_segments_of_the_last_six_minutes)
{
    const struct rlog_segment_facts segments[] = {
        { .offset_base = 0, .offset_end = 10, .timestamp_max_ms = 1000 },
        { .offset_base = 10, .offset_end = 20, .timestamp_max_ms = 2000 },
        { .offset_base = 20, .offset_end = 30, .timestamp_max_ms = 3000 },
    };
    struct topic_config c = topic_config_default();
    c.is_tiered = true;
    c.local_retention_ms = 1;
    assert_int_equal(retention_local_start(segments, 3, &c, 0, 30, by_timestamps(362000)), 20);
    c.role.deduplicates = true;
    assert_int_equal(retention_local_start(segments, 3, &c, 0, 30, by_timestamps(362000)), 10);
}
