/* Avro's schema resolution: whether a reader's schema can read every datum of a writer's. The
 * results and the names of the rules are those of Apache Avro's SchemaCompatibility, except that a
 * default only counts if it fits its field. Pure. */
#ifndef FLOTILLA_DECODE_HELPER_AVRO_COMPARE_H
#define FLOTILLA_DECODE_HELPER_AVRO_COMPARE_H

#include "controller/decode/helper/avro_schema.h"
#include "controller/decode/helper/comparison.h"

bool avro_compare(struct comparison *c, const struct avro_type *reader,
                  const struct avro_type *writer);

#endif
