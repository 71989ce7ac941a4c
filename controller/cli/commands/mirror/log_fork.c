#include "controller/cli/commands/mirror/log_fork.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/base/crc32c.h"
#include "common/base/order.h"
#include "controller/cli/commands/mirror/inventory.h"
#include "controller/cli/commands/mirror/remote_read.h"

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
    struct log_pair *logs;
    int32_t partition;
    struct window own, other;
    int64_t start;     /* the later of the two */
    int64_t end, size; /* of the next window */
    int64_t own_start, other_end;
    int64_t common_offset; /* of the last record that both logs have; -1: none is found yet */
    int64_t extra_offset;  /* of a last record that only the other log has; -1: none */
    bool has_records, has_difference, has_cut_batch;
    bool
        needs_bounds; /* at first, and when a log start has passed `start`: that looks like a difference */
};

static uint32_t add_to_crc(uint32_t crc, struct slice s)
{
    int64_t size = slice_is_null(s) ? -1 : (int64_t)s.n;
    crc = crc32c(crc, &size, sizeof size);
    return size > 0 ? crc32c(crc, s.at, s.n) : crc;
}

static bool add_digest(void *window, struct consume_range *range, const struct record *r)
{
    struct window *w = window;
    uint32_t crc = add_to_crc(add_to_crc(add_to_crc(0, r->key), r->value), r->headers);
    ARRAY_APPEND(&w->records, (struct digest){ r->offset, range->batch_offset, r->timestamp_ms, crc,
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

static bool is_searching(const struct search *s)
{
    return s->common_offset < 0 && s->end > s->start;
}

static int64_t window_start(const struct search *s)
{
    return s->end - s->start > s->size ? s->end - s->size : s->start;
}

static void compare_window(struct search *s, int64_t partitions)
{
    compare_backwards(s, &s->own, &s->other);
    compare_last(s, &s->own, &s->other);
    s->has_cut_batch |= has_cut_batch(s, &s->own) || has_cut_batch(s, &s->other);
    s->end = window_start(s);
    if (s->size * partitions < WINDOW_OFFSETS_MAX) s->size *= 2;
}

enum { OWN_START, OWN_END, OTHER_START, OTHER_END, BOUNDS };

struct searches {
    struct remote *own, *other;
    ARRAY_OF(struct search) all;
};

static int find_bounds(struct remote *r, enum offset_kind kind, const struct searches *x,
                       struct partition_offset *out)
{
    size_t n = 0;
    for (const struct search *s = x->all.at; s < x->all.at + x->all.n; s++)
        if (s->needs_bounds)
            out[n++] = (struct partition_offset){ slice_of_text(s->logs->topic),
                                                  .partition = s->partition };
    if (n > 0) inventory_offsets(r, kind, out, n);
    for (const struct partition_offset *o = out; o < out + n; o++)
        if (o->offset < 0)
            return cli_fail(r->cli, failure_of_kafka(o->error_code).exit, "%.*s-%d on %s: %s",
                            (int)o->topic.n, (const char *)o->topic.at, o->partition, r->name,
                            failure_of_kafka(o->error_code).text);
    return CLI_DONE;
}

static int begin_searches(struct searches *x)
{
    struct partition_offset *bounds = calloc(BOUNDS * x->all.n, sizeof *bounds);
    size_t n = x->all.n;
    int result = CLI_DONE;
    ASSERT(bounds != NULL);
    for (size_t i = 0; result == CLI_DONE && i < BOUNDS; i++)
        result = find_bounds(i < OTHER_START ? x->own : x->other,
                             i == OWN_START || i == OTHER_START ? OFFSET_START : OFFSET_STABLE, x,
                             &bounds[i * n]);
    const struct partition_offset *next = bounds;
    for (struct search *s = x->all.at; result == CLI_DONE && s < x->all.at + n; s++) {
        if (!s->needs_bounds) continue;
        *s = (struct search){ s->logs,
                              s->partition,
                              .start =
                                  max_i64(next[OWN_START * n].offset, next[OTHER_START * n].offset),
                              .end =
                                  min_i64(next[OWN_END * n].offset, s->logs->offsets[s->partition]),
                              .size = WINDOW_OFFSETS_MIN,
                              .own_start = next[OWN_START * n].offset,
                              .other_end = next[OTHER_END * n].offset,
                              .common_offset = -1,
                              .extra_offset = -1 };
        next++;
    }
    free(bounds);
    return result;
}

/* Reads the next window of every search that goes on. */
static int read_windows(struct searches *x)
{
    struct search *all = x->all.at;
    size_t n = x->all.n;
    struct remote_range *ours = calloc(2 * n, sizeof *ours);
    ASSERT(ours != NULL);
    struct remote_range *theirs = ours + n;
    for (size_t i = 0; i < n; i++)
        if (is_searching(&all[i]))
            ours[i] = theirs[i] =
                (struct remote_range){ all[i].logs->topic,
                                       { all[i].partition, .position = window_start(&all[i]),
                                         .end = all[i].end },
                                       .arg = &all[i].own };
    int result = remote_read_ranges(x->own, ours, n, add_digest);
    for (size_t i = 0; i < n; i++) {
        theirs[i].arg = &all[i].other;
        if (theirs[i].range.end > all[i].other_end) theirs[i].range.end = all[i].other_end;
        if (all[i].own.records.n == 0 && all[i].has_records) theirs[i].range.end = 0;
    }
    if (result == CLI_DONE) result = remote_read_ranges(x->other, theirs, n, add_digest);
    for (size_t i = 0; i < n; i++)
        all[i].needs_bounds = ours[i].range.has_skipped || theirs[i].range.has_skipped;
    free(ours);
    return result;
}

/* Outdated searches come to an end, because each begins again closer to its offset. */
static int search_all(struct searches *x)
{
    int result = CLI_DONE;
    while (result == CLI_DONE && (result = begin_searches(x)) == CLI_DONE) {
        int64_t searching = 0;
        for (size_t i = 0; i < x->all.n; i++) searching += is_searching(&x->all.at[i]);
        if (searching == 0) break;
        result = read_windows(x);
        for (struct search *s = x->all.at; s < x->all.at + x->all.n; s++) {
            if (result == CLI_DONE && is_searching(s)) compare_window(s, searching);
            ARRAY_FREE(&s->own.records);
            ARRAY_FREE(&s->other.records);
        }
    }
    return result;
}

int log_fork_find(struct remote *own, struct remote *other, struct log_pair *topics, size_t n)
{
    struct searches x = { .own = own, .other = other };
    ASSERT(own->preloaded == NULL && other->preloaded == NULL);
    for (struct log_pair *t = topics; t < topics + n; t++) {
        t->is_evident = false;
        for (uint32_t i = 0; t->offsets != NULL && i < t->partitions_n; i++)
            if (t->offsets[i] > 0)
                ARRAY_APPEND(&x.all, (struct search){ t, (int32_t)i, .needs_bounds = true });
    }
    int result = x.all.n > 0 ? search_all(&x) : CLI_DONE;
    for (size_t i = 0; result == CLI_DONE && i < x.all.n; i++) {
        const struct search *s = &x.all.at[i];
        int64_t *offset = &s->logs->offsets[s->partition], assumed = *offset;
        if (s->has_difference)
            *offset = s->common_offset >= 0 ? s->common_offset + 1 : s->own_start;
        if (!s->has_difference && s->extra_offset >= 0) *offset = s->extra_offset;
        s->logs->is_evident |=
            *offset < assumed && s->has_difference && (!s->has_cut_batch || s->common_offset >= 0);
    }
    ARRAY_FREE(&x.all);
    return result;
}
