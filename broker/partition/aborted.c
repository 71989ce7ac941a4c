/* An entry's payload is a sequence of rows: producer id i64, first offset u64, marker offset u64.
 * The saved index is a count u32 of parts, each with index u64, lowest first offset u64 and last
 * marker offset u64, followed by the rows in memory. */
#include "broker/partition/aborted.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "proto/wire.h"

enum { ROW_BYTES = 24 };

struct aborted_index {
    struct aborted_part *parts; /* oldest first */
    size_t parts_n, parts_capacity;
    struct aborted_rows recent; /* their markers are above those of all parts */
};

struct aborted_index *aborted_index_new(void)
{
    struct aborted_index *ix = calloc(1, sizeof *ix);
    ASSERT(ix != NULL);
    return ix;
}

static void clear(struct aborted_index *ix)
{
    free(ix->parts);
    free(ix->recent.at);
    *ix = (struct aborted_index){ .parts = NULL };
}

void aborted_index_free(struct aborted_index *ix)
{
    if (ix == NULL) return;
    clear(ix);
    free(ix);
}

size_t aborted_index_recent_count(const struct aborted_index *ix)
{
    return ix->recent.n;
}

size_t aborted_index_memory_bytes(const struct aborted_index *ix)
{
    return ix->parts_capacity * sizeof *ix->parts + ix->recent.capacity * sizeof *ix->recent.at;
}

/* ---- rows and parts ---- */

static void rows_add(struct aborted_rows *rows, struct aborted_txn row)
{
    ARRAY_GROW(rows->at, rows->capacity, rows->n + 1);
    rows->at[rows->n++] = row;
}

static void parts_add(struct aborted_index *ix, struct aborted_part part)
{
    ARRAY_GROW(ix->parts, ix->parts_capacity, ix->parts_n + 1);
    ix->parts[ix->parts_n++] = part;
}

