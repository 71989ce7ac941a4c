/* Prints the records of __consumer_offsets and __transaction_state as JSON, with the field names of
 * proto/schema/coordinator. Pure. */
#ifndef FLOTILLA_DECODE_INTERNAL_RECORDS_H
#define FLOTILLA_DECODE_INTERNAL_RECORDS_H

#include "controller/decode/decode.h"
#include "controller/decode/printer.h"

/* `format` is FORMAT_CONSUMER_OFFSETS or FORMAT_TRANSACTION_STATE. */
bool internal_record_to_json(enum data_format format, const struct record *record,
                             enum record_part part, struct printer *out, struct err *err);

#endif
