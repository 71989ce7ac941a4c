/* This runs for every record that a broker accepts, so it does not use struct reader, whose state
 * lives in memory. scan_fields is compiled twice:
 *
 * - scan_inner_records takes the records that end at least SLACK_BYTES before their chunk does. It
 *   makes no calls, and checks its position only where it skips bytes and at the end of a record.
 * - scan_any_record takes each record at which that loop stops. It checks every byte's position, and
 *   can move on to the next chunk. */
#include "proto/record_scan.h"

#include <string.h>

#define STEP static inline __attribute__((always_inline))
#define RARELY(condition) __builtin_expect(!!(condition), 0)

struct cursor {
    const uint8_t *at, *end;
    const struct record_chunks *chunks; /* NULL: `end` is a record's, and SLACK_BYTES follow it */
    uint64_t end_position;              /* of `end`, among the bytes of all chunks */
};

struct fields {
    uint8_t attributes;
    uint64_t timestamp_delta, offset_delta, key_length; /* zigzag encoded */
    bool has_own_header;
};

enum { ZIGZAG_NULL = 1 }; /* the length -1 */
/* At most 36 bytes lie between two checks: the attributes, a varlong and five varints. */
enum { SLACK_BYTES = 40 };

STEP int64_t unzigzag(uint64_t zigzag)
{
    return (int64_t)(zigzag >> 1 ^ (UINT64_C(0) - (zigzag & 1)));
}

STEP uint64_t position_of(const struct cursor *c)
{
    return c->end_position - (uint64_t)(c->end - c->at);
}

STEP bool next_chunk(struct cursor *c)
{
    if (c->chunks->next == NULL) return false;
    struct slice chunk = c->chunks->next(c->chunks->arg);
    if (chunk.n == 0) return false;
    c->at = chunk.at;
    c->end = chunk.at + chunk.n;
    c->end_position += chunk.n;
    return true;
}

STEP bool take_byte(struct cursor *c, uint8_t *out)
{
    if (c->chunks != NULL && c->at == c->end && !next_chunk(c)) return false;
    *out = *c->at++;
    return true;
}

/* As in struct reader, bits beyond the type are an error. */
STEP bool take_varint(struct cursor *c, unsigned bits, uint64_t *zigzag)
{
    uint8_t byte;
    if (!take_byte(c, &byte)) return false;
    *zigzag = byte;
#pragma GCC unroll 9
    for (unsigned shift = 7; shift < bits; shift += 7) {
        if (byte < 0x80) return true;
        if (!take_byte(c, &byte) || (bits - shift < 7 && byte >> (bits - shift) != 0)) return false;
        *zigzag += ((uint64_t)byte - 1) << shift; /* The 1 cancels the previous byte's high bit. */
    }
    return true;
}

STEP bool take_count(struct cursor *c, uint64_t *n)
{
    uint64_t zigzag;
    if (!take_varint(c, 32, &zigzag) || RARELY(zigzag & 1)) return false;
    *n = zigzag >> 1;
    return true;
}

STEP bool skip(struct cursor *c, uint64_t n)
{
    while (RARELY((int64_t)n > c->end - c->at)) {
        n -= (uint64_t)(c->end - c->at);
        if (c->chunks == NULL || !next_chunk(c)) return false;
    }
    c->at += n;
    return true;
}

STEP bool skip_nullable(struct cursor *c, uint64_t *zigzag_length)
{
    if (!take_varint(c, 32, zigzag_length)) return false;
    return *zigzag_length & 1 ? *zigzag_length == ZIGZAG_NULL : skip(c, *zigzag_length >> 1);
}

STEP bool skip_header_key(struct cursor *c, uint64_t n, struct fields *f)
{
    static const char prefix[] = "flotilla-";
    enum { PREFIX_BYTES = sizeof prefix - 1 };
    if (n < PREFIX_BYTES) return skip(c, n);
    if (c->chunks == NULL) {
        if (!skip(c, n)) return false;
        if (RARELY(memcmp(c->at - n, prefix, PREFIX_BYTES) == 0)) f->has_own_header = true;
        return true;
    }
    uint8_t start[PREFIX_BYTES];
    for (size_t i = 0; i < PREFIX_BYTES; i++)
        if (!take_byte(c, &start[i])) return false;
    f->has_own_header |= memcmp(start, prefix, PREFIX_BYTES) == 0;
    return skip(c, n - PREFIX_BYTES);
}

