/* The keywords of JSON Schema, from draft 4 to 2020-12, that constrain a document. Every other
 * member of a schema is an annotation, or holds definitions. Pure. */
#ifndef FLOTILLA_DECODE_HELPER_JSON_SCHEMA_KEYWORDS_H
#define FLOTILLA_DECODE_HELPER_JSON_SCHEMA_KEYWORDS_H

#include <jansson.h>
#include <stdbool.h>

/* What a keyword's value is. */
enum keyword_shape {
    KEYWORD_ANY,
    KEYWORD_ARRAY,
    KEYWORD_BOOLEAN,
    KEYWORD_COUNT,
    KEYWORD_NUMBER,
    KEYWORD_POSITIVE,
    KEYWORD_EXCLUSIVE, /* a number, or a boolean in draft 4 */
    KEYWORD_STRING,
    KEYWORD_NAMES,
    KEYWORD_TYPES,
    KEYWORD_REFERENCE,
    /* These hold schemas. */
    KEYWORD_SCHEMA,
    KEYWORD_SCHEMA_LIST,
    KEYWORD_SCHEMA_OR_LIST,
    KEYWORD_SCHEMA_MAP,
    KEYWORD_DEPENDENCIES, /* a map to schemas or to lists of names */
};

/* The kinds of JSON values, as the bits of a set. */
enum {
    KINDS_NULL = 1 << 0,
    KINDS_BOOLEAN = 1 << 1,
    KINDS_INTEGER = 1 << 2,
    KINDS_FRACTION = 1 << 3,
    KINDS_STRING = 1 << 4,
    KINDS_ARRAY = 1 << 5,
    KINDS_OBJECT = 1 << 6,
    KINDS_NUMBER = KINDS_INTEGER | KINDS_FRACTION,
    KINDS_ALL = (1 << 7) - 1,
};

struct json_schema_keyword {
    const char *name;
    enum keyword_shape shape;
    unsigned kinds; /* the values that it constrains */
};

/* NULL if the name constrains nothing. */
const struct json_schema_keyword *json_schema_keyword(const char *name);
/* The number of keywords that a schema has. */
size_t json_schema_keyword_count(const json_t *schema);

/* The draft that a document's "$schema" names: 4, 6, 7, 2019 or 2020. Otherwise 0. */
int json_schema_draft(const json_t *document);
/* Whether the member `name` of a schema is a keyword that has no effect in this draft. */
bool json_schema_draft_ignores(int draft, const json_t *schema, const char *name);

/* The kinds that a value of "type" allows: all if it is NULL, and none if it is invalid. */
unsigned json_kinds_of_type(const json_t *type);
unsigned json_kinds_of_value(const json_t *value);
/* The name of one of the kinds in a set that is not empty. */
const char *json_kinds_name(unsigned kinds);

#endif
