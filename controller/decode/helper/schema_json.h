/* Reads and prints the JSON documents in which Avro and JSON Schema are written. Pure. */
#ifndef FLOTILLA_DECODE_HELPER_SCHEMA_JSON_H
#define FLOTILLA_DECODE_HELPER_SCHEMA_JSON_H

#include <jansson.h>

#include "controller/decode/printer.h"

enum member_order { MEMBERS_AS_WRITTEN, MEMBERS_SORTED };

/* Returns a new reference, or NULL. If an integer does not fit 64 bits, all numbers of the document
 * are rounded to doubles. */
json_t *schema_json_parse(struct slice text, struct err *err);
/* Apache Avro for Java allows the comments of C, so many .avsc files begin with a license. Line
 * numbers stay the same. The caller closes the result. */
struct printer schema_json_without_comments(struct slice text);
/* Whether schema_json_parse keeps every integer of this valid document. */
bool schema_json_is_exact(struct slice text);
/* Parses a valid document only to compare it. Each long integer becomes a string that begins with a
 * NUL, so that none is rounded. Returns a new reference, or NULL. */
json_t *schema_json_parse_unrounded(struct slice text);
/* Prints equal strings and numbers alike, however the document spelled them. Stored fingerprints
 * depend on this output. */
void schema_json_print(const json_t *json, enum member_order order, struct printer *out);
void schema_json_sort_names(const char **names, size_t n);
/* Unlike json_equal, it takes 1 and 1.0 for equal, and so two missing values. */
bool schema_json_equal(const json_t *a, const json_t *b);
/* Exact for every 64-bit integer. */
long double schema_json_number(const json_t *number);

/* The text by which a JSON object, used as a hash table, finds what belongs to an address. */
struct address_key {
    char text[24];
};
struct address_key address_key_of(const void *address);

#endif
