#include "controller/cli/commands/mirror/log_fork.h"

#include "common/base/array.h"
#include "common/base/crc32c.h"
#include "controller/cli/commands/records/record_commands.h"

enum { WINDOW_OFFSETS_MIN = 16, WINDOW_OFFSETS_MAX = 1 << 20 };

struct digest {
    int64_t offset, batch_offset, timestamp_ms;
    uint32_t crc;
    bool is_tombstone;
};

struct window {
    ARRAY_OF(struct digest) records;
};

struct search {
    const struct log_pair *logs;
    int32_t partition;
    int64_t start; /* the later of the two */
    int64_t other_end;
    int64_t common_offset; /* of the last record that both logs have; -1: none is found yet */
    int64_t extra_offset;  /* of a last record that only the other log has; -1: none */
    bool has_records, has_difference, has_cut_batch;
    bool is_outdated; /* a log start has passed `start`, which would look like a difference */
};

static uint32_t add_to_crc(uint32_t crc, struct slice s)
{
    int64_t size = slice_is_null(s) ? -1 : (int64_t)s.n;
    crc = crc32c(crc, &size, sizeof size);
    return size > 0 ? crc32c(crc, s.at, s.n) : crc;
}

static bool add_digest(void *window, struct consume_range *range, const struct record *r)
{
    uint32_t crc = add_to_crc(add_to_crc(add_to_crc(0, r->key), r->value), r->headers);
    ARRAY_APPEND(&((struct window *)window)->records,
                 (struct digest){ r->offset, range->batch_offset, r->timestamp_ms, crc,
                                  slice_is_null(r->value) });
    return true;
}

static void compare_backwards(struct search *s, const struct window *own,
                              const struct window *other)
{
    size_t k = other->records.n;
    for (size_t i = own->records.n; i > 0 && s->common_offset < 0; i--) {
        const struct digest *a = &own->records.at[i - 1];
        while (k > 0 && other->records.at[k - 1].offset > a->offset) k--;
        const struct digest *b = k > 0 ? &other->records.at[k - 1] : NULL;
        if (b == NULL || b->offset != a->offset)
            s->has_difference |= !s->logs->is_sparse || a->offset >= s->other_end;
        else if (b->timestamp_ms != a->timestamp_ms || b->crc != a->crc)
            s->has_difference = true;
        else
            s->common_offset = a->offset;
    }
}

/* The other log may have reused the offsets of a marker or an aborted record. Compaction cannot explain
 * a record behind the own log's last one, unless that is a tombstone. */
static void compare_last(struct search *s, const struct window *own, const struct window *other)
{
    if (!s->has_records && other->records.n > 0) {
        const struct digest *b = &other->records.at[other->records.n - 1];
        bool is_later =
            own->records.n == 0 || b->offset > own->records.at[own->records.n - 1].offset;
        if (is_later && !(s->logs->is_sparse && b->is_tombstone)) s->extra_offset = b->offset;
    }
    s->has_records |= own->records.n > 0 || other->records.n > 0;
}

static bool has_cut_batch(const struct search *s, const struct window *w)
{
    return w->records.n > 0 && w->records.at[0].batch_offset < s->start;
}

static int compare_window(struct search *s, int64_t from, int64_t end)
{
    struct window own = { 0 }, other = { 0 };
    struct consume_range ours = { s->partition, .position = from, .end = end,
                                  .skips_trimmed = true };
    struct consume_range theirs = ours;
    if (theirs.end > s->other_end) theirs.end = s->other_end;
    int result = consume_ranges(s->logs->own, &ours, 1, add_digest, &own);
    if (result == CLI_DONE && (own.records.n > 0 || !s->has_records))
        result = consume_ranges(s->logs->other, &theirs, 1, add_digest, &other);
    s->is_outdated = ours.has_skipped || theirs.has_skipped;
    if (result == CLI_DONE) compare_backwards(s, &own, &other);
    compare_last(s, &own, &other);
    s->has_cut_batch |= has_cut_batch(s, &own) || has_cut_batch(s, &other);
    ARRAY_FREE(&own.records);
    ARRAY_FREE(&other.records);
    return result;
}

static int find_bounds(struct offsets *log, int32_t partition, int64_t *start, int64_t *end)
{
    int result = offsets_find(log, partition, TIMESTAMP_EARLIEST, start);
    return result == CLI_DONE ? offsets_find(log, partition, TIMESTAMP_LATEST, end) : result;
}

static int search_below(struct search *s, int64_t offset, int64_t *own_start)
{
    int64_t other_start = 0, end = 0, size = WINDOW_OFFSETS_MIN;
    int result = find_bounds(s->logs->own, s->partition, own_start, &end);
    if (result == CLI_DONE)
        result = find_bounds(s->logs->other, s->partition, &other_start, &s->other_end);
    s->start = *own_start > other_start ? *own_start : other_start;
    if (offset < end) end = offset;
    while (result == CLI_DONE && s->common_offset < 0 && end > s->start && !s->is_outdated) {
        int64_t from = end - s->start > size ? end - size : s->start;
        result = compare_window(s, from, end);
        end = from;
        if (size < WINDOW_OFFSETS_MAX) size *= 2;
    }
    return result;
}

int log_fork_find(const struct log_pair *logs, int32_t partition, int64_t *offset, bool *is_hidden)
{
    struct search s;
    int64_t own_start = 0;
    int result;
    do { /* This ends, because each search starts closer to *offset. */
        s = (struct search){ logs, partition, .common_offset = -1, .extra_offset = -1 };
        result = search_below(&s, *offset, &own_start);
    } while (result == CLI_DONE && s.is_outdated);
    if (s.has_difference) *offset = s.common_offset >= 0 ? s.common_offset + 1 : own_start;
    if (!s.has_difference && s.extra_offset >= 0) *offset = s.extra_offset;
    *is_hidden = !s.has_difference || (s.has_cut_batch && s.common_offset < 0);
    return result;
}