STEP bool scan_fields(struct cursor *c, struct fields *f)
{
    uint64_t n, headers_n;
    f->has_own_header = false;
    if (!take_byte(c, &f->attributes) || !take_varint(c, 64, &f->timestamp_delta) ||
        !take_varint(c, 32, &f->offset_delta) || !skip_nullable(c, &f->key_length) ||
        !skip_nullable(c, &n) || !take_count(c, &headers_n))
        return false;
    for (; headers_n > 0; headers_n--)
        if (!take_count(c, &n) || !skip_header_key(c, n, f) || !skip_nullable(c, &n)) return false;
    return true;
}

struct totals {
    uint64_t records_n, record_bytes_max;
    int64_t min_delta_ms, max_delta_ms;
    bool has_null_key, has_own_header;
};

STEP void add_record(struct totals *t, const struct fields *f, uint64_t size_bytes)
{
    int64_t delta_ms = unzigzag(f->timestamp_delta);
    if (delta_ms < t->min_delta_ms) t->min_delta_ms = delta_ms;
    if (delta_ms > t->max_delta_ms) t->max_delta_ms = delta_ms;
    if (size_bytes > t->record_bytes_max) t->record_bytes_max = size_bytes;
    if (f->key_length == ZIGZAG_NULL) t->has_null_key = true;
    if (f->has_own_header) t->has_own_header = true;
    t->records_n++;
}

/* Returns the start of the first record that it leaves. That may also be an unusual or a surplus one. */
static __attribute__((noinline)) const uint8_t *
scan_inner_records(const uint8_t *at, const uint8_t *end, uint64_t count, struct totals *totals)
{
    struct totals t = *totals;
    while (t.records_n < count && end - at > SLACK_BYTES) {
        struct cursor c = { .at = at };
        struct fields f;
        uint64_t size_bytes;
        if (RARELY(!take_count(&c, &size_bytes) || (int64_t)size_bytes > end - c.at - SLACK_BYTES))
            break;
        c.end = c.at + size_bytes;
        if (RARELY(!scan_fields(&c, &f) || c.at != c.end || f.attributes != 0 ||
                   f.offset_delta != t.records_n << 1))
            break;
        add_record(&t, &f, size_bytes);
        at = c.end;
    }
    *totals = t;
    return at;
}

static bool scan_any_record(struct cursor *c, struct fields *f, struct totals *t)
{
    uint64_t size_bytes;
    if (!take_count(c, &size_bytes)) return false;
    uint64_t end_position = position_of(c) + size_bytes;
    if (!scan_fields(c, f) || position_of(c) != end_position) return false;
    add_record(t, f, size_bytes);
    return true;
}

bool record_scan(const struct record_batch *batch, struct record_chunks chunks,
                 struct record_summary *out)
{
    struct slice first = chunks.first.n > 0 ? chunks.first : slice_of("", 0);
    struct cursor c = { first.at, first.at + first.n, &chunks, first.n };
    struct totals t = { .min_delta_ms = INT64_MAX, .max_delta_ms = INT64_MIN };
    *out = (struct record_summary){ .has_consecutive_offsets = true };
    for (;;) {
        c.at = scan_inner_records(c.at, c.end, (uint64_t)batch->count, &t);
        if (t.records_n == (uint64_t)batch->count) break;
        int64_t index = (int64_t)t.records_n;
        struct fields f;
        if (!scan_any_record(&c, &f, &t)) return false;
        int64_t offset_delta = unzigzag(f.offset_delta);
        if (offset_delta < 0 || offset_delta > batch->last_offset_delta) return false;
        out->has_consecutive_offsets &= offset_delta == index;
        out->attribute_bits |= f.attributes;
    }
    out->size_bytes = c.end_position;
    out->record_bytes_max = (uint32_t)t.record_bytes_max;
    out->has_null_key = t.has_null_key;
    out->has_own_header = t.has_own_header;
    int64_t base_ms = batch->base_timestamp_ms;
    return c.at == c.end && !next_chunk(&c) &&
           !__builtin_add_overflow(base_ms, t.min_delta_ms, &out->min_timestamp_ms) &&
           !__builtin_add_overflow(base_ms, t.max_delta_ms, &out->max_timestamp_ms);
}
