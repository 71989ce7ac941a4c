#include "common/net/http_site.h"

#include <arpa/inet.h>
#include <errno.h>
#include <microhttpd.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/host_port.h"

struct env_ip http_peer_of(const struct sockaddr *peer, char address[ENV_PEER_TEXT_SIZE])
{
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
    host_port_text(host, ntohs(v6.sin6_port), text);
    slice_to_text(slice_of_text(text), address, ENV_PEER_TEXT_SIZE);
    struct env_ip ip;
    memcpy(ip.bytes, v6.sin6_addr.s6_addr, sizeof ip.bytes);
    return ip;
}

const char *http_request_header(const struct http_request *request, const char *name)
{
    return MHD_lookup_connection_value(request->connection, MHD_HEADER_KIND, name);
}

const char *http_request_cookie(const struct http_request *request, const char *name)
{
    return MHD_lookup_connection_value(request->connection, MHD_COOKIE_KIND, name);
}

static struct pollfd client_of(const struct http_request *request)
{
    struct MHD_Connection *c = request->connection;
    bool is_tls = MHD_get_connection_info(c, MHD_CONNECTION_INFO_GNUTLS_SESSION) != NULL;
    int fd = MHD_get_connection_info(c, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
    return (struct pollfd){ .fd = fd, .events = is_tls ? POLLRDHUP | POLLIN : POLLRDHUP };
}

/* A TLS client may send close_notify and keep its socket open. Decrypting the next record could take
 * a pipelined request away from libmicrohttpd, so this judges by the record's header. TLS 1.3 hides
 * the type, but an alert, also with Java's padding, is shorter than any request. */
static bool has_left(struct pollfd client)
{
    enum { ALERT = 21, ALERT_BYTES = 19, PADDED_ALERT_BYTES = 35 };
    uint8_t header[5];
    if (client.revents != POLLIN) return client.revents != 0;
    if (recv(client.fd, header, sizeof header, MSG_PEEK | MSG_DONTWAIT) != sizeof header)
        return false;
    int size_bytes = header[3] << 8 | header[4];
    return header[0] == ALERT || size_bytes == ALERT_BYTES || size_bytes == PADDED_ALERT_BYTES;
}

bool http_request_has_client(const struct http_request *request)
{
    struct pollfd client = client_of(request);
    return poll(&client, 1, 0) <= 0 || !has_left(client);
}

bool http_request_await(const struct http_request *request, int fd)
{
    struct pollfd fds[] = { client_of(request), { .fd = fd, .events = POLLIN } };
    for (;; fds[0].events = POLLRDHUP) {
        while (poll(fds, 2, -1) < 0 && errno == EINTR) continue;
        if (has_left(fds[0])) return false;
        if (fds[0].revents == 0 || fds[1].revents != 0) return true;
    }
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
