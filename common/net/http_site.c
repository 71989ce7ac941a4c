#include "common/net/http_site.h"

#include <arpa/inet.h>
#include <microhttpd.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/host_port.h"

void http_request_init(struct http_request *request, struct MHD_Connection *connection)
{
    const struct sockaddr *peer =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CLIENT_ADDRESS)->client_addr;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6 = { .sin6_addr.s6_addr = { [10] = 0xff, 0xff } };
    if (peer->sa_family == AF_INET) {
        memcpy(&v4, peer, sizeof v4);
        memcpy(v6.sin6_addr.s6_addr + 12, &v4.sin_addr, sizeof v4.sin_addr);
        v6.sin6_port = v4.sin_port;
    } else {
        memcpy(&v6, peer, sizeof v6);
    }
    char host[INET6_ADDRSTRLEN], text[LIMIT_ADDRESS];
    if (IN6_IS_ADDR_V4MAPPED(&v6.sin6_addr))
        inet_ntop(AF_INET, v6.sin6_addr.s6_addr + 12, host, sizeof host);
    else
        inet_ntop(AF_INET6, &v6.sin6_addr, host, sizeof host);
    request->connection = connection;
    memcpy(request->ip.bytes, v6.sin6_addr.s6_addr, sizeof request->ip.bytes);
    slice_to_text(slice_of_text(host_port_text(host, ntohs(v6.sin6_port), text)), request->address,
                  sizeof request->address);
}

const char *http_request_header(const struct http_request *request, const char *name)
{
    return MHD_lookup_connection_value(request->connection, MHD_HEADER_KIND, name);
}

const char *http_request_cookie(const struct http_request *request, const char *name)
{
    return MHD_lookup_connection_value(request->connection, MHD_COOKIE_KIND, name);
}

int http_request_socket(const struct http_request *request)
{
    return MHD_get_connection_info(request->connection, MHD_CONNECTION_INFO_CONNECTION_FD)
        ->connect_fd;
}

bool http_secret_matches(const char *secret, const char *given)
{
    size_t n = strlen(secret);
    if (n == 0 || given == NULL || strlen(given) != n) return false;
    volatile unsigned difference = 0;
    for (size_t i = 0; i < n; i++) difference |= (unsigned char)(secret[i] ^ given[i]);
    return difference == 0;
}

void http_respond_text(struct http_response *r, enum http_code code, const char *text)
{
    r->code = code;
    r->content_type = "text/plain; charset=utf-8";
    r->body = slice_of_text(text);
}

void http_respond_owned(struct http_response *r, enum http_code code, const char *content_type,
                        char *take_body, size_t size_bytes)
{
    ASSERT(take_body != NULL);
    ASSERT(r->owned_body == NULL);
    r->code = code;
    r->content_type = content_type;
    r->owned_body = take_body;
    r->body = slice_of(take_body, size_bytes);
}

void http_response_add_header(struct http_response *r, const char *name, const char *value)
{
    ASSERT(r->headers_n < HTTP_RESPONSE_HEADERS_MAX);
    ASSERT(strlen(value) < sizeof r->headers[0].value);
    r->headers[r->headers_n].name = name;
    memcpy(r->headers[r->headers_n++].value, value, strlen(value) + 1);
}

bool http_response_send(struct http_response *r, const struct http_header *more_headers,
                        struct MHD_Connection *connection)
{
    struct MHD_Response *out =
        MHD_create_response_from_buffer(r->body.n, (void *)r->body.at,
                                        r->owned_body != NULL ? MHD_RESPMEM_MUST_FREE
                                                              : MHD_RESPMEM_PERSISTENT);
    if (out == NULL) {
        free(r->owned_body);
        return false;
    }
    MHD_add_response_header(out, MHD_HTTP_HEADER_CONTENT_TYPE, r->content_type);
    MHD_add_response_header(out, MHD_HTTP_HEADER_CACHE_CONTROL, "no-store");
    for (size_t i = 0; i < r->headers_n; i++)
        MHD_add_response_header(out, r->headers[i].name, r->headers[i].value);
    for (const struct http_header *h = more_headers; h != NULL && h->name != NULL; h++)
        MHD_add_response_header(out, h->name, h->value);
    enum MHD_Result result = MHD_queue_response(connection, r->code, out);
    MHD_destroy_response(out);
    return result == MHD_YES;
}
