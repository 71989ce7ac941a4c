/* Reads the two record headers that deduplication uses.
 *
 * Nothing here has effects, and any thread may call it. */
#ifndef FLOTILLA_BROKER_PARTITION_DEDUP_HEADERS_H
#define FLOTILLA_BROKER_PARTITION_DEDUP_HEADERS_H

#include "common/base/uuid.h"
#include "proto/record.h"

struct dedup_headers {
    struct slice id;        /* null unless the record has exactly one valid id */
    const char *fault;      /* static; NULL unless the id is repeated, empty or too long */
    struct uuid message_id; /* of sqs:id; zero unless that is a UUID in hexadecimal */
};

struct dedup_headers dedup_headers_of(const struct record *r);

#endif
