/* Prints and compares the file that was last added to a protobuf_shim. */
#ifndef FLOTILLA_DECODE_HELPER_PROTOBUF_SCHEMA_H
#define FLOTILLA_DECODE_HELPER_PROTOBUF_SCHEMA_H

#include "controller/decode/helper/protobuf_shim.h"

#ifdef __cplusplus
extern "C" {
#endif

/* No form reorders messages, because a record names its message by its index. */
enum protobuf_form {
    /* A .proto file without comments, the same for a text and for its descriptor. Stored
     * fingerprints depend on it. */
    PROTOBUF_CANONICAL,
    PROTOBUF_NORMALIZED, /* the same with imports, fields and enum values in order */
    PROTOBUF_INDEXED, /* the canonical form with the map entries that a descriptor's indexes count */
    PROTOBUF_DESCRIPTOR, /* a FileDescriptorProto in base64 */
    /* The first two for struct loose_fingerprints: imports, extensions and groups have a fixed order,
     * and a descriptor loses the options that Confluent's registry does not read from one. */
    PROTOBUF_LOOSE,
    PROTOBUF_LOOSE_NORMALIZED,
};

/* Decoding drops the options of fields. Call this before adding the file that will be printed. */
void protobuf_schema_keep_options(struct protobuf_shim *s);
bool protobuf_schema_came_as_descriptor(const struct protobuf_shim *s);
/* Valid until the shim's next call. */
const char *protobuf_schema_print(struct protobuf_shim *s, enum protobuf_form form);

struct protobuf_reporter {
    const char *reader, *writer; /* "new" and "old", in either order */
    void (*report)(void *context, const char *rule, const char *place, const char *explanation);
    void *context;
};

/* Reports each reason why the reader's messages cannot read the writer's. */
void protobuf_schema_compare(const struct protobuf_shim *reader, const struct protobuf_shim *writer,
                             const struct protobuf_reporter *reporter);

#ifdef __cplusplus
}
#endif

#endif
