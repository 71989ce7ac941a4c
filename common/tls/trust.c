#include "common/tls/trust.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/tls/pem.h"

struct tls_trusted {
    struct tls_anchor anchors[TLS_ANCHOR_KINDS];
    int64_t expires_ms;
};

struct tls_anchor tls_anchor_of(const X509 *certificate, enum tls_anchor_kind kind)
{
    struct tls_anchor anchor = { .kind = kind };
    uint8_t name_and_key[2][SECURE_FINGERPRINT_BYTES];
    const EVP_MD *sha256 = EVP_sha256();
    if (kind == TLS_ANCHOR_PINNED ||
        X509_NAME_digest(X509_get_subject_name(certificate), sha256, name_and_key[0], NULL) != 1 ||
        X509_pubkey_digest(certificate, sha256, name_and_key[1], NULL) != 1 ||
        EVP_Digest(name_and_key, sizeof name_and_key, anchor.digest, NULL, sha256, NULL) != 1)
        pem_fingerprint(certificate, anchor.digest);
    return anchor;
}

uint64_t tls_ca_fingerprint(const X509 *certificate)
{
    struct tls_anchor anchor = tls_anchor_of(certificate, TLS_ANCHOR_ISSUER);
    uint64_t fingerprint = 0;
    for (size_t i = 0; i < sizeof fingerprint; i++)
        fingerprint = fingerprint << 8 | anchor.digest[i];
    return fingerprint | 1;
}

static X509 *issuer_in(const struct tls_trust *trust, X509 *certificate)
{
    if (X509_self_signed(certificate, 0) == 1) return NULL;
    for (int i = 0; i < sk_X509_num(trust->certificates); i++) {
        X509 *ca = sk_X509_value(trust->certificates, i);
        if (X509_check_ca(ca) != 0 && X509_check_issued(ca, certificate) == X509_V_OK &&
            X509_verify(certificate, X509_get0_pubkey(ca)) == 1)
            return ca;
    }
    return NULL;
}

X509 *tls_trust_root_of(const struct tls_trust *trust, X509 *trusted)
{
    enum { DEPTH_MAX = 8 }; /* CAs that have signed each other form a loop */
    ERR_set_mark();
    X509 *issuer;
    for (int i = 0; i < DEPTH_MAX && (issuer = issuer_in(trust, trusted)) != NULL; i++)
        trusted = issuer;
    ERR_pop_to_mark();
    return trusted;
}

int64_t tls_trust_anchor_expires_ms(const struct tls_trust *trust, const struct tls_anchor *anchor)
{
    int64_t expires_ms = 0;
    for (int i = 0; i < sk_X509_num(trust->certificates); i++) {
        const struct tls_trusted *t = &trust->trusted[i];
        if (t->expires_ms > expires_ms &&
            memcmp(t->anchors[anchor->kind].digest, anchor->digest, sizeof anchor->digest) == 0)
            expires_ms = t->expires_ms;
    }
    return expires_ms;
}

static int64_t first_expiry_ms(const struct tls_trust *trust, int64_t now_ms)
{
    int64_t next_ms = INT64_MAX, last_ms = 0;
    for (int i = 0; i < sk_X509_num(trust->certificates); i++) {
        int64_t expires_ms =
            tls_trust_anchor_expires_ms(trust, &trust->trusted[i].anchors[TLS_ANCHOR_ISSUER]);
        if (expires_ms > now_ms && expires_ms < next_ms) next_ms = expires_ms;
        if (expires_ms > last_ms) last_ms = expires_ms;
    }
    return next_ms != INT64_MAX ? next_ms : last_ms;
}

bool tls_trust_load(struct tls_trust *trust, struct env *env, const char *path, struct err *err)
{
    if (path[0] == '\0') return true;
    STACK_OF(X509) *all = trust->certificates = pem_read_certificates(env, path, err);
    if (all == NULL) return false;
    trust->store = X509_STORE_new();
    trust->trusted = calloc((size_t)sk_X509_num(all), sizeof *trust->trusted);
    ASSERT(trust->store != NULL && trust->trusted != NULL);
    for (int i = 0; i < sk_X509_num(all); i++) {
        X509 *certificate = sk_X509_value(all, i);
        ASSERT(X509_STORE_add_cert(trust->store, certificate) == 1);
        for (enum tls_anchor_kind kind = TLS_ANCHOR_ISSUER; kind < TLS_ANCHOR_KINDS; kind++)
            trust->trusted[i].anchors[kind] = tls_anchor_of(certificate, kind);
        trust->trusted[i].expires_ms = pem_expires_ms(certificate);
    }
    trust->expires_ms = first_expiry_ms(trust, env_wall_ms(env));
    return true;
}

struct tls_trust tls_trust_share(const struct tls_trust *trust)
{
    struct tls_trust copy = *trust;
    if (trust->store == NULL) return copy;
    size_t size_bytes = (size_t)sk_X509_num(trust->certificates) * sizeof *trust->trusted;
    copy.certificates = X509_chain_up_ref(trust->certificates);
    copy.trusted = malloc(size_bytes);
    ASSERT(X509_STORE_up_ref(copy.store) == 1 && copy.certificates != NULL && copy.trusted != NULL);
    memcpy(copy.trusted, trust->trusted, size_bytes);
    return copy;
}

void tls_trust_close(struct tls_trust *trust)
{
    X509_STORE_free(trust->store);
    pem_free_certificates(trust->certificates);
    free(trust->trusted);
}
