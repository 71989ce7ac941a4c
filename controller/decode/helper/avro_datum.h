/* Prints a datum in Avro's binary encoding as JSON. Pure.
 *
 * Unlike in Avro's JSON encoding, a union is printed as its value alone, and bytes as "0x..". Where
 * a union has several records, the member "@type" says which one it is. */
#ifndef FLOTILLA_DECODE_HELPER_AVRO_DATUM_H
#define FLOTILLA_DECODE_HELPER_AVRO_DATUM_H

#include "controller/decode/helper/avro_schema.h"
#include "controller/decode/printer.h"

/* `payload` must hold exactly one datum. The work is bounded by the capacity of `out`, even where
 * a few bytes announce billions of nulls. */
bool avro_datum_to_json(const struct avro_type *type, struct slice payload, struct printer *out,
                        struct err *err);
/* The same for a payload without a schema id, in which bytes at the top have their length. */
bool avro_datum_unframed_to_json(const struct avro_type *type, struct slice payload,
                                 struct printer *out, struct err *err);
/* As the previous one, but a union is an array of its branch's index and its value. */
bool avro_datum_to_branches(const struct avro_type *type, struct slice payload,
                            struct printer *out);
/* The full name of the datum's type, or of its branch of a union. NULL if that has none. */
const char *avro_datum_type_name(const struct avro_type *type, struct slice payload);

#endif
