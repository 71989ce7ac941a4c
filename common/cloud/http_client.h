/* The I/O interface to identity services and receivers of alerts: one small HTTP request. Real processes
 * use libcurl, and the simulator has its own implementation. Used only on the event loop. */
#ifndef FLOTILLA_CLOUD_HTTP_CLIENT_H
#define FLOTILLA_CLOUD_HTTP_CLIENT_H

#include "common/env/env.h"

enum {
    HTTP_CALL_HEADERS_MAX = 3,
    /* Less than the 10 s that a broker allows for a login, so that a login learns the cause. */
    HTTP_CALL_TIMEOUT_MS = 8000,
    LIMIT_IDENTITY_RESPONSE_BYTES = 128 << 10,
};

struct http_call_request {
    const char *method, *url;
    const char *headers[HTTP_CALL_HEADERS_MAX]; /* "Name: value"; the rest is NULL */
    const char *body;                           /* NULL for GET */
    const char *proxy;                          /* empty for none */
    const char *cas;                            /* PEM; empty for the system's CAs */
};

struct http_call_result {
    long status; /* 0 if there is no complete response */
    struct slice body;
    const char *failure; /* explains status 0 */
    const char *cause;   /* the same, without any host or file; may be NULL */
    bool is_permanent;   /* that failure will not pass by itself, as with a bad certificate */
};

struct http_call {
    /* Runs once unless the call is canceled, and never from inside `start`. */
    void (*cb)(struct http_call *call, const struct http_call_result *result);
    void *backend; /* NULL unless the call is running */
};

struct http_client {
    /* Copies the request. Redirects are not followed. */
    void (*start)(struct http_client *client, struct http_call *call,
                  const struct http_call_request *request);
    /* For a running call, which may then be freed at once. */
    void (*cancel)(struct http_call *call);
    struct env *env;
};

/* Loads libcurl only when the first call runs. */
struct http_client http_client_of_curl(struct env *env);

#endif
