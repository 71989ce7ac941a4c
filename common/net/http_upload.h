/* What the HTTP server keeps of one request, from its first line until its response has been sent.
 * Private to the server, and used on the connection's thread. */
#ifndef FLOTILLA_NET_HTTP_UPLOAD_H
#define FLOTILLA_NET_HTTP_UPLOAD_H

#include <stdatomic.h>

#include "common/net/http_site.h"

/* Most clients read no response before they have sent their whole request. */
enum { HTTP_DISCARDED_BYTES_MAX = 64 << 20 };

/* The memory of one server's large bodies. Those up to HTTP_BODY_BYTES_MAX do not count, so slow
 * clients with large ones cannot block ordinary requests. */
struct http_budget {
    size_t bytes_max;
    atomic_size_t used_bytes;
};

struct http_upload {
    char *target;
    bool has_head;
    enum http_code rejection; /* not 0 while the rest of the body is discarded */
    /* private */
    struct http_budget *budget;
    uint8_t *bytes;
    size_t n, capacity, received_bytes, reserved_bytes;
};

struct http_upload *http_upload_new(const char *target, struct http_budget *budget);
/* Wipes the body, which may hold a password. Accepts NULL. */
void http_upload_free(struct http_upload *u);
/* Returns false if so much has been discarded that the connection should be closed. */
bool http_upload_append(struct http_upload *u, struct slice bytes, size_t body_bytes_max);
struct slice http_upload_body(const struct http_upload *u);
/* Raises the request's share of the budget to this size, if there is room. */
bool http_upload_reserve(struct http_upload *u, size_t size_bytes);

#endif
