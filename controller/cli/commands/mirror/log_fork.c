#include "controller/cli/commands/mirror/log_fork.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/base/crc32c.h"
#include "controller/cli/commands/records/record_commands.h"

enum { WINDOW_OFFSETS_MIN = 16, WINDOW_OFFSETS_MAX = 1 << 20 /* of all partitions */ };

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
    struct window own, other;
    int64_t start;     /* the later of the two */
    int64_t end, size; /* of the next window */
    int64_t own_start, other_end;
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

static void add_digest(struct window *w, const struct consume_range *range, const struct record *r)
{
    uint32_t crc = add_to_crc(add_to_crc(add_to_crc(0, r->key), r->value), r->headers);
    ARRAY_APPEND(&w->records, (struct digest){ r->offset, range->batch_offset, r->timestamp_ms, crc,
                                               slice_is_null(r->value) });
}

static bool add_own(void *searches, struct consume_range *range, const struct record *r)
{
    add_digest(&((struct search *)searches)[range->partition].own, range, r);
    return true;
}

static bool add_other(void *searches, struct consume_range *range, const struct record *r)
{
    add_digest(&((struct search *)searches)[range->partition].other, range, r);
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

static bool is_searching(const struct search *s)
{
    return s->common_offset < 0 && s->end > s->start;
}

static int64_t window_start(const struct search *s)
{
    return s->end - s->start > s->size ? s->end - s->size : s->start;
}

static void compare_window(struct search *s, uint32_t partitions)
{
    compare_backwards(s, &s->own, &s->other);
    compare_last(s, &s->own, &s->other);
    s->has_cut_batch |= has_cut_batch(s, &s->own) || has_cut_batch(s, &s->other);
    s->end = window_start(s);
    if (s->size * partitions < WINDOW_OFFSETS_MAX) s->size *= 2;
}

static int find_bounds(struct offsets *log, int32_t partition, int64_t *start, int64_t *end)
{
    int result = offsets_find(log, partition, TIMESTAMP_EARLIEST, start);
    return result == CLI_DONE ? offsets_find(log, partition, TIMESTAMP_LATEST, end) : result;
}

static int begin_below(struct search *s, const struct log_pair *logs, int32_t partition,
                       int64_t offset)
{
    *s = (struct search){ logs, .size = WINDOW_OFFSETS_MIN, .common_offset = -1,
                          .extra_offset = -1 };
    if (offset <= 0) return CLI_DONE;
    int result = find_bounds(logs->own, partition, &s->own_start, &s->end);
    if (result == CLI_DONE) result = find_bounds(logs->other, partition, &s->start, &s->other_end);
    if (s->start < s->own_start) s->start = s->own_start;
    if (offset < s->end) s->end = offset;
    return result;
}

/* Reads the next window of every search that goes on, with one Fetch for each leader. */
static int read_windows(const struct log_pair *logs, struct search *all, uint32_t n)
{
    struct consume_range *ours = calloc(2 * (size_t)n, sizeof *ours);
    ASSERT(ours != NULL);
    struct consume_range *theirs = ours + n;
    for (uint32_t i = 0; i < n; i++)
        if (is_searching(&all[i]))
            ours[i] = theirs[i] =
                (struct consume_range){ (int32_t)i, .position = window_start(&all[i]),
                                        .end = all[i].end, .skips_trimmed = true };
    int result = consume_ranges(logs->own, ours, n, add_own, all);
    for (uint32_t i = 0; i < n; i++) {
        if (theirs[i].end > all[i].other_end) theirs[i].end = all[i].other_end;
        if (all[i].own.records.n == 0 && all[i].has_records) theirs[i].end = 0;
    }
    if (result == CLI_DONE) result = consume_ranges(logs->other, theirs, n, add_other, all);
    for (uint32_t i = 0; i < n; i++)
        all[i].is_outdated = ours[i].has_skipped || theirs[i].has_skipped;
    free(ours);
    return result;
}

/* Outdated searches come to an end, because each begins again closer to its offset. */
static int search_all(const struct log_pair *logs, struct search *all, const int64_t *offsets,
                      uint32_t n)
{
    int result = CLI_DONE;
    for (;;) {
        bool goes_on = false;
        for (uint32_t i = 0; result == CLI_DONE && i < n; i++) {
            if (all[i].logs == NULL || all[i].is_outdated)
                result = begin_below(&all[i], logs, (int32_t)i, offsets[i]);
            goes_on |= is_searching(&all[i]);
        }
        if (result != CLI_DONE || !goes_on) return result;
        result = read_windows(logs, all, n);
        for (struct search *s = all; s < all + n; s++) {
            if (result == CLI_DONE && is_searching(s)) compare_window(s, n);
            ARRAY_FREE(&s->own.records);
            ARRAY_FREE(&s->other.records);
        }
    }
}

int log_fork_find(const struct log_pair *logs, int64_t *offsets, uint32_t n, bool *is_evident)
{
    struct search *all = calloc(n + (size_t)1, sizeof *all);
    ASSERT(all != NULL);
    int result = search_all(logs, all, offsets, n);
    *is_evident = false;
    for (uint32_t i = 0; result == CLI_DONE && i < n; i++) {
        const struct search *s = &all[i];
        int64_t assumed = offsets[i];
        if (s->has_difference)
            offsets[i] = s->common_offset >= 0 ? s->common_offset + 1 : s->own_start;
        if (!s->has_difference && s->extra_offset >= 0) offsets[i] = s->extra_offset;
        *is_evident |= offsets[i] < assumed && s->has_difference &&
                       (!s->has_cut_batch || s->common_offset >= 0);
    }
    free(all);
    return result;
}
