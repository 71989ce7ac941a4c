/* Reads the JSON that avro_logical.h prints, and gives the underlying value. A value that the type
 * cannot hold exactly is rejected, never rounded. Pure. */
#ifndef FLOTILLA_DECODE_HELPER_AVRO_LOGICAL_PARSE_H
#define FLOTILLA_DECODE_HELPER_AVRO_LOGICAL_PARSE_H

#include "controller/decode/helper/avro_schema.h"
#include "controller/decode/json_tree.h"
#include "controller/decode/printer.h"

/* For an int or a long. The underlying number is accepted too. */
bool avro_logical_parse_number(const struct avro_type *type, const struct json_node *node,
                               int64_t *out, struct err *err);
/* For bytes or a fixed. The underlying bytes are accepted too, as "0x..". */
bool avro_logical_parse_bytes(const struct avro_type *type, const struct json_node *node,
                              struct printer *out, struct err *err);

#endif
