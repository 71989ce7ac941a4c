/* The two sides are merged by offset. Equal batches are skipped without being decompressed, and all
 * others are compared record by record.
 *
 * The sides of a compacted topic are cleaned at different times, so a record that only one of them has
 * is no difference yet. They must agree on the latest value of its key:
 *
 * 1. The merge remembers the key as a suspect, until both sides have a later record with that key.
 * 2. If suspects remain, the records beyond the compared range are read. A key there is cleared, since
 *    that record allowed a cleaner to remove the earlier ones.
 * 3. If suspects still remain, the range is read again to find each side's latest value of them.
 * 4. Step 2 is repeated, because a cleaner may have run during step 3. A suspect then differs unless
 *    both sides have the same latest record, or neither has a value.
 *
 * If the suspects do not fit into memory, only those in a range of fingerprints are kept. The four steps
 * are then repeated for the remaining fingerprints. */
#include "controller/cli/commands/mirror/comparison.h"

#include <inttypes.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/base/hash_table.h"
#include "common/base/order.h"
#include "common/compress/decompress.h"
#include "proto/record.h"
#include "proto/transaction_filter.h"
#include "proto/txn_marker.h"

enum { BATCH_MAGIC_AT = 16 }; /* only the offset, the length and the leader epoch come before it */

/* The end of a range that the next response will give. */
#define END_UNKNOWN INT64_MAX

enum pass { PASS_MERGE, PASS_TAIL, PASS_LATEST, PASS_LAST_TAIL, PASS_DONE };

/* The committed data batches of one side in [from, end). */
struct stream {
    int64_t from, end, fetch_offset;
    ARRAY_OF(uint8_t) buffer; /* whole batches */
    size_t position;          /* of `batch` in the buffer */
    struct record_batch batch;
    bool is_open; /* `record` is the batch's next record in the range */
    struct decompressed plain;
    struct record_iterator records;
    struct record record;
};

struct suspect {
    struct fingerprint key;
    int64_t value_offset[SIDES]; /* of the latest record; -1: none, or a tombstone */
    UT_hash_handle hh;
};

struct comparison {
    struct comparison_opts opts;
    enum pass pass;
    struct stream streams[SIDES];
    struct suspect *suspects;
    uint64_t print_min, print_max; /* of the fingerprints' high halves that may become suspects */
    struct resume_point last_equal;
    struct comparison_result result;
};

static void tally(struct offset_tally *t, int64_t offset)
{
    if (t->count++ == 0 || offset < t->first_offset) t->first_offset = offset;
}

static void fail_unreadable(struct comparison *c, enum side side, int64_t offset, const char *why)
{
    err_set(&c->result.failure, "cannot read offset %" PRId64 " %s: %s", offset,
            side == SIDE_SOURCE ? "at the source" : "of the copy", why);
    c->pass = PASS_DONE;
}

/* ---- streams ---- */

static bool has_batch(const struct stream *s)
{
    return s->position < s->buffer.n;
}

static bool needs_fetch(const struct stream *s)
{
    return !has_batch(s) && s->fetch_offset < s->end;
}

static void view_batch(struct stream *s)
{
    if (!has_batch(s)) return;
    struct slice rest = slice_of(s->buffer.at + s->position, s->buffer.n - s->position);
    enum status status = record_batch_view(rest, &s->batch);
    ASSERT(status == STATUS_OK);
}

static void close_batch(struct stream *s)
{
    decompressed_close(&s->plain);
    s->is_open = false;
}

static void next_batch(struct stream *s)
{
    close_batch(s);
    s->position += s->batch.bytes.n;
    view_batch(s);
}

static void stream_restart(struct stream *s, int64_t from, int64_t end)
{
    close_batch(s);
    s->position = s->buffer.n = 0;
    s->fetch_offset = s->from = from;
    s->end = end;
}

