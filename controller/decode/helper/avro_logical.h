/* Prints the values of Avro's logical types as JSON. Pure.
 *
 * These functions print nothing and return false if the type has no logical type, or if the value
 * is outside its range. The caller then prints the underlying value. */
#ifndef FLOTILLA_DECODE_HELPER_AVRO_LOGICAL_H
#define FLOTILLA_DECODE_HELPER_AVRO_LOGICAL_H

#include "controller/decode/helper/avro_schema.h"
#include "controller/decode/printer.h"

bool avro_logical_print_number(const struct avro_type *type, int64_t value, struct printer *out);
bool avro_logical_print_bytes(const struct avro_type *type, struct slice bytes,
                              struct printer *out);

#endif
