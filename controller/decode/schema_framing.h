/* Puts a payload and its schema id into a record, so that proto/schema_frame.h finds them. Pure. */
#ifndef FLOTILLA_DECODE_SCHEMA_FRAMING_H
#define FLOTILLA_DECODE_SCHEMA_FRAMING_H

#include "controller/decode/decode.h"

struct schema_payload {
    enum data_format format;
    struct slice indexes; /* of a Protobuf message; otherwise empty */
    struct slice bytes;
};

/* The id stands before the payload. It goes into the header instead if it is a GUID, or if the
 * record has that header already, since deserializers would believe the old one. `id` is as in
 * struct schema_frame. Returns false if the arena is full. */
bool schema_framing_apply(struct record *record, enum record_part part, const char *id,
                          const struct schema_payload *payload, struct arena *a);
/* For a part that no longer has the schema that its header names. False if the arena is full. */
bool schema_framing_drop_header(struct record *record, enum record_part part, struct arena *a);

#endif
