/* status_code -- enum status as a number of our own protocols. The numbers are fixed; the order of
 * STATUS_LIST is not. Kafka's APIs have codes of their own (proto/kafka_error_map). */
#ifndef FLOTILLA_PROTO_STATUS_CODE_H
#define FLOTILLA_PROTO_STATUS_CODE_H

#include <stdint.h>

#include "common/base/status.h"

/* 0 is OK. */
int16_t status_code(enum status status);
/* A code that a newer process made up: UNSUPPORTED_VERSION. */
enum status status_of_code(int16_t code);

#endif
