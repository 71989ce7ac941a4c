/* wire -- Kafka's primitive types as bytes, both ways. The generated codecs are lists of these.
 *
 * reader   over borrowed bytes. The first error sticks: every later read answers zero or null and
 *          moves nothing, so decoding reads as a list of fields and is checked once at the end.
 *          Strings and bytes are slices of the input; nothing is copied. A reader made of a piece
 *          remembers the buf, so that records can be kept by reference.
 * writer   a growing list of blocks that never move; records are spliced in by reference. What it
 *          has written becomes a struct message: pieces for writev, one reference each.
 * bounds   a count or length from the wire never sizes an allocation: a count is at most what the
 *          remaining bytes can hold, arrays grow from ARRAY_ROOM_FIRST, an arena bounds the sum.
 * form     classic: int16 and int32 lengths, -1 is null. Compact (KIP-482): unsigned varint of
 *          length + 1, 0 is null, and every struct ends with tagged fields. */
#ifndef FLOTILLA_PROTO_WIRE_H
#define FLOTILLA_PROTO_WIRE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/arena.h"
#include "common/base/buf.h"
#include "common/base/slice.h"
#include "common/base/status.h"
#include "common/base/uuid.h"

enum wire_form { WIRE_CLASSIC, WIRE_COMPACT };

/* A "version" that no version reaches: flexible-from of an API that is never flexible. */
#define WIRE_NEVER INT16_MAX

enum { ARRAY_ROOM_FIRST = 1000 };

/* Arrays of plain elements. Zeroed = empty; is_null is looked at only where null is allowed. */
struct int8_array {
    int8_t *at;
    uint32_t n;
    bool is_null;
};
struct int16_array {
    int16_t *at;
    uint32_t n;
    bool is_null;
};
struct int32_array {
    int32_t *at;
    uint32_t n;
    bool is_null;
};
struct int64_array {
    int64_t *at;
    uint32_t n;
    bool is_null;
};
struct uint64_array {
    uint64_t *at;
    uint32_t n;
    bool is_null;
};
struct uuid_array {
    struct uuid *at;
    uint32_t n;
    bool is_null;
};
struct string_array {
    struct slice *at;
    uint32_t n;
    bool is_null;
};

/* Record batches back to back, in pieces. Decoded: at most one piece, whose buf is the reader's
 * (borrowed: take buf_ref to keep it; NULL if the reader had none). To encode: any number; the
 * writer takes its own references, and copies pieces that have no buf. Zeroed = empty. */
struct records {
    struct piece *at;
    uint32_t n;
    bool is_null;
};

/* The only piece of decoded records; an empty slice if there is none. */
struct piece records_piece(const struct records *records);
size_t records_size_bytes(const struct records *records);
/* Records of one piece, which stays the caller's to keep valid. */
static inline struct records records_of(struct piece *piece)
{
    return (struct records){ .at = piece, .n = 1 };
}

/* ---- reader ---------------------------------------------------------------------------------- */

struct reader {
    enum status status; /* OK, MALFORMED, TOO_BIG, UNSUPPORTED_VERSION: the first that happened */
    /* private */
    const uint8_t *at, *end;
    struct buf *buf; /* that the bytes lie in; borrowed; may be NULL */
};

struct reader reader_of(struct slice bytes);
struct reader reader_of_piece(struct piece bytes);
static inline bool reader_ok(const struct reader *r)
{
    return r->status == STATUS_OK;
}
static inline size_t reader_left(const struct reader *r)
{
    return (size_t)(r->end - r->at);
}
/* OK only if nothing failed and nothing is left: short, overlong and trailing bytes alike. */
enum status reader_done(const struct reader *r);
/* Keeps the first error. */
void reader_fail(struct reader *r, enum status status);

