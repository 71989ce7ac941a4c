/* Finds the schema that a key or value names, in Confluent's wire format. Pure.
 *
 * The id is a zero byte and an int32, or a byte 1 and a GUID. It stands in the header
 * __key_schema_id or __value_schema_id, or else before the payload. For Protobuf, the message
 * indexes follow the id. */
#ifndef FLOTILLA_PROTO_SCHEMA_FRAME_H
#define FLOTILLA_PROTO_SCHEMA_FRAME_H

#include "proto/record.h"

#define SCHEMA_KEY_HEADER "__key_schema_id"
#define SCHEMA_VALUE_HEADER "__value_schema_id"

enum record_part { RECORD_KEY, RECORD_VALUE };
enum { SCHEMA_MAGIC_ID = 0, SCHEMA_MAGIC_GUID = 1 };
enum { SCHEMA_ID_SIZE = 40 }; /* a number or a GUID as text, with the NUL */

struct schema_frame {
    char id[SCHEMA_ID_SIZE];
    int32_t number; /* 0 if the id is a GUID */
    struct uuid guid;
    bool is_in_header;
    struct slice header_rest; /* what follows the id in the header */
    struct slice payload;
};

enum schema_frame_result { SCHEMA_FRAME_FOUND, SCHEMA_FRAME_NONE, SCHEMA_FRAME_BAD_HEADER };

enum schema_frame_result schema_frame_find(const struct record *record, enum record_part part,
                                           struct schema_frame *out);
/* The same, but leaves `id` empty, because printing costs more than all the rest. */
enum schema_frame_result schema_frame_parse(const struct record *record, enum record_part part,
                                            struct schema_frame *out);

/* The value of the last header of that name, as Confluent's deserializers take it, or null. */
struct slice schema_frame_header(const struct record *record, const char *name);

#endif
