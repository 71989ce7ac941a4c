/* The CAs of one file. It never changes once it is loaded, so any thread may use it. */
#ifndef FLOTILLA_TLS_TRUST_H
#define FLOTILLA_TLS_TRUST_H

#include <openssl/x509.h>

#include "common/net/secure.h"

/* A CA is identified by its name and key, which a renewal keeps. A peer whose own certificate is in
 * the file is trusted for exactly that certificate. */
enum tls_anchor_kind { TLS_ANCHOR_ISSUER, TLS_ANCHOR_PINNED, TLS_ANCHOR_KINDS };

struct tls_anchor {
    enum tls_anchor_kind kind;
    uint8_t digest[SECURE_FINGERPRINT_BYTES];
};

struct tls_trusted;

/* A zeroed one has no file. */
struct tls_trust {
    X509_STORE *store;
    STACK_OF(X509) * certificates;
    struct tls_trusted *trusted; /* one for each certificate */
    /* When the first CA expires. A CA does not count if the file also has its renewal, or if it has
     * expired already and another one has not. */
    int64_t expires_ms;
};

/* Blocking. With an empty path, `trust` stays zeroed. */
bool tls_trust_load(struct tls_trust *trust, struct env *env, const char *path, struct err *err);
/* Returns a copy that is closed on its own. */
struct tls_trust tls_trust_share(const struct tls_trust *trust);
void tls_trust_close(struct tls_trust *trust);

struct tls_anchor tls_anchor_of(const X509 *certificate, enum tls_anchor_kind kind);
/* The fingerprint that nodes report and vote on. A renewal keeps it. */
uint64_t tls_ca_fingerprint(const X509 *certificate);
/* The highest CA of the file above a trusted certificate, or that certificate. */
X509 *tls_trust_root_of(const struct tls_trust *trust, X509 *trusted);
/* The time until which the file vouches for the anchor; 0 if it does not have it. */
int64_t tls_trust_anchor_expires_ms(const struct tls_trust *trust, const struct tls_anchor *anchor);

#endif
