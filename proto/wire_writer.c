#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/base/limits.h"
#include "proto/bytes.h"
#include "proto/wire.h"

enum { BLOCK_BYTES_FIRST = 512, BLOCK_BYTES_MAX = 64 * 1024, SPLICE_BYTES_MIN = 1024 };

void message_close(struct message *m)
{
    for (uint32_t i = 0; i < m->n; i++) buf_unref(m->at[i].buf);
    free(m->at);
    *m = (struct message){ 0 };
}

struct buf *message_flatten(const struct message *m, struct account *account)
{
    struct buf *flat = buf_new(account, m->size_bytes);
    size_t used = 0;
    for (uint32_t i = 0; i < m->n; i++) {
        memcpy(flat->bytes + used, m->at[i].slice.at, m->at[i].slice.n);
        used += m->at[i].slice.n;
    }
    ASSERT(used == m->size_bytes);
    return flat;
}

void writer_init(struct writer *w, struct account *account)
{
    *w = (struct writer){ .account = account, .bytes_max = SIZE_MAX };
}

struct writer writer_counting(void)
{
    return (struct writer){ .is_counting = true, .bytes_max = SIZE_MAX };
}

struct writer writer_over(uint8_t *out, size_t size_bytes)
{
    return (struct writer){ .bytes = out, .block_bytes = size_bytes, .bytes_max = size_bytes };
}

static bool builds_message(const struct writer *w)
{
    return !w->is_counting && (w->bytes == NULL || w->block != NULL);
}

void writer_close(struct writer *w)
{
    message_close(&w->message);
    buf_unref(w->block);
    w->block = NULL;
    w->bytes = w->throttle_time = NULL;
    w->capacity = 0;
    w->size_bytes = w->used = w->chunk_begin = w->block_bytes = 0;
}

void writer_fail(struct writer *w, enum status status)
{
    ASSERT(status != STATUS_OK);
    if (w->status == STATUS_OK) w->status = status;
}

/* Takes over one reference. */
static void chunk_add(struct writer *w, struct buf *take_buf, struct slice bytes)
{
    struct message *m = &w->message;
    if (m->n == w->capacity) {
        w->capacity = w->capacity == 0 ? 4 : 2 * w->capacity;
        ARRAY_RESIZE(m->at, w->capacity);
    }
    m->at[m->n++] = (struct piece){ .buf = take_buf, .slice = bytes };
    m->size_bytes += bytes.n;
}

/* What was written into the block since the last chunk becomes a chunk. */
static void chunk_end(struct writer *w)
{
    if (w->used == w->chunk_begin) return;
    chunk_add(w, buf_ref(w->block),
              slice_of(w->block->bytes + w->chunk_begin, w->used - w->chunk_begin));
    w->chunk_begin = w->used;
}

static void block_start(struct writer *w, size_t size_bytes_min)
{
    chunk_end(w);
    size_t size_bytes = w->block == NULL ? BLOCK_BYTES_FIRST : 2 * w->block->size_bytes;
    if (size_bytes > BLOCK_BYTES_MAX) size_bytes = BLOCK_BYTES_MAX;
    if (size_bytes < size_bytes_min) size_bytes = size_bytes_min;
    buf_unref(w->block);
    w->block = buf_new(w->account, size_bytes);
    w->bytes = w->block->bytes;
    w->block_bytes = size_bytes;
    w->used = w->chunk_begin = 0;
}

static size_t block_left(const struct writer *w)
{
    return w->block_bytes - w->used;
}

/* n more bytes. False: they are counted only, as after an error nobody will read any. */
static bool keeps(struct writer *w, size_t n)
{
    w->size_bytes += n;
    if (w->size_bytes > w->bytes_max) writer_fail(w, STATUS_TOO_BIG);
    return !w->is_counting && w->status == STATUS_OK;
}

/* The address of the next n bytes, in one run. */
static inline uint8_t *place(struct writer *w, size_t n)
{
    if (block_left(w) < n) block_start(w, n);
    uint8_t *at = w->bytes + w->used;
    w->used += n;
    return at;
}

static inline uint8_t *reserve(struct writer *w, size_t n)
{
    ASSERT(n <= sizeof w->scratch);
    return keeps(w, n) ? place(w, n) : w->scratch;
}

