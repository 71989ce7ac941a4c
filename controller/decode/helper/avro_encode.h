/* Writes JSON in Avro's binary encoding. It accepts what avro_datum.h prints, gives a missing field
 * its default, and rejects a field that the schema lacks. Pure. */
#ifndef FLOTILLA_DECODE_HELPER_AVRO_ENCODE_H
#define FLOTILLA_DECODE_HELPER_AVRO_ENCODE_H

#include "controller/decode/helper/avro_schema.h"
#include "controller/decode/json_tree.h"
#include "controller/decode/printer.h"

/* `value` must have passed json_tree_check. The caller checks whether `out` is full.
 * `original` is the datum that was edited, or null. It only chooses among the branches of a union that
 * show a value alike, and is ignored if it does not fit the type. */
bool avro_encode(const struct avro_type *type, const struct json_node *value, struct slice original,
                 struct printer *out, struct err *err);
/* The same for a payload behind a schema id, in which bytes at the top have no length. `name`
 * chooses among the branches of a union at the top. Any other schema ignores it. */
bool avro_encode_framed(const struct avro_type *type, struct slice name,
                        const struct json_node *value, struct slice original, struct printer *out,
                        struct err *err);

#endif
