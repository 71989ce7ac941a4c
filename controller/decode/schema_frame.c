#include "controller/decode/schema_frame.h"

#include <stdio.h>

#include "common/config/topic.h"
#include "controller/decode/scalar.h"

enum { MAGIC_ID = 0, MAGIC_GUID = 1 };

/* Like Confluent's deserializers, takes the last header of that name and ignores a null one. */
static struct slice find_header(const struct record *record, const char *name)
{
    struct reader r = reader_of(record->headers);
    struct record_header header;
    struct slice found = SLICE_NULL;
    while (record_header_next(&r, &header))
        if (slice_equal_text(header.key, name)) found = header.value;
    return found;
}

enum schema_frame_result schema_frame_find(const struct record *record, enum record_part part,
                                           struct schema_frame *out)
{
    struct slice bytes = part == RECORD_KEY ? record->key : record->value;
    struct slice header =
        find_header(record, part == RECORD_KEY ? "__key_schema_id" : "__value_schema_id");
    *out = (struct schema_frame){ .is_in_header = !slice_is_null(header), .payload = bytes };
    struct reader r = reader_of(out->is_in_header ? header : bytes);
    uint8_t magic = read_uint8(&r);
    if (magic == MAGIC_GUID && out->is_in_header) {
        scalar_uuid_text(read_uuid(&r).bytes, out->id);
    } else {
        int32_t id = read_int32(&r);
        if (magic != MAGIC_ID || id <= 0) reader_fail(&r, STATUS_MALFORMED);
        if (reader_ok(&r)) snprintf(out->id, sizeof out->id, "%d", id);
    }
    if (!reader_ok(&r)) return out->is_in_header ? SCHEMA_FRAME_BAD_HEADER : SCHEMA_FRAME_NONE;
    *(out->is_in_header ? &out->header_rest : &out->payload) = read_rest(&r);
    return SCHEMA_FRAME_FOUND;
}

void schema_frame_subject(const struct decode_input *in, char out[SCHEMA_SUBJECT_SIZE])
{
    struct slice topic = find_header(in->record, "__dlq.errors.topic");
    if (!topic_name_is_valid(topic)) topic = slice_of_text(in->topic);
    out[0] = '\0';
    if (topic.n > 0)
        snprintf(out, SCHEMA_SUBJECT_SIZE, "%.*s-%s", (int)topic.n, (const char *)topic.at,
                 in->part == RECORD_KEY ? "key" : "value");
}