bool read_bool(struct reader *r);
int8_t read_int8(struct reader *r);
int16_t read_int16(struct reader *r);
int32_t read_int32(struct reader *r);
int64_t read_int64(struct reader *r);
uint8_t read_uint8(struct reader *r);
uint16_t read_uint16(struct reader *r);
uint32_t read_uint32(struct reader *r);
uint64_t read_uint64(struct reader *r);
double read_float64(struct reader *r);
struct uuid read_uuid(struct reader *r);
uint32_t read_uvarint(struct reader *r);
int32_t read_varint(struct reader *r);  /* zigzag */
int64_t read_varlong(struct reader *r); /* zigzag */
/* Exactly n bytes as they are. */
struct slice read_raw(struct reader *r, size_t n);
/* The same with the reader's buf, borrowed. */
struct piece read_piece(struct reader *r, size_t n);
/* All that is left. */
struct slice read_rest(struct reader *r);

struct slice read_string(struct reader *r, enum wire_form form);
struct slice read_nullable_string(struct reader *r, enum wire_form form);
struct slice read_bytes(struct reader *r, enum wire_form form);
struct slice read_nullable_bytes(struct reader *r, enum wire_form form);
struct records read_records(struct reader *r, enum wire_form form, struct arena *a);
struct records read_nullable_records(struct reader *r, enum wire_form form, struct arena *a);

/* Elements that follow, each at least element_bytes_min (> 0) long. */
uint32_t read_count(struct reader *r, enum wire_form form, size_t element_bytes_min);
/* The same; null sets *is_null and answers 0. */
uint32_t read_nullable_count(struct reader *r, enum wire_form form, size_t element_bytes_min,
                             bool *is_null);
/* The array with room for element i (zeroed) of count: at itself, or a larger copy. NULL once the
 * reader has failed, or when the arena is full (which fails the reader: TOO_BIG). */
void *reader_room(struct reader *r, struct arena *a, void *at, uint32_t i, uint32_t count,
                  size_t element_bytes);

struct int8_array read_int8_array(struct reader *r, enum wire_form form, struct arena *a);
struct int16_array read_int16_array(struct reader *r, enum wire_form form, struct arena *a);
struct int32_array read_int32_array(struct reader *r, enum wire_form form, struct arena *a);
struct int64_array read_int64_array(struct reader *r, enum wire_form form, struct arena *a);
struct uint64_array read_uint64_array(struct reader *r, enum wire_form form, struct arena *a);
struct uuid_array read_uuid_array(struct reader *r, enum wire_form form, struct arena *a);
struct string_array read_string_array(struct reader *r, enum wire_form form, struct arena *a);
struct int32_array read_nullable_int32_array(struct reader *r, enum wire_form form,
                                             struct arena *a);
struct string_array read_nullable_string_array(struct reader *r, enum wire_form form,
                                               struct arena *a);

/* Tagged fields: read_tag_count, then that often read_tag, which answers the tag and a reader over
 * exactly its bytes; a known field is decoded from that and ended with reader_end_tag, an unknown
 * one is left alone. */
uint32_t read_tag_count(struct reader *r);
uint32_t read_tag(struct reader *r, struct reader *field);
void reader_end_tag(struct reader *r, const struct reader *field);
void read_unknown_tags(struct reader *r);

/* ---- writer ---------------------------------------------------------------------------------- */

/* What a writer wrote, ready for writev. Holds one reference per piece. */
struct message {
    struct piece *at;
    uint32_t n;
    size_t size_bytes;
};

void message_close(struct message *m);
/* One buf with all of it. */
struct buf *message_flatten(const struct message *m, struct account *account);

struct writer {
    enum status status; /* OK, TOO_BIG, UNSUPPORTED_VERSION; the first that happened */
    size_t size_bytes;  /* written so far */
    size_t bytes_max;   /* beyond: TOO_BIG, and nothing more is kept; no bound unless it is set */
    /* private */
    struct account *account;
    struct message message; /* closed chunks */
    uint32_t capacity;
    struct buf *block; /* being filled, one reference; NULL before the first byte */
    uint8_t *bytes;    /* those of `block`, or the memory of writer_over */
    size_t chunk_begin, used, block_bytes;
    bool is_counting;
    uint8_t scratch[16];
    uint8_t *throttle_time; /* where write_throttle_time put its value; NULL = nowhere */
};

