/* Whether a reader's JSON Schema accepts every document that a writer's accepts. The checker looks
 * for a proof, keyword by keyword. A change for which it finds none is incompatible. Pure. */
#ifndef FLOTILLA_DECODE_HELPER_JSON_SCHEMA_COMPARE_H
#define FLOTILLA_DECODE_HELPER_JSON_SCHEMA_COMPARE_H

#include "controller/decode/helper/comparison.h"
#include "controller/decode/helper/json_schema_refs.h"

/* A schema that has passed json_schema_syntax_check. */
struct json_schema {
    struct json_schema_refs *refs;
    const json_t *root;
};

bool json_schema_compare(struct comparison *c, struct json_schema reader,
                         struct json_schema writer);

#endif
