/* Checks that a JSON Schema is well-formed: each keyword has a value of its shape, each reference has
 * a target, and no schema applies itself to the same value again. Definitions that nothing refers to
 * are not checked. Pure. */
#ifndef FLOTILLA_DECODE_HELPER_JSON_SCHEMA_SYNTAX_H
#define FLOTILLA_DECODE_HELPER_JSON_SCHEMA_SYNTAX_H

#include "controller/decode/helper/json_schema_refs.h"

bool json_schema_syntax_check(const struct json_schema_refs *refs, const json_t *root,
                              struct err *err);

#endif
