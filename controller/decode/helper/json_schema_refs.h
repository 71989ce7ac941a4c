/* The documents of one JSON Schema, and the targets of their "$ref" keywords. A reference can only
 * lead into these documents; nothing is downloaded. Pure. */
#ifndef FLOTILLA_DECODE_HELPER_JSON_SCHEMA_REFS_H
#define FLOTILLA_DECODE_HELPER_JSON_SCHEMA_REFS_H

#include <jansson.h>

#include "common/base/err.h"
#include "common/base/slice.h"

struct json_schema_refs;

struct json_schema_refs *json_schema_refs_new(void);
void json_schema_refs_free(struct json_schema_refs *refs);
/* Parses a document, which others can name by `name` or by its "$id". The schema itself has the
 * name "". Returns the document, which lives as long as `refs`, or NULL. */
json_t *json_schema_refs_add(struct json_schema_refs *refs, const char *name, struct slice text,
                             struct err *err);
/* Where the "$ref" of `schema` leads. NULL if it has none, if the target does not exist, or if
 * `schema` is not part of these documents. */
json_t *json_schema_refs_target(const struct json_schema_refs *refs, const json_t *schema);

#endif
