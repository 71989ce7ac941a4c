/* Pages that a program serves below one path of its HTTP server, and the requests and responses
 * that they see. */
#ifndef FLOTILLA_NET_HTTP_SITE_H
#define FLOTILLA_NET_HTTP_SITE_H

#include "common/env/env.h"

enum {
    HTTP_BODY_BYTES_MAX = 64 << 10, /* of a request, unless its site allows more */
    HTTP_RESPONSE_HEADERS_MAX = 4,
};

enum http_code {
    HTTP_OK = 200,
    HTTP_FOUND = 302,
    HTTP_BAD_REQUEST = 400,
    HTTP_UNAUTHORIZED = 401,
    HTTP_FORBIDDEN = 403,
    HTTP_NOT_FOUND = 404,
    HTTP_METHOD_NOT_ALLOWED = 405,
    HTTP_CONFLICT = 409,
    HTTP_LENGTH_REQUIRED = 411,
    HTTP_CONTENT_TOO_LARGE = 413,
    HTTP_UNPROCESSABLE = 422,
    HTTP_HEAD_TOO_LARGE = 431,
    HTTP_UNAVAILABLE = 503,
    HTTP_GATEWAY_TIMEOUT = 504,
};

struct MHD_Connection;

struct http_request {
    const char *method;
    const char *path;   /* behind the site's prefix */
    const char *target; /* the whole path and the query, still percent-encoded */
    struct slice body;
    enum http_code rejection; /* see serves_rejections; otherwise 0 */
    struct env_ip ip;
    const char *address; /* numeric, with port */
    /* private */
    struct MHD_Connection *connection;
    struct http_upload *upload;
};

/* Reserves room for a response of this size, which the server will then not reject for memory. */
bool http_request_reserve(const struct http_request *request, size_t size_bytes);

/* Both return NULL if the request has none of that name. */
const char *http_request_header(const struct http_request *request, const char *name);
const char *http_request_cookie(const struct http_request *request, const char *name);
/* False if the client has closed its side of the connection, with TCP or with TLS. */
bool http_request_has_client(const struct http_request *request);
/* Whether the client has closed its side, and may have done other things since. One that closes right
 * behind a fresh request, as `nc -N` does, still wants it to take effect. */
bool http_request_is_given_up(const struct http_request *request);
/* Blocks until `fd` is readable. Returns false earlier if the client closes its side. */
bool http_request_await(const struct http_request *request, int fd);

/* Compares in a time that depends only on the lengths. `given` may be NULL, and never matches an
 * empty secret. */
bool http_secret_matches(const char *secret, const char *given);

struct http_header {
    const char *name; /* NULL ends a list */
    const char *value;
};

struct http_response {
    enum http_code code;
    const char *content_type;
    struct slice body;
    /* private */
    char *owned_body;
    struct {
        const char *name;
        char value[256];
    } headers[HTTP_RESPONSE_HEADERS_MAX];
    size_t headers_n;
};

/* Sets a plain-text body, which must be static. */
void http_respond_text(struct http_response *r, enum http_code code, const char *text);
/* Sets a body from malloc. */
void http_respond_owned(struct http_response *r, enum http_code code, const char *content_type,
                        char *take_body, size_t size_bytes);
/* `name` is static; `value` is copied. */
void http_response_add_header(struct http_response *r, const char *name, const char *value);

struct http_site {
    const char *prefix;                /* "/console/"; requests for "/" are redirected to it */
    const struct http_header *headers; /* of every response */
    size_t body_bytes_max;             /* 0 means HTTP_BODY_BYTES_MAX */
    /* Runs on the connection's thread, for several requests at once, and may block. */
    void (*serve)(struct http_site *site, const struct http_request *request,
                  struct http_response *response);
    /* The site also accepts chunked bodies, and words the response to a body that is
     * HTTP_CONTENT_TOO_LARGE, or for which memory is HTTP_UNAVAILABLE. `serve` gets those requests
     * with `rejection` set and no body. */
    bool serves_rejections;
    /* Runs on the loop's thread when the server closes. From then on, no call of `serve` may wait
     * for the loop. */
    void (*stop)(struct http_site *site);
};

/* ---- for the server ---- */

struct sockaddr;
struct env_ip http_peer_of(const struct sockaddr *peer, char address[ENV_PEER_TEXT_SIZE]);
/* Queues the response with `more_headers`, which may be NULL, and releases its body. Returns false
 * if the connection must be closed. */
bool http_response_send(struct http_response *r, const struct http_header *more_headers,
                        struct MHD_Connection *connection);

#endif
