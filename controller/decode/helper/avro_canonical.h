/* Checks a new Avro schema more strictly than the parser does, and gives it one spelling. Pure.
 *
 * Avro libraries parse a schema and print it again before they look it up, each in its own way.
 * Unlike the specification's Parsing Canonical Form, this form keeps defaults, aliases,
 * documentation and logical types, because a change of them is a new version. */
#ifndef FLOTILLA_DECODE_HELPER_AVRO_CANONICAL_H
#define FLOTILLA_DECODE_HELPER_AVRO_CANONICAL_H

#include "controller/decode/helper/avro_schema.h"

/* `type` is what `document` was parsed into. Returns a new reference, or NULL if `err` names a rule
 * of the specification that the schema breaks. */
json_t *avro_canonical(const json_t *document, const struct avro_type *type, struct err *err);

#endif
