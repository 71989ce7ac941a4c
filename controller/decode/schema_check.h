/* Asks the helper process whether a schema is valid, what identifies it, and whether it is
 * compatible with other schemas. The schema registry calls these functions from a job.
 *
 * The calls block, so they never run on an event loop. One thread at a time may use a helper. The
 * helper keeps nothing between these calls, and each call has its CPU time limit to itself. */
#ifndef FLOTILLA_DECODE_SCHEMA_CHECK_H
#define FLOTILLA_DECODE_SCHEMA_CHECK_H

#include "controller/decode/helper_process.h"

enum {
    SCHEMA_FINGERPRINT_BYTES = 32,
    SCHEMA_TEXT_BYTES_MAX = 1 << 20, /* of one schema without its references */
    SCHEMA_PROBLEMS_MAX = 20,        /* in each direction; further ones are not reported */
};

/* The values are part of the helper's protocol. */
enum schema_language { SCHEMA_LANGUAGE_AVRO, SCHEMA_LANGUAGE_PROTOBUF, SCHEMA_LANGUAGE_JSON };

struct bundle_file {
    struct slice name; /* the name of the reference: a type, an import path or a URL */
    struct slice text;
};

struct schema_bundle {
    enum schema_language language;
    struct slice text; /* for Protobuf, a .proto file or a FileDescriptorProto in base64 */
    /* Direct and indirect references. Each one follows those that it refers to. */
    const struct bundle_file *references;
    size_t references_n;
};

/* These also ignore what Confluent's registry drops or reorders when it stores a schema. An Avro
 * schema counts with its references written into it. They are never stored, so a release may change
 * them. */
struct loose_fingerprints {
    uint8_t plain[SCHEMA_FINGERPRINT_BYTES], normalized[SCHEMA_FINGERPRINT_BYTES];
};

/* The slices are valid until the helper's next call. */
struct schema_description {
    /* SHA-256 of the language and the content, without white space. References do not count.
     * Describing `text` or `descriptor` gives the same fingerprints again. */
    uint8_t fingerprint[SCHEMA_FINGERPRINT_BYTES];
    /* The fingerprint of `normalized_text`, which also ignores any order that has no meaning. */
    uint8_t normalized_fingerprint[SCHEMA_FINGERPRINT_BYTES];
    struct slice text; /* what to store and serve: compact JSON, or a .proto file */
    struct slice normalized_text;
    /* Protobuf only: the FileDescriptorProto of each text, in base64. */
    struct slice descriptor, normalized_descriptor;
    /* Avro with references only: the schema as one document. Empty if that is too large. */
    struct slice resolved_text;
    struct loose_fingerprints loose;
};

enum schema_direction {
    SCHEMA_DIRECTION_BACKWARD = 1, /* the new schema reads what the old one wrote */
    SCHEMA_DIRECTION_FORWARD = 2,  /* the old schema reads what the new one writes */
    SCHEMA_DIRECTION_FULL = 3,     /* both */
};

/* With any result but HELPER_CALL_OK, `err` has the reason. HELPER_CALL_REJECTED means an invalid
 * schema, and HELPER_CALL_DIED one that reached a limit of the helper. HELPER_CALL_UNAVAILABLE is
 * not the schema's fault. */
enum helper_result schema_check_describe(struct helper_process *h,
                                         const struct schema_bundle *schema,
                                         struct schema_description *out, struct err *err);
/* Decodes the helper's response, into which the slices then point. */
bool schema_description_read(struct slice response, struct schema_description *out);

/* With HELPER_CALL_OK, *problems is empty if the schemas are compatible. Otherwise it has a line
 * "RULE at PLACE: explanation\n" for each problem, and is valid until the helper's next call. */
enum helper_result schema_check_compare(struct helper_process *h,
                                        const struct schema_bundle *new_schema,
                                        const struct schema_bundle *old_schema,
                                        enum schema_direction direction, struct slice *problems,
                                        struct err *err);

#endif
