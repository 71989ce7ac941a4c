/* Downloads a schema together with everything that it refers to. The texts are not parsed here. */
#ifndef FLOTILLA_DECODE_SCHEMA_SOURCE_H
#define FLOTILLA_DECODE_SCHEMA_SOURCE_H

#include "controller/decode/format.h"
#include "controller/decode/registry.h"

struct schema_source {
    enum status status;      /* as in registry.h, or STATUS_INVALID if the schema is unusable */
    enum data_format format; /* with STATUS_OK */
    /* From malloc. With STATUS_OK, the files as in a load request (helper_protocol.h), if the
     * purpose needs them. Otherwise the reason, with a terminating NUL. */
    uint8_t *bytes;
    size_t size_bytes;
};

/* Decoding needs nothing of a JSON Schema but its type. */
enum schema_purpose { SCHEMA_FOR_DECODING, SCHEMA_FOR_ENCODING };

/* `subject` selects the registry's context, and may be "". */
void schema_source_download(struct registry *r, const char *id, const char *subject,
                            enum schema_purpose purpose, struct schema_source *out);
struct schema_source schema_source_failure(enum status status, const char *reason);
struct schema_source schema_source_copy(const struct schema_source *from);

#endif
