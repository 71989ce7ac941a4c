#include "proto/schema_frame.h"

#include <stdio.h>

struct slice schema_frame_header(const struct record *record, const char *name)
{
    struct reader r = reader_of(record->headers);
    struct record_header header;
    struct slice found = SLICE_NULL;
    while (record_header_next(&r, &header))
        if (slice_equal_text(header.key, name)) found = header.value;
    return found;
}

enum schema_frame_result schema_frame_parse(const struct record *record, enum record_part part,
                                            struct schema_frame *out)
{
    struct slice bytes = part == RECORD_KEY ? record->key : record->value;
    struct slice header =
        schema_frame_header(record, part == RECORD_KEY ? SCHEMA_KEY_HEADER : SCHEMA_VALUE_HEADER);
    *out = (struct schema_frame){ .is_in_header = !slice_is_null(header), .payload = bytes };
    struct reader r = reader_of(out->is_in_header ? header : bytes);
    uint8_t magic = read_uint8(&r);
    if (magic == SCHEMA_MAGIC_GUID && out->is_in_header) {
        out->guid = read_uuid(&r);
    } else {
        out->number = read_int32(&r);
        if (magic != SCHEMA_MAGIC_ID || out->number <= 0) reader_fail(&r, STATUS_MALFORMED);
    }
    if (!reader_ok(&r)) return out->is_in_header ? SCHEMA_FRAME_BAD_HEADER : SCHEMA_FRAME_NONE;
    *(out->is_in_header ? &out->header_rest : &out->payload) = read_rest(&r);
    return SCHEMA_FRAME_FOUND;
}

enum schema_frame_result schema_frame_find(const struct record *record, enum record_part part,
                                           struct schema_frame *out)
{
    enum schema_frame_result result = schema_frame_parse(record, part, out);
    if (result != SCHEMA_FRAME_FOUND) return result;
    if (out->number > 0)
        snprintf(out->id, sizeof out->id, "%d", out->number);
    else
        uuid_to_hex(out->guid.bytes, out->id);
    return result;
}
