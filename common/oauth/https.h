/* Downloads one small document over HTTPS with libcurl. */
#ifndef FLOTILLA_OAUTH_HTTPS_H
#define FLOTILLA_OAUTH_HTTPS_H

#include <stdatomic.h>

#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/base/status.h"

struct https;

/* For start-up. Fails if libcurl is not installed. */
enum status https_open(struct https **out, struct err *err);
/* Accepts NULL. */
void https_free(struct https *h);

struct https_request {
    const char *url;
    struct slice cas; /* in PEM format; empty = the system's CAs */
    size_t bytes_max;
    atomic_bool *is_canceled; /* another thread sets it to end the download within a second */
};

/* Blocks for at most ten seconds, so it runs in a job. It follows no redirect. The caller releases
 * the buffer. */
enum status https_get(const struct https *h, const struct https_request *request, struct buf **out,
                      struct err *err);

#endif
