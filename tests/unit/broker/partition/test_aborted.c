#include <stdlib.h>

#include "broker/partition/aborted.h"
#include "common/base/rng.h"
#include "tests/lib/c/test.h"

enum { ROWS = 300, PART_ROWS = 16, PARTS = ROWS / PART_ROWS };

/* An index, the log entries that it refers to, and every row that it was given. */
struct fixture {
    struct aborted_index *ix;
    struct buf *entries[PARTS + 1]; /* by Raft index */
    struct aborted_txn all[ROWS];
};

static void fill(struct fixture *f)
{
    struct rng rng = { 1 };
    uint64_t index = 0;
    *f = (struct fixture){ .ix = aborted_index_new() };
    for (size_t i = 0; i < ROWS; i++) {
        uint64_t marker = 10 * (i + 1), longest = i % 50 == 49 ? marker : 10;
        f->all[i] =
            (struct aborted_txn){ (int64_t)i, marker - 1 - rng_below(&rng, longest), marker };
        aborted_index_add(f->ix, f->all[i]);
        if (aborted_index_recent_count(f->ix) < PART_ROWS + 3) continue;
        struct buf *entry = f->entries[++index] = aborted_index_encode_part(f->ix, PART_ROWS);
        assert_int_equal(aborted_index_apply_part(f->ix, index, buf_slice(entry)), STATUS_OK);
    }
}

static void fixture_close(struct fixture *f)
{
    for (size_t i = 0; i <= PARTS; i++) buf_unref(f->entries[i]);
    aborted_index_free(f->ix);
}

static void expect_range(const struct fixture *f, uint64_t from, uint64_t end)
{
    struct aborted_range range = { from, end };
    struct aborted_rows rows = { 0 };
    for (const struct aborted_part *part; (part = aborted_index_find_part(f->ix, range)) != NULL;) {
        assert_int_equal(aborted_part_select(buf_slice(f->entries[part->index]), range, &rows),
                         STATUS_OK);
        range.from_offset = part->last_marker_offset + 1;
    }
    aborted_index_select_recent(f->ix, range, &rows);
    size_t n = 0;
    for (size_t i = 0; i < ROWS; i++) {
        if (f->all[i].marker_offset < from || f->all[i].first_offset >= end) continue;
        assert_true(n < rows.n);
        assert_memory_equal(&rows.at[n++], &f->all[i], sizeof f->all[i]);
    }
    assert_int_equal(rows.n, n);
    free(rows.at);
}

TEST(a_query_finds_exactly_the_overlapping_rows_also_after_a_reload_and_a_trim)
{
    struct fixture f;
    fill(&f);
    for (uint64_t start = 0; start < 3100; start += 777) {
        aborted_index_forget_below(f.ix, start);
        struct buf *saved = aborted_index_save(f.ix);
        assert_int_equal(aborted_index_load(f.ix, buf_slice(saved)), STATUS_OK);
        buf_unref(saved);
        for (uint64_t from = start; from < 3020; from += 5)
            expect_range(&f, from, from + 1 + from % 300);
    }
    aborted_index_forget_below(f.ix, 3001);
    assert_null(aborted_index_find_part(f.ix, (struct aborted_range){ 0, UINT64_MAX }));
    assert_int_equal(aborted_index_recent_count(f.ix), 0);
    fixture_close(&f);
}

TEST(an_entry_whose_rows_were_trimmed_meanwhile_adds_no_part)
{
    struct aborted_index *ix = aborted_index_new();
    aborted_index_add(ix, (struct aborted_txn){ 1, 0, 1 });
    aborted_index_add(ix, (struct aborted_txn){ 1, 2, 3 });
    struct buf *entry = aborted_index_encode_part(ix, 1);
    aborted_index_forget_below(ix, 2);
    assert_int_equal(aborted_index_apply_part(ix, 9, buf_slice(entry)), STATUS_OK);
    assert_null(aborted_index_find_part(ix, (struct aborted_range){ 0, UINT64_MAX }));
    assert_int_equal(aborted_index_recent_count(ix), 1);
    buf_unref(entry);
    aborted_index_free(ix);
}

TEST(truncated_bytes_are_malformed_and_leave_the_index_empty)
{
    struct fixture f;
    fill(&f);
    struct buf *saved = aborted_index_save(f.ix);
    assert_int_equal(aborted_index_apply_part(f.ix, 99, slice_of(saved->bytes, 23)),
                     STATUS_MALFORMED);
    assert_int_equal(aborted_index_load(f.ix, slice_of(saved->bytes, saved->size_bytes - 1)),
                     STATUS_MALFORMED);
    assert_int_equal(aborted_index_memory_bytes(f.ix), 0);
    buf_unref(saved);
    fixture_close(&f);
}

TEST(ten_million_aborts_take_less_than_a_mebibyte)
{
    struct aborted_index *ix = aborted_index_new();
    struct aborted_index *source = aborted_index_new();
    for (uint64_t i = 0; i < 10 * 1000 * 1000; i++) {
        struct aborted_txn row = { 1, 2 * i, 2 * i + 1 };
        aborted_index_add(ix, row);
        if (aborted_index_recent_count(ix) < 4096) continue;
        /* Applying an entry reads only its last row, so the test encodes no more. */
        aborted_index_add(source, row);
        struct buf *entry = aborted_index_encode_part(source, 1);
        aborted_index_forget_below(source, UINT64_MAX);
        assert_true(aborted_index_memory_bytes(ix) < (1 << 20));
        assert_int_equal(aborted_index_apply_part(ix, i, buf_slice(entry)), STATUS_OK);
        buf_unref(entry);
    }
    assert_int_equal(aborted_index_end_of_parts(ix, 0, 2), 2 * 2 * 4096);
    aborted_index_free(source);
    aborted_index_free(ix);
}