static void next_record(struct comparison *c, enum side side)
{
    struct stream *s = &c->streams[side];
    while (record_next(&s->records, &s->record)) {
        if (s->record.offset < s->from || s->record.offset >= s->end) continue;
        s->from = s->record.offset + 1;
        return;
    }
    if (s->records.status != STATUS_OK)
        fail_unreadable(c, side, s->batch.base_offset, "the batch's records are malformed");
    next_batch(s);
}

static void open_batch(struct comparison *c, enum side side)
{
    struct stream *s = &c->streams[side];
    enum status status = decompress(record_batch_codec(&s->batch), s->batch.records,
                                    DECOMPRESS_BYTES_MAX, &s->plain);
    if (status != STATUS_OK) {
        fail_unreadable(c, side, s->batch.base_offset, status_text(status));
        return;
    }
    s->is_open = true;
    record_iterator_init(&s->records, &s->batch, s->plain.bytes);
    next_record(c, side);
}

/* ---- suspects ---- */

/* A fingerprint is a keyed hash already, so the table does not hash it again. */
static struct suspect *suspect_of_print(const struct comparison *c, struct fingerprint print)
{
    struct suspect *found = NULL;
    HASH_FIND_BYHASHVALUE(hh, c->suspects, &print, sizeof print, (unsigned)print.low, found);
    return found;
}

static struct suspect *suspect_find(const struct comparison *c, struct slice key)
{
    if (c->suspects == NULL || slice_is_null(key)) return NULL;
    return suspect_of_print(c, siphash(&c->opts.secret, key));
}

static void suspect_clear(struct comparison *c, struct suspect *s)
{
    if (s == NULL) return;
    HASH_DEL(c->suspects, s);
    free(s);
    *c->opts.keys_left += 1;
}

/* Leaves a quarter of the fingerprints to a repetition. */
static void narrow_suspects(struct comparison *c)
{
    struct suspect *s, *next;
    ASSERT(c->suspects != NULL && c->print_max > c->print_min);
    c->print_max -= (c->print_max - c->print_min) / 4 + 1;
    HASH_ITER(hh, c->suspects, s, next)
    {
        if (s->key.high > c->print_max) suspect_clear(c, s);
    }
}

/* A cleaner drops records without a key, so they are never suspects. */
static void suspect_add(struct comparison *c, struct slice key)
{
    if (slice_is_null(key)) return;
    struct fingerprint print = siphash(&c->opts.secret, key);
    if (print.high < c->print_min || suspect_of_print(c, print) != NULL) return;
    while (*c->opts.keys_left == 0 && print.high <= c->print_max) narrow_suspects(c);
    if (print.high > c->print_max) return;
    struct suspect *s = malloc(sizeof *s);
    ASSERT(s != NULL);
    *s = (struct suspect){ .key = print, .value_offset = { -1, -1 } };
    HASH_ADD_BYHASHVALUE(hh, c->suspects, key, sizeof s->key, (unsigned)print.low, s);
    *c->opts.keys_left -= 1;
}

/* A repetition counts nothing again. */
static bool is_repetition(const struct comparison *c)
{
    return c->print_min > 0;
}

static bool waits_for_keys(const struct comparison *c)
{
    return c->opts.is_compacted && c->pass == PASS_MERGE && c->opts.keys_reserved > 0 &&
           *c->opts.keys_left <= c->opts.keys_reserved;
}

/* ---- records ---- */

enum { ABSENT_RANGES_MAX = 1 << 20 };

static bool field_equal(struct slice a, struct slice b)
{
    return slice_is_null(a) == slice_is_null(b) && slice_equal(a, b);
}

static bool record_equal(const struct record *a, const struct record *b)
{
    return a->timestamp_ms == b->timestamp_ms && field_equal(a->key, b->key) &&
           field_equal(a->value, b->value) && slice_equal(a->headers, b->headers);
}

static void count_equal(struct comparison *c, int64_t first_offset, int64_t records)
{
    if (is_repetition(c)) return;
    c->last_equal = (struct resume_point){ first_offset, c->result.records };
    c->result.records += records;
    if (c->result.absent.n > 0) return;
    if (c->suspects == NULL && c->print_max == UINT64_MAX) c->result.resume = c->last_equal;
}

