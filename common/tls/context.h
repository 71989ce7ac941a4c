/* The OpenSSL contexts that one reading of the certificate files produced, and the verification of
 * peers against them.
 *
 * A set is immutable once it is loaded, so any thread may use it. Its references are counted on the
 * event loop only: struct tls holds one, and so does each handshake. */
#ifndef FLOTILLA_TLS_CONTEXT_H
#define FLOTILLA_TLS_CONTEXT_H

#include <openssl/ssl.h>

#include "common/env/small_file.h"
#include "common/tls/tls.h"
#include "common/tls/trust.h"

/* Why peers will reject a certificate that has loaded. */
enum tls_defect { TLS_DEFECT_VALIDITY, TLS_DEFECT_USAGE, TLS_DEFECT_HOST, TLS_DEFECTS };

struct tls_context {
    SSL_CTX *ssl; /* NULL if it has no files */
    struct tls_trust trust;
    int64_t expires_ms;       /* of its own certificate; 0 if it has none */
    int64_t chain_expires_ms; /* of the known CAs above that certificate; 0 if there are none */
    uint64_t own_ca;          /* of a node: the fingerprint of the CA of its own certificate */
    char listener[TLS_LISTENER_NAME_SIZE]; /* empty in the cluster's context */
    bool requires_certificate;
    struct err defects[TLS_DEFECTS]; /* empty texts if it has none */
    struct err failure; /* if it is not empty, all else is from an earlier reading of the files */
};

struct tls_contexts {
    unsigned refs;
    enum secure_mode mode;
    enum tls_user_name user_name;
    bool skips_host_check;
    struct tls_context cluster;
    struct tls_trust listeners_trust;
    struct tls_context listeners[TLS_LISTENERS_MAX];
    size_t listeners_n;
    struct tls_context http; /* only for its checks: GnuTLS serves HTTPS from the texts below */
    struct small_file http_cert, http_key, http_token;
    int64_t oauth_ca_expires_ms; /* 0 if unknown */
};

/* Blocking. Returns a set with one reference. A context that fails to load is taken over from
 * `previous`, which may be NULL. If it is not there, the result is NULL, unless it is that of
 * HTTP, which stops only the start of an HTTP server. */
struct tls_contexts *tls_contexts_load(struct env *env, const struct tls_settings *settings,
                                       const struct tls_contexts *previous, struct err *err);
/* Blocking if it has no CA. Returns a set for dialing another cluster, or NULL. */
struct tls_contexts *tls_contexts_of_profile(const struct secure_profile *profile, int64_t now_ms,
                                             struct err *err);
/* Whether that would succeed. It reads no file. */
bool tls_profile_check(const struct secure_profile *profile, int64_t now_ms, struct err *err);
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
    enum secure_naming naming;
    /* results */
    struct secure_peer peer;
    int64_t expires_ms; /* of the chain below the anchor; 0 if the peer has no certificate */
    struct tls_anchor anchor;
    uint8_t alternate_fingerprint[SECURE_FINGERPRINT_BYTES]; /* see pem_alternate_fingerprint */
    char rejection[SECURE_REASON_SIZE]; /* empty unless the certificate was rejected */
};

/* Prepares a handshake that reports to `v`. */
SSL *tls_contexts_new_ssl(struct tls_verification *v);
/* Until when `set` trusts the CA that an earlier handshake relied on; 0 if it no longer does. */
int64_t tls_contexts_trust_until_ms(const struct tls_contexts *set,
                                    const struct tls_verification *v);

/* ---- for context_load.c ---- */

int tls_verify_peer(X509_STORE_CTX *presented, void *arg);
/* Verifies a node's own certificate, and notes its CA in the context. Returns NULL, or why other nodes
 * will reject it. */
const char *tls_verify_node(struct tls_context *context, X509 *leaf, STACK_OF(X509) * intermediates,
                            int64_t now_ms);
bool tls_names_host(X509 *leaf, const char *host);

#endif
