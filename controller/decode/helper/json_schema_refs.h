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
/* Says that the documents' names are the paths of local files. Such a path starts in the working
 * directory, so a reference then also finds the only file whose path ends like its own. */
void json_schema_refs_match_paths(struct json_schema_refs *refs);
/* Removes the keywords that have no effect in the draft which their document names, or else the last
 * document. References keep their targets. Returns whether this call has removed any. */
bool json_schema_refs_apply_drafts(struct json_schema_refs *refs);
bool json_schema_refs_equal(const struct json_schema_refs *a, const struct json_schema_refs *b);

#endif