enum status writer_finish(struct writer *w, struct message *out)
{
    ASSERT(builds_message(w));
    *out = (struct message){ 0 };
    if (w->status == STATUS_OK) {
        chunk_end(w);
        ASSERT(w->message.size_bytes == w->size_bytes);
        *out = w->message;
        w->message = (struct message){ 0 };
    }
    writer_close(w);
    return w->status;
}

struct buf *writer_finish_buf(struct writer *w)
{
    struct account *account = w->account;
    struct message m;
    if (writer_finish(w, &m) != STATUS_OK) return NULL;
    struct buf *flat = message_flatten(&m, account);
    message_close(&m);
    return flat;
}

struct writer_mark writer_reserve_int32(struct writer *w)
{
    uint8_t *at = reserve(w, 4);
    memset(at, 0, 4);
    return (struct writer_mark){ .at = at, .after = w->size_bytes };
}

void writer_patch_int32(const struct writer_mark *mark, int32_t value)
{
    bytes_put_u32(mark->at, (uint32_t)value);
}

void write_throttle_time(struct writer *w, int32_t time_ms)
{
    w->throttle_time = reserve(w, 4);
    bytes_put_u32(w->throttle_time, (uint32_t)time_ms);
}

void writer_raise_throttle_time(struct writer *w, int32_t time_ms)
{
    if (w->status != STATUS_OK || w->throttle_time == NULL) return;
    if ((int32_t)bytes_get_u32(w->throttle_time) < time_ms)
        bytes_put_u32(w->throttle_time, (uint32_t)time_ms);
}

void writer_patch_size(struct writer *w, const struct writer_mark *mark)
{
    ASSERT(w->size_bytes >= mark->after);
    size_t n = w->size_bytes - mark->after;
    if (n > INT32_MAX)
        writer_fail(w, STATUS_TOO_BIG);
    else
        writer_patch_int32(mark, (int32_t)n);
}

void write_uint8(struct writer *w, uint8_t value)
{
    *reserve(w, 1) = value;
}

void write_uint16(struct writer *w, uint16_t value)
{
    bytes_put_u16(reserve(w, 2), value);
}

void write_uint32(struct writer *w, uint32_t value)
{
    bytes_put_u32(reserve(w, 4), value);
}

void write_uint64(struct writer *w, uint64_t value)
{
    bytes_put_u64(reserve(w, 8), value);
}

void write_bool(struct writer *w, bool value)
{
    write_uint8(w, value ? 1 : 0);
}

void write_int8(struct writer *w, int8_t value)
{
    write_uint8(w, (uint8_t)value);
}

void write_int16(struct writer *w, int16_t value)
{
    write_uint16(w, (uint16_t)value);
}

void write_int32(struct writer *w, int32_t value)
{
    write_uint32(w, (uint32_t)value);
}

void write_int64(struct writer *w, int64_t value)
{
    write_uint64(w, (uint64_t)value);
}

void write_float64(struct writer *w, double value)
{
    uint64_t bits;
    memcpy(&bits, &value, sizeof bits);
    write_uint64(w, bits);
}

void write_uuid(struct writer *w, struct uuid value)
{
    memcpy(reserve(w, sizeof value.bytes), value.bytes, sizeof value.bytes);
}

static void write_varbits(struct writer *w, uint64_t value)
{
    for (; value >= 0x80; value >>= 7) write_uint8(w, (uint8_t)(value | 0x80));
    write_uint8(w, (uint8_t)value);
}

void write_uvarint(struct writer *w, uint32_t value)
{
    write_varbits(w, value);
}

void write_varint(struct writer *w, int32_t value)
{
    write_varbits(w, (uint32_t)value << 1 ^ (uint32_t)(value >> 31));
}

void write_varlong(struct writer *w, int64_t value)
{
    write_varbits(w, (uint64_t)value << 1 ^ (uint64_t)(value >> 63));
}

void write_raw(struct writer *w, struct slice bytes)
{
    if (!keeps(w, bytes.n) || bytes.n == 0) return;
    size_t fits = block_left(w) < bytes.n ? block_left(w) : bytes.n;
    if (fits > 0) memcpy(place(w, fits), bytes.at, fits);
    if (fits < bytes.n) memcpy(place(w, bytes.n - fits), bytes.at + fits, bytes.n - fits);
}

