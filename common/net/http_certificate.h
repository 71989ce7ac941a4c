/* A certificate and its key for GnuTLS. The HTTP server holds a reference to the current one, and
 * each connection to the one that it began with. Any thread. */
#ifndef FLOTILLA_NET_HTTP_CERTIFICATE_H
#define FLOTILLA_NET_HTTP_CERTIFICATE_H

struct http_certificate;
struct MHD_Connection;

/* Takes PEM text. Returns NULL if GnuTLS does not accept it. */
struct http_certificate *http_certificate_new(const char *cert, const char *key);
/* Before the handshake. Returns the connection's reference. */
struct http_certificate *http_certificate_use(struct http_certificate *c,
                                              struct MHD_Connection *connection);
/* Accepts NULL. */
void http_certificate_unref(struct http_certificate *c);

#endif