static void merge_source_only(struct comparison *c, const struct record *r)
{
    if (r->offset >= c->opts.end[SIDE_LOCAL]) {
        c->result.uncopied_offset = c->opts.end[SIDE_SOURCE] = r->offset;
        stream_restart(&c->streams[SIDE_SOURCE], r->offset, r->offset);
    } else if (c->opts.is_compacted) {
        suspect_add(c, r->key);
    } else if (c->opts.lists_absent && c->result.absent.n < ABSENT_RANGES_MAX) {
        offset_set_append(&c->result.absent, (uint64_t)r->offset, (uint64_t)r->offset + 1);
    } else if (c->opts.lists_absent || !c->opts.may_discard[SIDE_LOCAL]) {
        tally(&c->result.missing, r->offset);
    }
}

/* One of the records may be NULL. */
static void merge(struct comparison *c, const struct record *source, const struct record *local)
{
    if (source != NULL && local != NULL) {
        if (record_equal(source, local))
            count_equal(c, source->offset, 1);
        else if (!is_repetition(c))
            tally(&c->result.changed, source->offset);
        suspect_clear(c, suspect_find(c, source->key));
    } else if ((source != NULL ? source : local)->offset < c->opts.start[SIDE_SOURCE]) {
        return;
    } else if (source != NULL) {
        merge_source_only(c, source);
    } else if (c->opts.is_compacted) {
        suspect_add(c, local->key);
    } else if (!c->opts.may_discard[SIDE_SOURCE]) {
        tally(&c->result.extra, local->offset);
    }
}

static void examine_key(struct comparison *c, enum side side, const struct record *r)
{
    struct suspect *s = suspect_find(c, r->key);
    if (c->pass != PASS_LATEST)
        suspect_clear(c, s);
    else if (s != NULL)
        s->value_offset[side] = slice_is_null(r->value) ? -1 : r->offset;
}

/* Takes the record with the lowest offset from each side that has it. */
static void step_records(struct comparison *c)
{
    const struct record *heads[SIDES] = { NULL, NULL };
    int64_t lowest = INT64_MAX;
    for (enum side side = 0; side < SIDES; side++)
        if (c->streams[side].is_open && c->streams[side].record.offset < lowest)
            lowest = c->streams[side].record.offset;
    for (enum side side = 0; side < SIDES; side++)
        if (c->streams[side].is_open && c->streams[side].record.offset == lowest)
            heads[side] = &c->streams[side].record;
    ASSERT(heads[SIDE_SOURCE] != NULL || heads[SIDE_LOCAL] != NULL);
    bool is_merging = c->pass == PASS_MERGE;
    if (is_merging) merge(c, heads[SIDE_SOURCE], heads[SIDE_LOCAL]);
    for (enum side side = 0; side < SIDES; side++) {
        if (heads[side] == NULL || !c->streams[side].is_open) continue;
        if (!is_merging) examine_key(c, side, heads[side]);
        next_record(c, side);
    }
}

static bool is_batch_whole(const struct stream *s)
{
    return has_batch(s) && !s->is_open && s->batch.base_offset >= s->from &&
           record_batch_offset_end(&s->batch) <= s->end;
}

static bool skip_equal_batches(struct comparison *c)
{
    struct stream *source = &c->streams[SIDE_SOURCE], *local = &c->streams[SIDE_LOCAL];
    struct slice a = source->batch.bytes, b = local->batch.bytes;
    if (c->suspects != NULL || !is_batch_whole(source) || !is_batch_whole(local) ||
        source->batch.base_offset != local->batch.base_offset || a.n != b.n ||
        memcmp(a.at + BATCH_MAGIC_AT, b.at + BATCH_MAGIC_AT, a.n - BATCH_MAGIC_AT) != 0)
        return false;
    count_equal(c, source->batch.base_offset, source->batch.count);
    next_batch(source);
    next_batch(local);
    return true;
}

/* ---- passes ---- */

