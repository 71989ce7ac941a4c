#include "broker/partition/dedup_table.h"
#include "broker/partition/key_hash.h"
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
    dedup_table_add(t, &(struct dedup_row){ digest(id), .offset = offset, .append_ms = append_ms,
                                            .key_hash = id });
    t->end_offset = offset + 1;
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

TEST(largest_table_finds_its_rows_and_returns_its_memory_after_a_trim)
{
    struct dedup_table t = { 0 };
    for (uint64_t i = 0; i < LIMIT_DEDUP_IDS; i++) add(&t, i, i, 0);
    assert_int_equal(t.capacity, LIMIT_DEDUP_IDS);
    assert_int_equal(offset_of(&t, 0, 0), 0);
    dedup_table_expire(&t, LIMIT_DEDUP_IDS - 5, 0);
    assert_int_equal(t.capacity, 64);
    assert_int_equal(offset_of(&t, LIMIT_DEDUP_IDS - 6, 0), -1);
    assert_int_equal(offset_of(&t, LIMIT_DEDUP_IDS - 5, 0), LIMIT_DEDUP_IDS - 5);
    dedup_table_expire(&t, LIMIT_DEDUP_IDS, 0);
    assert_null(t.chunks);
}

TEST(growth_moves_no_row)
{
    struct dedup_table t = { 0 };
    add(&t, 0, 0, 0);
    const struct dedup_row *first = dedup_table_at(&t, 0);
    for (uint64_t i = 1; i < 1000; i++) add(&t, i, i, 0);
    assert_ptr_equal(dedup_table_at(&t, 0), first);
    dedup_table_close(&t);
}

/* The steps are coprime to the chunks' size, so both ends meet every position in a chunk. */
TEST(table_has_exactly_its_rows_through_growth_trims_and_truncations)
{
    struct dedup_table t = { 0 };
    uint64_t start = 0, end = 0;
    for (uint64_t step = 0; step < 2000; step++) {
        for (uint64_t n = step * 37 % 301; n > 0; n--, end++) add(&t, end, end, 0);
        end -= step * 13 % (end - start + 1) / 2;
        dedup_table_truncate(&t, end);
        start += step % 7 == 0 ? end - start : step * 29 % (end - start + 1) / 2;
        if (step % 5 == 0)
            while (dedup_table_count(&t) > end - start) dedup_table_omit_oldest(&t, 0);
        else
            dedup_table_expire(&t, start, 0);
        assert_int_equal(dedup_table_count_from(&t, (start + end) / 2), end - (start + end) / 2);
        for (uint64_t i = start > 70 ? start - 70 : 0; i < end + 70; i++)
            assert_int_equal(offset_of(&t, i, 0), i >= start && i < end ? (int64_t)i : -1);
    }
    dedup_table_close(&t);
}

TEST(truncation_uncovers_an_older_row_of_the_same_id)
{
    struct dedup_table t = { 0 };
    for (uint64_t i = 0; i < 100; i++) add(&t, i % 50, 2 * i, 1000);
    dedup_table_truncate(&t, 119);
    assert_int_equal(t.end_offset, 119);
    for (uint64_t id = 0; id < 50; id++)
        assert_int_equal(offset_of(&t, id, 1000), id < 10 ? 100 + 2 * id : 2 * id);
    assert_int_equal(dedup_table_at(&t, 118)->key_hash, 9);
    assert_null(dedup_table_at(&t, 117));
    assert_null(dedup_table_at(&t, 120));
    dedup_table_close(&t);
}

TEST(row_numbers_start_again_before_they_overflow)
{
    struct dedup_table t = { 0 };
    add(&t, 0, 0, 1000);
    dedup_table_omit_oldest(&t, 1000);
    t.dropped = t.added = UINT32_MAX - 5;
    for (uint64_t i = 0; i < 10; i++) add(&t, i, i, 1000);
    for (uint64_t i = 0; i < 10; i++) assert_int_equal(offset_of(&t, i, 1000), i);
    dedup_table_close(&t);
}

TEST(table_is_incomplete_while_an_omitted_id_could_count)
{
    struct dedup_table t = { 0 };
    add(&t, 1, 0, 1000000);
    dedup_table_expire(&t, 0, 1300001);
    assert_int_equal(dedup_table_incomplete_ms(&t, 1300001), 0);
    assert_int_equal(dedup_table_incomplete_ms(&t, 1299991), 10); /* the clock has stepped back */
    add(&t, 2, 1, 1400000);
    dedup_table_omit_oldest(&t, 1400000);
    assert_int_equal(dedup_table_incomplete_ms(&t, 1700000), 1);
    assert_int_equal(dedup_table_incomplete_ms(&t, 1700001), 0);
    add(&t, 3, 2, 9000000);
    dedup_table_expire(&t, 0, 1700001);
    assert_int_equal(dedup_table_incomplete_ms(&t, 1700001), 0);
    assert_int_equal(dedup_table_incomplete_ms(&t, 9000000), INT64_MAX); /* and forward */
}

TEST(saved_table_has_only_the_committed_rows_and_no_part_of_it_loads)
{
    struct dedup_table t = { .omitted_ms = 5, .omitted_future_ms = 6 }, loaded = { 0 };
    for (uint64_t i = 0; i < 4; i++) add(&t, i, 3 * i, 2000 - (int64_t)i);
    struct buf *saved = dedup_table_save(&t, 8);
    for (size_t n = 0; n < saved->size_bytes; n++)
        assert_int_equal(dedup_table_load(&loaded, slice_of(saved->bytes, n), 8), STATUS_MALFORMED);
    assert_int_equal(dedup_table_load(&loaded, buf_slice(saved), 7), STATUS_MALFORMED);
    assert_int_equal(dedup_table_load(&loaded, buf_slice(saved), 8), STATUS_OK);
    assert_true(loaded.end_offset == 8 && loaded.omitted_ms == 5 && loaded.omitted_future_ms == 6);
    for (uint64_t i = 0; i < 3; i++)
        assert_memory_equal(dedup_table_find(&loaded, digest(i), 2000), dedup_table_at(&t, 3 * i),
                            sizeof(struct dedup_row));
    assert_int_equal(offset_of(&loaded, 3, 2000), -1);
    buf_unref(saved);
    dedup_table_close(&t);
    dedup_table_close(&loaded);
}

TEST(stored_hash_of_a_key_never_changes)
{
    assert_int_equal(key_hash_of(SLICE_NULL), 0);
    assert_int_equal(key_hash_of(slice_of_text("abc")), 0xc03bc3a0042630f2);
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
