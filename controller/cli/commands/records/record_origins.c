#include "controller/cli/commands/records/record_origins.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/base/crc32c.h"
#include "controller/cli/client/quiet.h"
#include "controller/cli/client/scratch.h"
#include "controller/cli/commands/records/record_commands.h"

/* An export has a partition's records in order, so one Fetch serves many lines. */
enum { WINDOW_RECORDS = 16384, WINDOW_BYTES = MIB(1) };

struct origin_key {
    int64_t offset;
    uint64_t digest;
};

struct origin_window {
    int64_t first, end; /* every record in between has an element */
    size_t size_bytes;
    ARRAY_OF(struct origin_key) keys;
};

static uint64_t digest_of_key(struct slice key)
{
    return slice_is_null(key) ? 0 : ((uint64_t)key.n + 1) << 32 | crc32c(0, key.at, key.n);
}

static bool add_origin_key(void *arg, struct consume_range *range, const struct record *r)
{
    struct origin_window *w = arg;
    ARRAY_APPEND(&w->keys, ((struct origin_key){ r->offset, digest_of_key(r->key) }));
    w->size_bytes += r->key.n + r->value.n + r->headers.n;
    if (w->size_bytes > WINDOW_BYTES) range->end = w->end = r->offset + 1;
    return true;
}

static int open_origins(struct record_origins *o)
{
    int failed = offsets_open(&o->offsets, o->cli, o->brokers, o->topic, -1);
    o->windows_n = o->offsets.place.partitions_n;
    o->windows = calloc(o->windows_n + 1, sizeof *o->windows);
    ASSERT(o->windows != NULL);
    return failed;
}

static int read_origin_window(struct record_origins *o, int32_t partition, int64_t offset)
{
    int64_t start = 0, end = 0;
    int failed = o->windows == NULL ? open_origins(o) : CLI_DONE;
    if (failed != CLI_DONE || (uint32_t)partition >= o->windows_n) return failed;
    failed = offsets_find(&o->offsets, partition, TIMESTAMP_EARLIEST, &start);
    if (failed == CLI_DONE) failed = offsets_find(&o->offsets, partition, TIMESTAMP_LATEST, &end);
    if (failed != CLI_DONE) return failed;
    struct origin_window *w = &o->windows[partition];
    w->keys.n = w->size_bytes = 0;
    w->first = offset;
    w->end = offset < start ? start : INT64_MAX;
    if (offset < start || offset >= end) return CLI_DONE;
    w->end = end - offset > WINDOW_RECORDS ? offset + WINDOW_RECORDS : end;
    struct consume_range range = { partition, offset, w->end, .skips_trimmed = true };
    return consume_ranges(&o->offsets, &range, 1, add_origin_key, w);
}

static const struct origin_window *window_at(const struct record_origins *o, int32_t partition,
                                             int64_t offset)
{
    const struct origin_window *w =
        (uint32_t)partition < o->windows_n ? &o->windows[partition] : NULL;
    return w != NULL && offset >= w->first && offset < w->end ? w : NULL;
}

static int order_origin_keys(const void *left, const void *right)
{
    const struct origin_key *a = left, *b = right;
    return (a->offset > b->offset) - (a->offset < b->offset);
}

enum origin record_origins_compare(struct record_origins *o, int32_t partition, int64_t offset,
                                   struct slice key)
{
    if (o->is_unreadable || offset < 0 ||
        (o->windows != NULL && (uint32_t)partition >= o->windows_n))
        return ORIGIN_UNKNOWN;
    if (window_at(o, partition, offset) == NULL) {
        struct quiet quiet;
        struct arena outer = scratch_begin(o->cli);
        quiet_begin(&quiet, o->cli);
        o->is_unreadable = read_origin_window(o, partition, offset) != CLI_DONE;
        quiet_end(&quiet, o->cli);
        scratch_end(o->cli, outer);
    }
    const struct origin_window *w = window_at(o, partition, offset);
    if (w == NULL || w->keys.n == 0) return ORIGIN_UNKNOWN;
    const struct origin_key *found = bsearch(&(struct origin_key){ .offset = offset }, w->keys.at,
                                             w->keys.n, sizeof *found, order_origin_keys);
    if (found == NULL) return ORIGIN_UNKNOWN;
    return found->digest == digest_of_key(key) ? ORIGIN_SAME_KEY : ORIGIN_OTHER_KEY;
}

void record_origins_forget(struct record_origins *o)
{
    if (o->windows == NULL) return;
    for (uint32_t i = 0; i < o->windows_n; i++) ARRAY_FREE(&o->windows[i].keys);
    free(o->windows);
    offsets_close(&o->offsets);
    o->windows = NULL;
    o->windows_n = 0;
}
