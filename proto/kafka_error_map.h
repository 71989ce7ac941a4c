/* kafka_error -- the one place where a status becomes an error code of Kafka's protocol. */
#ifndef FLOTILLA_PROTO_KAFKA_ERROR_MAP_H
#define FLOTILLA_PROTO_KAFKA_ERROR_MAP_H

#include <stdbool.h>

#include "common/base/status.h"
#include "proto/kafka_error.h"
#include "proto/record_batch.h"

/* appended: whether bytes may stand in the log, so that the client must not think they do not. */
enum kafka_error kafka_error_of(enum status s, bool appended);
enum kafka_error kafka_error_of_fault(enum batch_fault fault);

#endif
