/* Forwards a client's admin request to the controllers as it is, and their response back as it is.
 * Each such API has a struct forward_api, which is the context of its row in api_table.c. */
#ifndef FLOTILLA_BROKER_HANDLERS_FORWARD_H
#define FLOTILLA_BROKER_HANDLERS_FORWARD_H

#include <stddef.h>

#include "broker/context/context.h"

struct forward_api {
    /* Encodes "this did not happen in time" for every item. False: over the memory budget.
     * NULL if the response has an error code of its own. */
    bool (*fail)(struct request *r, struct writer *w, const char *why);
    bool has_timeout;
    size_t timeout_position; /* of timeout_ms in the decoded request */
};
/* For an API whose request has a timeout_ms. */
#define FORWARD_TIMEOUT(api)                                                                       \
    .has_timeout = true, .timeout_position = offsetof(struct api##_request, timeout_ms)

void forward_handle(struct request *take_r);

/* The bytes of the request behind its header. */
struct slice forward_body(const struct request *r);

#endif
