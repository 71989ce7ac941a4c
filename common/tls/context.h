/* The OpenSSL contexts that one reading of the certificate files produced, and the verification of
 * peers against them.
 *
 * A set is immutable once it is loaded, so any thread may use it. Its references are counted on the
 * event loop only: struct tls holds one, and so does each handshake. */
#ifndef FLOTILLA_TLS_CONTEXT_H
#define FLOTILLA_TLS_CONTEXT_H

#include <openssl/ssl.h>

#include "common/tls/tls.h"

/* The CAs of one file. */
struct tls_trust {
    X509_STORE *store; /* NULL if there is no file */
    uint8_t (*fingerprints)[SECURE_FINGERPRINT_BYTES];
    size_t fingerprints_n;
};

struct tls_context {
    SSL_CTX *ssl; /* NULL if it has no files */
    struct tls_trust trust;
    int64_t expires_ms;                    /* of its own certificate; 0 if it has none */
    char listener[TLS_LISTENER_NAME_SIZE]; /* empty in the cluster's context */
    bool requires_certificate;
};

struct tls_contexts {
    unsigned refs;
    enum tls_user_name user_name;
    struct tls_context cluster;
    int64_t ca_expires_ms; /* of the CAs above the node's certificate; 0 if it has none */
    struct tls_trust listeners_trust;
    struct tls_context listeners[TLS_LISTENERS_MAX];
    size_t listeners_n;
};

/* Blocking. Returns a set with one reference, or NULL. */
struct tls_contexts *tls_contexts_load(struct env *env, const struct tls_settings *settings,
                                       struct err *err);
void tls_contexts_unref(struct tls_contexts *set);
/* NULL if that listener has no TLS. */
const struct tls_context *tls_contexts_listener(const struct tls_contexts *set, const char *name);

/* The other end of a connection. */
enum tls_peer_role {
    TLS_PEER_KAFKA_CLIENT,   /* of a Kafka listener: a user or an administrator */
    TLS_PEER_CONTROL_CLIENT, /* of the control listener: any identity from the cluster's CA */
    TLS_PEER_NODE,           /* a server, which must be a node */
    TLS_PEER_KAFKA_LISTENER, /* a server, which must match the host name */
};

/* The verification of one peer. It is the application data of the connection's SSL object. */
struct tls_verification {
    enum tls_peer_role role;
    char name[256];                 /* our listener (KAFKA_CLIENT) or the host (KAFKA_LISTENER) */
    const struct tls_contexts *set; /* during the handshake */
    int64_t now_ms;
    /* results */
    struct secure_peer peer;
    int64_t expires_ms; /* of the whole chain; 0 if the peer has no certificate */
    uint8_t ca_fingerprint[SECURE_FINGERPRINT_BYTES];
    uint8_t alternate_fingerprint[SECURE_FINGERPRINT_BYTES]; /* see pem_alternate_fingerprint */
    char rejection[SECURE_REASON_SIZE]; /* empty unless the certificate was rejected */
};

/* Prepares a handshake that reports to `v`. */
SSL *tls_contexts_new_ssl(struct tls_verification *v);
/* Whether `set` still has the CA that an earlier handshake relied on. */
bool tls_contexts_trust(const struct tls_contexts *set, const struct tls_verification *v);

#endif