static void begin_pass(struct comparison *c, enum pass pass)
{
    const int64_t *start = c->opts.start;
    c->pass = pass;
    for (enum side side = 0; side < SIDES; side++) {
        int64_t from = max_i64(start[side], start[SIDE_SOURCE]);
        if (pass == PASS_MERGE) from = max_i64(from, c->opts.resume_offset);
        if (pass == PASS_MERGE || pass == PASS_LATEST)
            stream_restart(&c->streams[side], from, c->opts.end[side]);
        else
            stream_restart(&c->streams[side], max_i64(start[side], c->opts.end[side]), END_UNKNOWN);
    }
}

static void finish(struct comparison *c)
{
    for (const struct suspect *s = c->suspects; s != NULL; s = s->hh.next) {
        int64_t latest = max_i64(s->value_offset[SIDE_SOURCE], s->value_offset[SIDE_LOCAL]);
        if (s->value_offset[SIDE_SOURCE] != s->value_offset[SIDE_LOCAL] &&
            latest >= c->opts.start[SIDE_SOURCE])
            tally(&c->result.stale, latest);
    }
    while (c->suspects != NULL) suspect_clear(c, c->suspects);
    if (c->print_max == UINT64_MAX) {
        c->pass = PASS_DONE;
        c->result.resume = c->last_equal;
        return;
    }
    c->print_min = c->print_max + 1;
    c->print_max = UINT64_MAX;
    begin_pass(c, PASS_MERGE);
}

static void advance(struct comparison *c)
{
    struct stream *source = &c->streams[SIDE_SOURCE], *local = &c->streams[SIDE_LOCAL];
    while (c->pass != PASS_DONE) {
        bool is_pass_over = c->pass != PASS_MERGE && c->suspects == NULL;
        if (!is_pass_over && (needs_fetch(source) || needs_fetch(local))) return;
        if (is_pass_over || (!has_batch(source) && !has_batch(local))) {
            if (c->suspects == NULL || c->pass == PASS_LAST_TAIL)
                finish(c);
            else
                begin_pass(c, c->pass + 1);
        } else if (skip_equal_batches(c)) {
            continue;
        } else if (waits_for_keys(c)) {
            return;
        } else if (has_batch(source) && !source->is_open) {
            open_batch(c, SIDE_SOURCE);
        } else if (has_batch(local) && !local->is_open) {
            open_batch(c, SIDE_LOCAL);
        } else {
            step_records(c);
        }
    }
}

/* ---- the interface ---- */

struct comparison *comparison_new(const struct comparison_opts *opts)
{
    ASSERT(opts->end[SIDE_LOCAL] <= opts->end[SIDE_SOURCE]);
    struct comparison *c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    c->opts = *opts;
    c->result.uncopied_offset = -1;
    c->result.resume.offset = c->last_equal.offset = -1;
    c->print_max = UINT64_MAX;
    begin_pass(c, PASS_MERGE);
    advance(c);
    return c;
}

void comparison_free(struct comparison *c)
{
    if (c == NULL) return;
    offset_set_close(&c->result.absent);
    while (c->suspects != NULL) suspect_clear(c, c->suspects);
    for (enum side side = 0; side < SIDES; side++) {
        close_batch(&c->streams[side]);
        ARRAY_FREE(&c->streams[side].buffer);
    }
    free(c);
}

bool comparison_wants(const struct comparison *c, enum side side, int64_t *fetch_offset)
{
    *fetch_offset = c->streams[side].fetch_offset;
    return c->pass != PASS_DONE && needs_fetch(&c->streams[side]);
}

bool comparison_expects_records(const struct comparison *c, enum side side)
{
    return c->streams[side].end != END_UNKNOWN;
}

bool comparison_has_records(const struct comparison *c, enum side side)
{
    return has_batch(&c->streams[side]);
}

void comparison_continue(struct comparison *c, size_t keys_reserved)
{
    c->opts.keys_reserved = keys_reserved;
    advance(c);
}

