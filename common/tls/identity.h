/* The identity that a certificate names. This module reads names; it verifies no signature.
 *
 *   URI SAN spiffe://flotilla/broker/<id>       a broker
 *   URI SAN spiffe://flotilla/controller/<id>   a controller
 *   URI SAN spiffe://flotilla/admin/<name>      the super user Admin:<name>
 *   anything else                               User:<common name>, or User:<subject>
 *
 * Any thread. */
#ifndef FLOTILLA_TLS_IDENTITY_H
#define FLOTILLA_TLS_IDENTITY_H

#include <openssl/types.h>

#include "common/net/secure.h"

#define TLS_URI_PREFIX "spiffe://flotilla/"

enum tls_user_name { TLS_USER_NAME_CN, TLS_USER_NAME_DN };

/* Fills in the kind and the node id or name. An identity has exactly one valid spelling. */
bool tls_uri_parse(struct slice uri, struct secure_peer *out);
/* The inverse, for a node or an administrator. Returns `out`. */
enum { TLS_URI_SIZE = SECURE_NAME_SIZE + 32 };
const char *tls_uri_text(const struct secure_peer *peer, char out[TLS_URI_SIZE]);

/* A host as certificates and SNI spell it: without the last dot of a full name. Returns `out`. */
enum { TLS_HOST_SIZE = 256 };
const char *tls_host_in_certificate(const char *host, char out[TLS_HOST_SIZE]);

/* Fills in all of *out. Returns NULL, or why the certificate names no single identity. */
const char *tls_identity_of(const X509 *certificate, enum tls_user_name user_name,
                            struct secure_peer *out);

#endif