/* How many rows in memory have their marker below the offset. */
static size_t recent_below(const struct aborted_index *ix, uint64_t offset)
{
    size_t low = 0, high = ix->recent.n;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (ix->recent.at[middle].marker_offset < offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* How many parts have all their markers below the offset. */
static size_t parts_below(const struct aborted_index *ix, uint64_t offset)
{
    size_t n = ix->parts_n; /* most readers are near the end */
    while (n > 0 && ix->parts[n - 1].last_marker_offset >= offset) n--;
    return n;
}

static void drop_recent(struct aborted_index *ix, size_t n)
{
    if (n == 0) return;
    ix->recent.n -= n;
    memmove(ix->recent.at, ix->recent.at + n, ix->recent.n * sizeof *ix->recent.at);
    if (ix->recent.n > 0) return;
    free(ix->recent.at);
    ix->recent = (struct aborted_rows){ .at = NULL };
}

static bool is_next(const struct aborted_index *ix, uint64_t marker_offset)
{
    if (ix->recent.n > 0) return marker_offset > ix->recent.at[ix->recent.n - 1].marker_offset;
    return ix->parts_n == 0 || marker_offset > ix->parts[ix->parts_n - 1].last_marker_offset;
}

void aborted_index_add(struct aborted_index *ix, struct aborted_txn row)
{
    ASSERT(row.first_offset < row.marker_offset && is_next(ix, row.marker_offset));
    rows_add(&ix->recent, row);
}

static void forget_parts_below(struct aborted_index *ix, uint64_t offset)
{
    size_t n = parts_below(ix, offset);
    if (n == 0) return;
    ix->parts_n -= n;
    memmove(ix->parts, ix->parts + n, ix->parts_n * sizeof *ix->parts);
}

void aborted_index_forget_below(struct aborted_index *ix, uint64_t log_start_offset)
{
    drop_recent(ix, recent_below(ix, log_start_offset));
    forget_parts_below(ix, log_start_offset);
}

/* ---- entries ---- */

static void write_rows(struct writer *w, const struct aborted_rows *rows, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        write_int64(w, rows->at[i].producer_id);
        write_uint64(w, rows->at[i].first_offset);
        write_uint64(w, rows->at[i].marker_offset);
    }
}

static struct aborted_txn read_row(struct reader *r)
{
    struct aborted_txn row;
    row.producer_id = read_int64(r);
    row.first_offset = read_uint64(r);
    row.marker_offset = read_uint64(r);
    if (row.first_offset >= row.marker_offset) reader_fail(r, STATUS_MALFORMED);
    return row;
}

struct buf *aborted_index_encode_part(const struct aborted_index *ix, size_t n)
{
    ASSERT(n > 0 && n <= ix->recent.n);
    struct writer w;
    writer_init(&w, NULL);
    write_rows(&w, &ix->recent, n);
    return writer_finish_buf(&w);
}

enum status aborted_index_apply_part(struct aborted_index *ix, uint64_t index, struct slice payload)
{
    if (payload.n == 0 || payload.n % ROW_BYTES != 0) return STATUS_MALFORMED;
    struct reader r = reader_of(slice_of(payload.at + payload.n - ROW_BYTES, ROW_BYTES));
    struct aborted_txn last = read_row(&r);
    if (!reader_ok(&r)) return STATUS_MALFORMED;
    size_t n = recent_below(ix, last.marker_offset + 1);
    if (n == 0) return STATUS_OK; /* the log start offset passed them after the proposal */
    struct aborted_part part = { .index = index,
                                 .lowest_first_offset = UINT64_MAX,
                                 .last_marker_offset = last.marker_offset };
    for (size_t i = 0; i < n; i++)
        if (ix->recent.at[i].first_offset < part.lowest_first_offset)
            part.lowest_first_offset = ix->recent.at[i].first_offset;
    parts_add(ix, part);
    drop_recent(ix, n);
    return STATUS_OK;
}

/* ---- queries ---- */

const struct aborted_part *aborted_index_find_part(const struct aborted_index *ix,
                                                   struct aborted_range range)
{
    for (size_t i = parts_below(ix, range.from_offset); i < ix->parts_n; i++)
        if (ix->parts[i].lowest_first_offset < range.end_offset) return &ix->parts[i];
    return NULL;
}

static void select_row(struct aborted_txn row, struct aborted_range range, struct aborted_rows *out)
{
    if (row.marker_offset >= range.from_offset && row.first_offset < range.end_offset)
        rows_add(out, row);
}

enum status aborted_part_select(struct slice payload, struct aborted_range range,
                                struct aborted_rows *out)
{
    struct reader r = reader_of(payload);
    while (reader_ok(&r) && reader_left(&r) > 0) {
        struct aborted_txn row = read_row(&r);
        if (reader_ok(&r)) select_row(row, range, out);
    }
    return reader_done(&r);
}

void aborted_index_select_recent(const struct aborted_index *ix, struct aborted_range range,
                                 struct aborted_rows *out)
{
    for (size_t i = recent_below(ix, range.from_offset); i < ix->recent.n; i++)
        select_row(ix->recent.at[i], range, out);
}

uint64_t aborted_index_end_of_parts(const struct aborted_index *ix, uint64_t from_offset,
                                    size_t parts_n)
{
    ASSERT(parts_n > 0);
    size_t last = parts_below(ix, from_offset) + parts_n - 1;
    return last < ix->parts_n ? ix->parts[last].last_marker_offset + 1 : UINT64_MAX;
}

/* ---- the state file ---- */

struct buf *aborted_index_save(const struct aborted_index *ix)
{
    struct writer w;
    writer_init(&w, NULL);
    write_uint32(&w, (uint32_t)ix->parts_n);
    for (size_t i = 0; i < ix->parts_n; i++) {
        write_uint64(&w, ix->parts[i].index);
        write_uint64(&w, ix->parts[i].lowest_first_offset);
        write_uint64(&w, ix->parts[i].last_marker_offset);
    }
    write_rows(&w, &ix->recent, ix->recent.n);
    return writer_finish_buf(&w);
}

enum status aborted_index_load(struct aborted_index *ix, struct slice bytes)
{
    clear(ix);
    if (bytes.n == 0) return STATUS_OK;
    struct reader r = reader_of(bytes);
    for (uint32_t left = read_uint32(&r); left > 0 && reader_ok(&r); left--) {
        struct aborted_part part;
        part.index = read_uint64(&r);
        part.lowest_first_offset = read_uint64(&r);
        part.last_marker_offset = read_uint64(&r);
        if (part.index == 0 || !is_next(ix, part.last_marker_offset))
            reader_fail(&r, STATUS_MALFORMED);
        parts_add(ix, part);
    }
    while (reader_ok(&r) && reader_left(&r) > 0) {
        struct aborted_txn row = read_row(&r);
        if (!is_next(ix, row.marker_offset)) reader_fail(&r, STATUS_MALFORMED);
        rows_add(&ix->recent, row);
    }
    enum status s = reader_done(&r);
    if (s != STATUS_OK) clear(ix);
    return s;
}
