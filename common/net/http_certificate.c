#include "common/net/http_certificate.h"

#include <gnutls/gnutls.h>
#include <microhttpd.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"

struct http_certificate {
    gnutls_certificate_credentials_t credentials;
    atomic_uint refs;
};

struct http_certificate *http_certificate_new(const char *cert, const char *key)
{
    const gnutls_datum_t chain = { (unsigned char *)cert, (unsigned)strlen(cert) };
    const gnutls_datum_t secret = { (unsigned char *)key, (unsigned)strlen(key) };
    struct http_certificate *c = calloc(1, sizeof *c);
    ASSERT(c != NULL && gnutls_certificate_allocate_credentials(&c->credentials) == 0);
    c->refs = 1;
    gnutls_x509_crt_fmt_t pem = GNUTLS_X509_FMT_PEM;
    if (gnutls_certificate_set_x509_key_mem(c->credentials, &chain, &secret, pem) >= 0) return c;
    http_certificate_unref(c);
    return NULL;
}

struct http_certificate *http_certificate_use(struct http_certificate *c,
                                              struct MHD_Connection *connection)
{
    gnutls_session_t session =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_GNUTLS_SESSION)->tls_session;
    ASSERT(gnutls_credentials_set(session, GNUTLS_CRD_CERTIFICATE, c->credentials) == 0);
    c->refs++;
    return c;
}

void http_certificate_unref(struct http_certificate *c)
{
    if (c == NULL || --c->refs > 0) return;
    gnutls_certificate_free_credentials(c->credentials);
    free(c);
}
