/* forward -- a client's admin request goes on to the controllers as it is, and their answer comes back as
 * it is. Each API has its handler in forward_topics.c or forward_cluster.c, which decodes the request
 * for what it needs: its timeout, and how to say in the API's own form that there was no answer. */
#ifndef FLOTILLA_BROKER_HANDLERS_FORWARD_H
#define FLOTILLA_BROKER_HANDLERS_FORWARD_H

#include "broker/context/context.h"

/* What is left of the request's bytes; to be asked before it is decoded. */
struct slice forward_body(const struct request *r);
/* True: all of it was read. Else the connection ends. */
bool forward_decoded(struct request *take_r);
/* timeout_ms 0: the request has none. `fail` encodes "this did not happen in time" for every item; false:
 * over the memory budget. */
void forward_start(struct request *take_r, struct slice body, int32_t timeout_ms,
                   bool (*fail)(struct request *r, struct writer *w, const char *why));

#endif