void writer_splice(struct writer *w, struct piece bytes)
{
    if (!builds_message(w) || bytes.buf == NULL || bytes.slice.n < SPLICE_BYTES_MIN) {
        write_raw(w, bytes.slice);
        return;
    }
    if (!keeps(w, bytes.slice.n)) return;
    if (w->block != NULL) chunk_end(w);
    chunk_add(w, buf_ref(bytes.buf), bytes.slice);
}

/* A length or count that is not null. */
static void write_length(struct writer *w, enum wire_form form, size_t prefix_bytes, size_t n)
{
    if (n > (prefix_bytes == 2 ? INT16_MAX : INT32_MAX)) {
        writer_fail(w, STATUS_TOO_BIG);
        n = 0;
    }
    if (form == WIRE_COMPACT)
        write_uvarint(w, (uint32_t)n + 1);
    else if (prefix_bytes == 2)
        write_int16(w, (int16_t)n);
    else
        write_int32(w, (int32_t)n);
}

static void write_null(struct writer *w, enum wire_form form, size_t prefix_bytes)
{
    if (form == WIRE_COMPACT)
        write_uvarint(w, 0);
    else if (prefix_bytes == 2)
        write_int16(w, -1);
    else
        write_int32(w, -1);
}

void write_string(struct writer *w, enum wire_form form, struct slice value)
{
    write_length(w, form, 2, value.n);
    write_raw(w, value);
}

void write_nullable_string(struct writer *w, enum wire_form form, struct slice value)
{
    if (slice_is_null(value))
        write_null(w, form, 2);
    else
        write_string(w, form, value);
}

void write_bytes(struct writer *w, enum wire_form form, struct slice value)
{
    write_length(w, form, 4, value.n);
    write_raw(w, value);
}

void write_nullable_bytes(struct writer *w, enum wire_form form, struct slice value)
{
    if (slice_is_null(value))
        write_null(w, form, 4);
    else
        write_bytes(w, form, value);
}

void write_records(struct writer *w, enum wire_form form, const struct records *value)
{
    write_length(w, form, 4, records_size_bytes(value));
    for (uint32_t i = 0; i < value->n; i++) writer_splice(w, value->at[i]);
}

void write_nullable_records(struct writer *w, enum wire_form form, const struct records *value)
{
    if (value->is_null)
        write_null(w, form, 4);
    else
        write_records(w, form, value);
}

void write_count(struct writer *w, enum wire_form form, uint32_t n)
{
    if (n > LIMIT_ARRAY_ELEMENTS) /* the other side would refuse it */
        writer_fail(w, STATUS_TOO_BIG);
    write_length(w, form, 4, n);
}

void write_nullable_count(struct writer *w, enum wire_form form, uint32_t n, bool is_null)
{
    if (is_null)
        write_null(w, form, 4);
    else
        write_count(w, form, n);
}

/* A macro makes the list: one array writer per element type. */
#define ARRAY_WRITER(name, write_element)                                                          \
    void write_##name##_array(struct writer *w, enum wire_form form,                               \
                              const struct name##_array *value)                                    \
    {                                                                                              \
        write_count(w, form, value->n);                                                            \
        for (uint32_t i = 0; i < value->n; i++) write_element;                                     \
    }

ARRAY_WRITER(int8, write_int8(w, value->at[i]))
ARRAY_WRITER(int16, write_int16(w, value->at[i]))
ARRAY_WRITER(int32, write_int32(w, value->at[i]))
ARRAY_WRITER(int64, write_int64(w, value->at[i]))
ARRAY_WRITER(uint64, write_uint64(w, value->at[i]))
ARRAY_WRITER(uuid, write_uuid(w, value->at[i]))
ARRAY_WRITER(string, write_string(w, form, value->at[i]))

void write_nullable_int32_array(struct writer *w, enum wire_form form,
                                const struct int32_array *value)
{
    if (value->is_null)
        write_null(w, form, 4);
    else
        write_int32_array(w, form, value);
}

void write_nullable_string_array(struct writer *w, enum wire_form form,
                                 const struct string_array *value)
{
    if (value->is_null)
        write_null(w, form, 4);
    else
        write_string_array(w, form, value);
}

void write_tag(struct writer *w, uint32_t tag, size_t size_bytes)
{
    if (size_bytes > INT32_MAX) writer_fail(w, STATUS_TOO_BIG);
    write_uvarint(w, tag);
    write_uvarint(w, (uint32_t)size_bytes);
}
