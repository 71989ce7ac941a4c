/* The subject under which a record's schema is expected. Pure. */
#ifndef FLOTILLA_DECODE_DEFAULT_SUBJECT_H
#define FLOTILLA_DECODE_DEFAULT_SUBJECT_H

#include "controller/decode/decode.h"
#include "controller/decode/schema_cache.h"

/* The subject that Confluent's serializers use by default, such as orders-value, or "" without a
 * topic. A dead letter has the subject of its original topic. */
void default_subject(const struct decode_input *in, char out[SCHEMA_SUBJECT_SIZE]);

#endif