/* Blocks count against the account (may be NULL). */
void writer_init(struct writer *w, struct account *account);
/* Measures only: keeps no bytes and takes no references. Needs no close. */
struct writer writer_counting(void);
/* Writes into the caller's memory, and allocates nothing. Needs no finish and no close. */
struct writer writer_over(uint8_t *out, size_t size_bytes);
/* Gives up what was written. Fine after writer_finish. */
void writer_close(struct writer *w);
/* Moves everything written to *out and leaves the writer empty; on an error *out is empty too. */
enum status writer_finish(struct writer *w, struct message *out);
/* The same as one buf of exactly that size; NULL on an error (w->status stays). */
struct buf *writer_finish_buf(struct writer *w);
void writer_fail(struct writer *w, enum status status);
/* A place whose bytes are known later. Stays valid while the writer, or its message, lives. */
struct writer_mark {
    uint8_t *at;
    size_t after; /* writer->size_bytes just behind it */
};
struct writer_mark writer_reserve_int32(struct writer *w);
void writer_patch_int32(const struct writer_mark *mark, int32_t value);
/* Writes the number of bytes since the mark into it: the length of a frame. */
void writer_patch_size(struct writer *w, const struct writer_mark *mark);

/* An int32 that writer_raise_throttle_time can change once the size of the response is known. */
void write_throttle_time(struct writer *w, int32_t time_ms);
/* Does nothing if the message has no throttle time, or a longer one. */
void writer_raise_throttle_time(struct writer *w, int32_t time_ms);

void write_bool(struct writer *w, bool value);
void write_int8(struct writer *w, int8_t value);
void write_int16(struct writer *w, int16_t value);
void write_int32(struct writer *w, int32_t value);
void write_int64(struct writer *w, int64_t value);
void write_uint8(struct writer *w, uint8_t value);
void write_uint16(struct writer *w, uint16_t value);
void write_uint32(struct writer *w, uint32_t value);
void write_uint64(struct writer *w, uint64_t value);
void write_float64(struct writer *w, double value);
void write_uuid(struct writer *w, struct uuid value);
void write_uvarint(struct writer *w, uint32_t value);
void write_varint(struct writer *w, int32_t value);
void write_varlong(struct writer *w, int64_t value);
/* Copies the bytes as they are. */
void write_raw(struct writer *w, struct slice bytes);
/* Adds the bytes by reference (small ones are copied: one more iovec costs more). */
void writer_splice(struct writer *w, struct piece bytes);

/* Null where null is not allowed is written as empty. */
void write_string(struct writer *w, enum wire_form form, struct slice value);
void write_nullable_string(struct writer *w, enum wire_form form, struct slice value);
void write_bytes(struct writer *w, enum wire_form form, struct slice value);
void write_nullable_bytes(struct writer *w, enum wire_form form, struct slice value);
void write_records(struct writer *w, enum wire_form form, const struct records *value);
void write_nullable_records(struct writer *w, enum wire_form form, const struct records *value);
void write_count(struct writer *w, enum wire_form form, uint32_t n);
void write_nullable_count(struct writer *w, enum wire_form form, uint32_t n, bool is_null);

void write_int8_array(struct writer *w, enum wire_form form, const struct int8_array *value);
void write_int16_array(struct writer *w, enum wire_form form, const struct int16_array *value);
void write_int32_array(struct writer *w, enum wire_form form, const struct int32_array *value);
void write_int64_array(struct writer *w, enum wire_form form, const struct int64_array *value);
void write_uint64_array(struct writer *w, enum wire_form form, const struct uint64_array *value);
void write_uuid_array(struct writer *w, enum wire_form form, const struct uuid_array *value);
void write_string_array(struct writer *w, enum wire_form form, const struct string_array *value);
void write_nullable_int32_array(struct writer *w, enum wire_form form,
                                const struct int32_array *value);
void write_nullable_string_array(struct writer *w, enum wire_form form,
                                 const struct string_array *value);

/* The head of one tagged field; exactly size_bytes must follow. */
void write_tag(struct writer *w, uint32_t tag, size_t size_bytes);

#endif
