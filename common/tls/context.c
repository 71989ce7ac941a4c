#include "common/tls/context.h"

#include <arpa/inet.h>
#include <openssl/x509v3.h>
#include <stdio.h>

#include "common/base/assert.h"
#include "common/tls/pem.h"

enum {
    SECURITY_LEVEL = 2,            /* 112 bits: RSA 2048, no SHA-1 */
    CA_NAMES_BYTES_MAX = 16 << 10, /* Java rejects a handshake message of more than 32 KiB */
};

struct chain_check {
    const struct tls_trust *trust;
    int purpose;      /* X509_PURPOSE_SSL_CLIENT or X509_PURPOSE_SSL_SERVER */
    const char *host; /* NULL: any */
    int64_t now_ms;
    /* results */
    int64_t intermediates_expire_ms; /* INT64_MAX if there are none */
    struct tls_anchor anchor;
    uint64_t ca, root_ca;
    uint8_t alternate_fingerprint[SECURE_FINGERPRINT_BYTES]; /* of the leaf */
};

static bool is_ip_literal(const char *host)
{
    uint8_t bytes[16];
    return inet_pton(AF_INET, host, bytes) == 1 || inet_pton(AF_INET6, host, bytes) == 1;
}

static bool require_host(X509_VERIFY_PARAM *param, const char *host)
{
    char name[TLS_HOST_SIZE];
    if (is_ip_literal(host)) return X509_VERIFY_PARAM_set1_ip_asc(param, host) == 1;
    X509_VERIFY_PARAM_set_hostflags(param, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    return host[0] != '\0' &&
           X509_VERIFY_PARAM_set1_host(param, tls_host_in_certificate(host, name), 0) == 1;
}

bool tls_names_host(X509 *leaf, const char *host)
{
    char name[TLS_HOST_SIZE];
    if (is_ip_literal(host)) return X509_check_ip_asc(leaf, host, 0) == 1;
    return X509_check_host(leaf, tls_host_in_certificate(host, name), 0,
                           X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS, NULL) == 1;
}

static bool note_chain(struct chain_check *check, STACK_OF(X509) * chain)
{
    const X509 *leaf = sk_X509_value(chain, 0);
    int top = sk_X509_num(chain) - 1;
    check->intermediates_expire_ms = INT64_MAX;
    for (int i = 1; i < top; i++) {
        int64_t expires_ms = pem_expires_ms(sk_X509_value(chain, i));
        if (expires_ms < check->intermediates_expire_ms)
            check->intermediates_expire_ms = expires_ms;
    }
    check->anchor =
        tls_anchor_of(sk_X509_value(chain, top), top > 0 ? TLS_ANCHOR_ISSUER : TLS_ANCHOR_PINNED);
    check->ca = tls_ca_fingerprint(sk_X509_value(chain, top));
    check->root_ca = tls_ca_fingerprint(tls_trust_root_of(check->trust, sk_X509_value(chain, top)));
    if (top > 0)
        return pem_alternate_fingerprint(leaf, sk_X509_value(chain, 1),
                                         check->alternate_fingerprint);
    pem_fingerprint(leaf, check->alternate_fingerprint); /* a trust anchor must match exactly */
    return true;
}

/* Returns X509_V_OK or an error. Every certificate in a CA file is a trust anchor, so a cluster
 * can have an intermediate CA of its own without trusting the root's other intermediates. */
static int check_chain(struct chain_check *check, X509 *leaf, STACK_OF(X509) * intermediates)
{
    if (check->trust->store == NULL) return X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY;
    X509_STORE_CTX *ctx = X509_STORE_CTX_new();
    ASSERT(ctx != NULL && X509_STORE_CTX_init(ctx, check->trust->store, leaf, intermediates) == 1);
    X509_VERIFY_PARAM *param = X509_STORE_CTX_get0_param(ctx);
    X509_VERIFY_PARAM_set_time(param, (time_t)(check->now_ms / 1000));
    X509_VERIFY_PARAM_set_auth_level(param, SECURITY_LEVEL);
    X509_VERIFY_PARAM_set_flags(param, X509_V_FLAG_PARTIAL_CHAIN);
    ASSERT(X509_STORE_CTX_set_purpose(ctx, check->purpose) == 1);
    int result = X509_V_ERR_UNSPECIFIED;
    if (check->host != NULL && !require_host(param, check->host)) {
        result = X509_V_ERR_HOSTNAME_MISMATCH;
    } else if (X509_verify_cert(ctx) == 1) {
        if (note_chain(check, X509_STORE_CTX_get0_chain(ctx))) result = X509_V_OK;
    } else if (X509_STORE_CTX_get_error(ctx) != X509_V_OK) {
        result = X509_STORE_CTX_get_error(ctx);
    }
    X509_STORE_CTX_free(ctx);
    return result;
}

static const char *chain_error_text(int error)
{
    switch (error) {
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
        return "it was not issued by a trusted CA, or an intermediate certificate is missing";
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN: return "it was not issued by a trusted CA";
    case X509_V_ERR_CERT_HAS_EXPIRED: return "it or its CA has expired";
    case X509_V_ERR_CERT_NOT_YET_VALID: return "it or its CA is not valid yet; check the clocks";
    case X509_V_ERR_CERT_SIGNATURE_FAILURE:
        return "its signature is wrong; a different CA of the same name may have issued it";
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH: return "it was issued for another host name or address";
    case X509_V_ERR_INVALID_PURPOSE: return "it lacks the usage serverAuth or clientAuth";
    default: return X509_verify_cert_error_string(error);
    }
}

const char *tls_verify_node(struct tls_context *context, X509 *leaf, STACK_OF(X509) * intermediates,
                            int64_t now_ms)
{
    static const int purposes[] = { X509_PURPOSE_SSL_SERVER, X509_PURPOSE_SSL_CLIENT };
    struct chain_check check = { .trust = &context->trust, .now_ms = now_ms };
    for (size_t i = 0; i < sizeof purposes / sizeof *purposes; i++) {
        check.purpose = purposes[i];
        int error = check_chain(&check, leaf, intermediates);
        if (error != X509_V_OK) return chain_error_text(error);
    }
    context->own_ca = check.ca;
    context->chain_expires_ms = tls_trust_anchor_expires_ms(check.trust, &check.anchor);
    if (check.intermediates_expire_ms < context->chain_expires_ms)
        context->chain_expires_ms = check.intermediates_expire_ms;
    return NULL;
}

/* Only the cluster's CA can name a node or an administrator. NULL if the listener is gone. */
static const struct tls_trust *trust_for(const struct tls_contexts *set,
                                         const struct tls_verification *v)
{
    if (v->role == TLS_PEER_KAFKA_LISTENER && set->listeners_trust.store != NULL)
        return &set->listeners_trust;
    if (v->role != TLS_PEER_KAFKA_CLIENT || v->peer.kind == SECURE_PEER_ADMIN)
        return &set->cluster.trust;
    const struct tls_context *listener = tls_contexts_listener(set, v->name);
    return listener != NULL ? &listener->trust : NULL;
}

static const char *read_identity(struct tls_verification *v, const X509 *leaf)
{
    if (v->role == TLS_PEER_KAFKA_LISTENER) {
        pem_fingerprint(leaf, v->peer.fingerprint);
        return NULL;
    }
    enum tls_user_name user_name = v->set->user_name;
    if (v->naming != SECURE_NAMING_OF_FILE)
        user_name = v->naming == SECURE_NAMING_DN ? TLS_USER_NAME_DN : TLS_USER_NAME_CN;
    const char *why = tls_identity_of(leaf, user_name, &v->peer);
    if (why != NULL) return why;
    if (v->role == TLS_PEER_KAFKA_CLIENT && secure_peer_is_node(&v->peer))
        return "Kafka listeners do not accept node certificates";
    if (v->role == TLS_PEER_NODE && !secure_peer_is_node(&v->peer))
        return "it is not a node certificate";
    return NULL;
}

static void reject(struct tls_verification *v, const X509 *leaf, const char *why)
{
    char subject[80] = "";
    X509_NAME_oneline(X509_get_subject_name(leaf), subject, sizeof subject); /* printable ASCII */
    for (char *quote; (quote = strchr(subject, '"')) != NULL;) *quote = '\'';
    snprintf(v->rejection, sizeof v->rejection, "the certificate %s was rejected: %s", subject,
             why);
    v->peer = (struct secure_peer){ .kind = SECURE_PEER_ANONYMOUS };
}

/* Replaces OpenSSL's own verification, because the identity decides which CAs apply. */
int tls_verify_peer(X509_STORE_CTX *presented, void *arg)
{
    SSL *ssl = X509_STORE_CTX_get_ex_data(presented, SSL_get_ex_data_X509_STORE_CTX_idx());
    struct tls_verification *v = SSL_get_app_data(ssl);
    X509 *leaf = X509_STORE_CTX_get0_cert(presented);
    const char *why = read_identity(v, leaf);
    struct chain_check check = {
        .trust = trust_for(v->set, v),
        .purpose = SSL_is_server(ssl) ? X509_PURPOSE_SSL_CLIENT : X509_PURPOSE_SSL_SERVER,
        .host = v->role == TLS_PEER_KAFKA_LISTENER && !v->set->skips_host_check ? v->name : NULL,
        .now_ms = v->now_ms,
    };
    int error = why != NULL ? X509_V_ERR_CERT_REJECTED
                            : check_chain(&check, leaf, X509_STORE_CTX_get0_untrusted(presented));
    X509_STORE_CTX_set_error(presented, error); /* selects the alert */
    if (error != X509_V_OK) {
        reject(v, leaf, why != NULL ? why : chain_error_text(error));
        return 0;
    }
    v->expires_ms = pem_expires_ms(leaf);
    if (check.intermediates_expire_ms < v->expires_ms)
        v->expires_ms = check.intermediates_expire_ms;
    v->anchor = check.anchor;
    if (check.trust != &v->set->cluster.trust || check.ca != v->set->cluster.own_ca) {
        v->peer.ca = check.ca;
        v->peer.root_ca = check.root_ca;
    }
    memcpy(v->alternate_fingerprint, check.alternate_fingerprint, sizeof v->alternate_fingerprint);
    return 1;
}

int64_t tls_contexts_trust_until_ms(const struct tls_contexts *set,
                                    const struct tls_verification *v)
{
    const struct tls_trust *trust = trust_for(set, v);
    return trust != NULL ? tls_trust_anchor_expires_ms(trust, &v->anchor) : 0;
}

static bool has_name(const STACK_OF(X509_NAME) * names, const X509_NAME *name)
{
    for (int i = 0; i < sk_X509_NAME_num(names); i++)
        if (X509_NAME_cmp(sk_X509_NAME_value(names, i), name) == 0) return true;
    return false;
}

/* Clients look for the issuer of their certificate, also if that certificate is itself trusted. */
static void add_ca_names(STACK_OF(X509_NAME) * names, const struct tls_trust *trust,
                         size_t *size_bytes)
{
    for (int i = 0; i < sk_X509_num(trust->certificates) && *size_bytes <= CA_NAMES_BYTES_MAX;
         i++) {
        X509 *trusted = sk_X509_value(trust->certificates, i);
        const X509_NAME *name = X509_check_ca(trusted) != 0 ? X509_get_subject_name(trusted)
                                                            : X509_get_issuer_name(trusted);
        if (has_name(names, name)) continue;
        X509_NAME *copy = X509_NAME_dup(name);
        ASSERT(copy != NULL && sk_X509_NAME_push(names, copy) > 0);
        *size_bytes += (size_t)i2d_X509_NAME(copy, NULL) + 2;
    }
}

/* With the names, a client that logs in with a password keeps an unrelated certificate to itself. An
 * incomplete list would hold back acceptable ones, so a list that is too long is left out. */
static void name_acceptable_cas(SSL *ssl, const struct tls_contexts *set,
                                const struct tls_context *context)
{
    STACK_OF(X509_NAME) *names = sk_X509_NAME_new_null();
    size_t size_bytes = 0;
    ASSERT(names != NULL);
    add_ca_names(names, &context->trust, &size_bytes);
    add_ca_names(names, &set->cluster.trust, &size_bytes); /* for administrators */
    if (size_bytes <= CA_NAMES_BYTES_MAX)
        SSL_set_client_CA_list(ssl, names);
    else
        sk_X509_NAME_pop_free(names, X509_NAME_free);
}

static int verify_mode(const struct tls_context *context)
{
    if (context->trust.store == NULL) return SSL_VERIFY_NONE;
    return SSL_VERIFY_PEER | (context->requires_certificate ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0);
}

SSL *tls_contexts_new_ssl(struct tls_verification *v)
{
    const struct tls_context *context = v->role == TLS_PEER_KAFKA_CLIENT
                                            ? tls_contexts_listener(v->set, v->name)
                                            : &v->set->cluster;
    ASSERT(context != NULL && context->ssl != NULL);
    bool is_server = v->role == TLS_PEER_KAFKA_CLIENT || v->role == TLS_PEER_CONTROL_CLIENT;
    SSL *ssl = SSL_new(context->ssl);
    ASSERT(ssl != NULL && SSL_set_app_data(ssl, v) == 1);
    SSL_set_verify(ssl, is_server ? verify_mode(context) : SSL_VERIFY_PEER, NULL);
    if (is_server)
        SSL_set_accept_state(ssl);
    else
        SSL_set_connect_state(ssl);
    if (is_server && context->trust.store != NULL) name_acceptable_cas(ssl, v->set, context);
    if (v->role == TLS_PEER_NODE) SSL_set_min_proto_version(ssl, TLS1_3_VERSION);
    char host[TLS_HOST_SIZE];
    if (v->role == TLS_PEER_KAFKA_LISTENER && !is_ip_literal(v->name))
        SSL_set_tlsext_host_name(ssl, tls_host_in_certificate(v->name, host));
    return ssl;
}

const struct tls_context *tls_contexts_listener(const struct tls_contexts *set, const char *name)
{
    for (size_t i = 0; i < set->listeners_n; i++)
        if (strcmp(set->listeners[i].listener, name) == 0) return &set->listeners[i];
    return NULL;
}
