/* Writes an Avro type as one document that needs no references. Pure.
 *
 * It keeps only the attributes that Apache Avro for Java keeps when it parses a schema, so a schema
 * has the same resolved form before and after Confluent's registry has stored it. */
#ifndef FLOTILLA_DECODE_HELPER_AVRO_RESOLVED_H
#define FLOTILLA_DECODE_HELPER_AVRO_RESOLVED_H

#include "controller/decode/helper/avro_schema.h"

/* Returns a new reference. */
json_t *avro_resolved(const struct avro_type *type);
/* The same without what Confluent's normalization loses: a type's empty doc, the excess digits of a
 * float's default, and a default that does not fit the first branch of its field. */
json_t *avro_resolved_normalized(const struct avro_type *type);

#endif
