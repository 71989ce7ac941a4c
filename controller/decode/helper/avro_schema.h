/* Parses Avro schemas into what a decoder needs of them. Defaults, aliases and documentation play no
 * part in reading a record with the schema that wrote it. Pure. */
#ifndef FLOTILLA_DECODE_HELPER_AVRO_SCHEMA_H
#define FLOTILLA_DECODE_HELPER_AVRO_SCHEMA_H

#include "common/base/err.h"
#include "common/base/slice.h"

enum avro_kind {
    AVRO_NULL,
    AVRO_BOOLEAN,
    AVRO_INT,
    AVRO_LONG,
    AVRO_FLOAT,
    AVRO_DOUBLE,
    AVRO_BYTES,
    AVRO_STRING,
    AVRO_RECORD,
    AVRO_ENUM,
    AVRO_FIXED,
    AVRO_ARRAY,
    AVRO_MAP,
    AVRO_UNION,
};

enum avro_logical {
    AVRO_PLAIN,
    AVRO_DECIMAL,
    AVRO_BIG_DECIMAL,
    AVRO_UUID,
    AVRO_DURATION,
    AVRO_DATE,
    AVRO_TIME,
    AVRO_TIMESTAMP,
    AVRO_LOCAL_TIMESTAMP,
};

/* A record's field, an enum's symbol (no type), or a union's branch (no name). */
struct avro_member {
    const char *name;
    const struct avro_type *type;
};

/* Named types can form cycles. */
struct avro_type {
    enum avro_kind kind;
    const char *name; /* the full name of a record, an enum or a fixed */
    size_t records_n; /* among the branches of a union */
    enum avro_logical logical;
    int32_t scale;     /* digits behind the point, of a decimal or of a time in seconds */
    size_t size_bytes; /* of a fixed */
    const struct avro_type *items; /* of an array or a map */
    struct avro_member *members;
    size_t members_n;
};

struct avro_schema;

struct avro_schema *avro_schema_new(void);
void avro_schema_free(struct avro_schema *s);
/* Parses one document, which may use the named types of those that were added before it. Returns
 * its type, which lives as long as `s`, or NULL if `err` says what is wrong. */
const struct avro_type *avro_schema_add(struct avro_schema *s, struct slice text, struct err *err);

#endif
