#include "controller/decode/schema_framing.h"

#include <stdlib.h>

#include "common/base/uuid.h"

/* A null slice if the writer or the arena is full. */
static struct slice finish(struct writer *w, struct arena *a)
{
    struct buf *written = writer_finish_buf(w);
    if (written == NULL) return SLICE_NULL;
    struct slice copy = arena_slice(a, buf_slice(written));
    buf_unref(written);
    return copy;
}

static bool set_header(struct record *record, const char *name, struct slice value, struct arena *a)
{
    struct reader r = reader_of(record->headers);
    struct record_header header;
    struct writer w;
    bool is_replaced = false;
    writer_init(&w, NULL);
    while (record_header_next(&r, &header)) {
        bool is_match = slice_equal_text(header.key, name);
        record_header_encode(&w, header.key, is_match ? value : header.value);
        is_replaced |= is_match;
    }
    if (!is_replaced) record_header_encode(&w, slice_of_text(name), value);
    record->headers_n += !is_replaced;
    record->headers = finish(&w, a);
    return !slice_is_null(value) && !slice_is_null(record->headers);
}

static const char *header_of(enum record_part part)
{
    return part == RECORD_KEY ? "__key_schema_id" : "__value_schema_id";
}

bool schema_framing_drop_header(struct record *record, enum record_part part, struct arena *a)
{
    struct reader r = reader_of(record->headers);
    struct record_header header;
    struct writer w;
    if (slice_is_null(schema_frame_header(record, header_of(part)))) return true;
    writer_init(&w, NULL);
    while (record_header_next(&r, &header)) {
        if (slice_equal_text(header.key, header_of(part)))
            record->headers_n--;
        else
            record_header_encode(&w, header.key, header.value);
    }
    record->headers = finish(&w, a);
    return record->headers_n == 0 || !slice_is_null(record->headers);
}

bool schema_framing_apply(struct record *record, enum record_part part, const char *id,
                          const struct schema_payload *payload, struct arena *a)
{
    const char *header = header_of(part);
    struct slice *bytes = record_part_of(record, part);
    struct uuid guid;
    struct writer w;
    bool is_guid = uuid_from_hex(slice_of_text(id), guid.bytes);
    writer_init(&w, NULL);
    write_int8(&w, is_guid ? SCHEMA_MAGIC_GUID : SCHEMA_MAGIC_ID);
    if (is_guid)
        write_uuid(&w, guid);
    else
        write_int32(&w, (int32_t)strtol(id, NULL, 10));
    write_raw(&w, payload->indexes);
    if (is_guid || !slice_is_null(schema_frame_header(record, header))) {
        *bytes = arena_slice(a, payload->bytes);
        return set_header(record, header, finish(&w, a), a) && !slice_is_null(*bytes);
    }
    write_raw(&w, payload->bytes);
    *bytes = finish(&w, a);
    return !slice_is_null(*bytes);
}
