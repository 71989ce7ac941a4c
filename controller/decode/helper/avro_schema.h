/* Parses Avro schemas into types. The parser is lenient, because records must stay readable with
 * whatever another registry accepted. avro_canonical.h has the checks for a new schema. Pure. */
#ifndef FLOTILLA_DECODE_HELPER_AVRO_SCHEMA_H
#define FLOTILLA_DECODE_HELPER_AVRO_SCHEMA_H

#include <jansson.h>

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

struct avro_aliases {
    const char **at;
    size_t n;
};

/* A record's field, an enum's symbol (no type), or a union's branch (no name). */
struct avro_member {
    const char *name;
    const struct avro_type *type;
    /* Only a field has these: */
    const json_t *json;          /* its declaration */
    const json_t *default_value; /* as the schema spells it; NULL if it has none */
    struct avro_aliases aliases;
};

/* Named types can form cycles. */
struct avro_type {
    enum avro_kind kind;
    const char *name;            /* the full name of a record, an enum or a fixed */
    struct avro_aliases aliases; /* full names too */
    const json_t *json;          /* the declaration */
    const char *default_symbol;  /* of an enum; may be NULL */
    int32_t precision;           /* of a decimal; -1 if it states none */
    size_t records_n;            /* among the branches of a union */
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
/* Whether a union has several branches besides null. */
bool avro_schema_has_choices(const struct avro_schema *s);
const json_t *avro_schema_last_document(const struct avro_schema *s);

/* "int", "record", "union" and so on. */
const char *avro_kind_name(enum avro_kind kind);
/* The full name of a named type, and otherwise the name of its kind. */
const char *avro_type_name(const struct avro_type *type);
/* The same without the namespace. */
const char *avro_simple_name(const struct avro_type *type);

#endif
