/* Receipt handles: the text with which an HTTP client names a lease. A handle is no secret, because
 * every call checks the ACLs. Its checksum keeps a damaged handle from naming another record.
 *
 * Nothing here has effects, and any thread may call it. */
#ifndef FLOTILLA_PROTO_QUEUE_RECEIPT_H
#define FLOTILLA_PROTO_QUEUE_RECEIPT_H

#include "proto/gen/queue.h"

/* The caller must check that topic_id is that of the queue which the client named. */
struct queue_receipt {
    struct uuid topic_id;
    int32_t partition;
    struct queue_lease lease;
};

enum { QUEUE_RECEIPT_TEXT_SIZE = 95 }; /* hexadecimal digits and a NUL */

void queue_receipt_format(const struct queue_receipt *receipt, char out[QUEUE_RECEIPT_TEXT_SIZE]);
/* False if the text is malformed. */
bool queue_receipt_parse(struct slice text, struct queue_receipt *out);

#endif
