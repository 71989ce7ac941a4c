/* Finds the schema that a key or value names, in Confluent's wire format. Pure.
 *
 * The id is a zero byte and an int32, or a byte 1 and a GUID. It stands in the header
 * __key_schema_id or __value_schema_id, or else before the payload. For Protobuf, the message
 * indexes follow the id. */
#ifndef FLOTILLA_DECODE_SCHEMA_FRAME_H
#define FLOTILLA_DECODE_SCHEMA_FRAME_H

#include "controller/decode/decode.h"
#include "controller/decode/schema_cache.h"

struct schema_frame {
    char id[SCHEMA_ID_SIZE];
    bool is_in_header;
    struct slice header_rest; /* what follows the id in the header */
    struct slice payload;
};

enum schema_frame_result { SCHEMA_FRAME_FOUND, SCHEMA_FRAME_NONE, SCHEMA_FRAME_BAD_HEADER };

enum schema_frame_result schema_frame_find(const struct record *record, enum record_part part,
                                           struct schema_frame *out);

/* The subject that Confluent's serializers use by default, such as orders-value, or "" without a
 * topic. A dead letter has the subject of its original topic. */
void schema_frame_subject(const struct decode_input *in, char out[SCHEMA_SUBJECT_SIZE]);

#endif