static const char *fault_of(struct slice bytes, struct record_batch *batch)
{
    if (bytes.at[BATCH_MAGIC_AT] != BATCH_MAGIC_KAFKA) return "it is not in record format 2";
    if (record_batch_view(bytes, batch) != STATUS_OK || batch->base_offset < 0 ||
        batch->base_offset > INT64_MAX / 2 || batch->last_offset_delta < 0 || batch->count < 0)
        return "the batch's header is malformed";
    return record_batch_crc_holds(batch) ? NULL : "the batch's checksum is wrong";
}

static void keep_batch(struct stream *s, struct slice batch)
{
    ARRAY_RESERVE(&s->buffer, s->buffer.n + batch.n);
    memcpy(s->buffer.at + s->buffer.n, batch.at, batch.n);
    s->buffer.n += batch.n;
}

bool comparison_feed(struct comparison *c, enum side side, const struct fetch_partition_result *p)
{
    struct stream *s = &c->streams[side];
    struct slice bytes = records_piece(&p->records).slice;
    struct transaction_filter filter = transaction_filter_of(p->aborted_transactions);
    int64_t wanted;
    if (!comparison_wants(c, side, &wanted)) return false;
    if (s->end == END_UNKNOWN) s->end = p->last_stable_offset;
    s->position = s->buffer.n = 0;
    while (bytes.n > BATCH_MAGIC_AT && s->fetch_offset < s->end) {
        struct record_batch batch;
        uint32_t size_bytes;
        if (record_batch_size(bytes, &size_bytes) == STATUS_OK && size_bytes > bytes.n) break;
        const char *fault = fault_of(bytes, &batch);
        if (fault != NULL) {
            fail_unreadable(c, side, s->fetch_offset, fault);
            return true;
        }
        bool is_aborted = transaction_filter_is_aborted(&filter, &batch);
        bool is_new = record_batch_offset_end(&batch) > s->fetch_offset;
        if (is_new && !is_aborted && !record_batch_is_marker(&batch) && batch.count > 0)
            keep_batch(s, batch.bytes);
        if (is_new) s->fetch_offset = record_batch_offset_end(&batch);
        bytes = slice_of(bytes.at + batch.bytes.n, bytes.n - batch.bytes.n);
    }
    bool has_progressed = s->fetch_offset > wanted || s->fetch_offset >= s->end;
    if (side == SIDE_SOURCE && c->pass == PASS_MERGE && !is_repetition(c))
        c->result.bytes += (int64_t)s->buffer.n;
    view_batch(s);
    advance(c);
    return has_progressed;
}

void comparison_feed_end(struct comparison *c, enum side side)
{
    c->streams[side].end = c->streams[side].fetch_offset;
    advance(c);
}

void comparison_set_starts(struct comparison *c, const int64_t start[SIDES])
{
    for (enum side side = 0; side < SIDES; side++) {
        struct stream *s = &c->streams[side];
        c->opts.start[side] = max_i64(c->opts.start[side], start[side]);
        s->fetch_offset = max_i64(s->fetch_offset, start[side]);
    }
    advance(c);
}

bool comparison_is_done(const struct comparison *c)
{
    return c->pass == PASS_DONE;
}

const struct comparison_result *comparison_result(const struct comparison *c)
{
    return &c->result;
}

void comparison_excuse(struct comparison *c, int64_t start, const struct offset_set *discarded)
{
    uint64_t end = offset_set_end(&c->result.absent);
    struct offset_set fine = offset_set_complement(&c->result.absent, 0, end);
    offset_set_add_all(&fine, discarded);
    struct offset_set missing = offset_set_complement(&fine, (uint64_t)start, end);
    if (missing.n > 0) {
        tally(&c->result.missing, (int64_t)missing.at->first);
        c->result.missing.count += (int64_t)offset_set_count(&missing, 0, end) - 1;
    }
    offset_set_close(&missing);
    offset_set_close(&fine);
    offset_set_close(&c->result.absent);
}

bool comparison_differs(const struct comparison *c)
{
    const struct comparison_result *r = &c->result;
    return r->missing.count + r->extra.count + r->changed.count + r->stale.count > 0;
}
