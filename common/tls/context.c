#include "common/tls/context.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/tls/pem.h"

enum { CHAIN_BYTES_MAX = 32 << 10, SECURITY_LEVEL = 2 /* 112 bits: RSA 2048, no SHA-1 */ };

static const char tls13_ciphers[] =
    "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256";
static const char tls12_ciphers[] = "ECDHE+AES128+AESGCM:ECDHE+AESGCM:ECDHE+CHACHA20";

/* ---- verification ---- */

struct chain_check {
    const struct tls_trust *trust;
    int purpose;      /* X509_PURPOSE_SSL_CLIENT or X509_PURPOSE_SSL_SERVER */
    const char *host; /* NULL: any */
    int64_t now_ms;
    /* results */
    int64_t ca_expires_ms;
    uint8_t ca_fingerprint[SECURE_FINGERPRINT_BYTES];
    uint8_t alternate_fingerprint[SECURE_FINGERPRINT_BYTES]; /* of the leaf */
};

static bool is_ip_literal(const char *host)
{
    uint8_t bytes[16];
    return inet_pton(AF_INET, host, bytes) == 1 || inet_pton(AF_INET6, host, bytes) == 1;
}

static bool require_host(X509_VERIFY_PARAM *param, const char *host)
{
    size_t n = strlen(host);
    if (is_ip_literal(host)) return X509_VERIFY_PARAM_set1_ip_asc(param, host) == 1;
    if (n > 0 && host[n - 1] == '.') n--;
    X509_VERIFY_PARAM_set_hostflags(param, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    return n > 0 && X509_VERIFY_PARAM_set1_host(param, host, n) == 1;
}

static bool note_chain(struct chain_check *check, STACK_OF(X509) * chain)
{
    const X509 *leaf = sk_X509_value(chain, 0);
    int top = sk_X509_num(chain) - 1;
    check->ca_expires_ms = pem_expires_ms(sk_X509_value(chain, top));
    for (int i = 1; i < top; i++) {
        int64_t expires_ms = pem_expires_ms(sk_X509_value(chain, i));
        if (expires_ms < check->ca_expires_ms) check->ca_expires_ms = expires_ms;
    }
    pem_fingerprint(sk_X509_value(chain, top), check->ca_fingerprint);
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
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN: return "it was not issued by a trusted CA";
    case X509_V_ERR_CERT_HAS_EXPIRED: return "it or its CA has expired";
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH: return "it was issued for another host name or address";
    case X509_V_ERR_INVALID_PURPOSE: return "it lacks the usage serverAuth or clientAuth";
    default: return X509_verify_cert_error_string(error);
    }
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
    if (v->role == TLS_PEER_KAFKA_LISTENER) return NULL;
    const char *why = tls_identity_of(leaf, v->set->user_name, &v->peer);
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
static int verify_peer(X509_STORE_CTX *presented, void *arg)
{
    SSL *ssl = X509_STORE_CTX_get_ex_data(presented, SSL_get_ex_data_X509_STORE_CTX_idx());
    struct tls_verification *v = SSL_get_app_data(ssl);
    X509 *leaf = X509_STORE_CTX_get0_cert(presented);
    const char *why = read_identity(v, leaf);
    struct chain_check check = {
        .trust = trust_for(v->set, v),
        .purpose = SSL_is_server(ssl) ? X509_PURPOSE_SSL_CLIENT : X509_PURPOSE_SSL_SERVER,
        .host = v->role == TLS_PEER_KAFKA_LISTENER ? v->name : NULL,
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
    if (check.ca_expires_ms < v->expires_ms) v->expires_ms = check.ca_expires_ms;
    memcpy(v->ca_fingerprint, check.ca_fingerprint, sizeof v->ca_fingerprint);
    memcpy(v->alternate_fingerprint, check.alternate_fingerprint, sizeof v->alternate_fingerprint);
    return 1;
}

bool tls_contexts_trust(const struct tls_contexts *set, const struct tls_verification *v)
{
    const struct tls_trust *trust = trust_for(set, v);
    for (size_t i = 0; trust != NULL && i < trust->fingerprints_n; i++)
        if (memcmp(trust->fingerprints[i], v->ca_fingerprint, sizeof v->ca_fingerprint) == 0)
            return true;
    return false;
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
    if (v->role == TLS_PEER_NODE) SSL_set_min_proto_version(ssl, TLS1_3_VERSION);
    if (v->role == TLS_PEER_KAFKA_LISTENER && !is_ip_literal(v->name))
        SSL_set_tlsext_host_name(ssl, v->name);
    return ssl;
}

/* ---- loading ---- */

struct loading {
    struct env *env;
    const struct tls_settings *settings;
    struct tls_contexts *set;
    struct err *err;
};

static bool load_trust(struct loading *l, const char *path, struct tls_trust *trust)
{
    if (path[0] == '\0') return true;
    STACK_OF(X509) *all = pem_read_certificates(l->env, path, l->err);
    if (all == NULL) return false;
    trust->store = X509_STORE_new();
    trust->fingerprints_n = (size_t)sk_X509_num(all);
    trust->fingerprints = calloc(trust->fingerprints_n, sizeof *trust->fingerprints);
    ASSERT(trust->store != NULL && trust->fingerprints != NULL);
    for (int i = 0; i < sk_X509_num(all); i++) {
        ASSERT(X509_STORE_add_cert(trust->store, sk_X509_value(all, i)) == 1);
        pem_fingerprint(sk_X509_value(all, i), trust->fingerprints[i]);
    }
    pem_free_certificates(all);
    return true;
}

static bool new_ssl_context(struct loading *l, struct tls_context *context)
{
    SSL_CTX *ssl = context->ssl = SSL_CTX_new(TLS_method());
    if (ssl == NULL || SSL_CTX_set_min_proto_version(ssl, TLS1_2_VERSION) != 1 ||
        SSL_CTX_set_ciphersuites(ssl, tls13_ciphers) != 1 ||
        SSL_CTX_set_cipher_list(ssl, tls12_ciphers) != 1) {
        err_set(l->err, "cannot set up TLS: %s", pem_take_error());
        return false;
    }
    const char *groups = l->settings->groups;
    if (groups[0] != '\0' && SSL_CTX_set1_groups_list(ssl, groups) != 1) {
        ERR_clear_error();
        err_set(l->err, "tls.groups: OpenSSL does not know one of '%s'", groups);
        return false;
    }
    SSL_CTX_set_options(ssl, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION | SSL_OP_NO_TICKET |
                                 SSL_OP_CIPHER_SERVER_PREFERENCE);
    SSL_CTX_set_mode(ssl, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
    SSL_CTX_set_session_cache_mode(ssl, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_num_tickets(ssl, 0);
    SSL_CTX_set_max_cert_list(ssl, CHAIN_BYTES_MAX);
    SSL_CTX_set_cert_verify_callback(ssl, verify_peer, NULL);
    return true;
}

/* Makes the checks that the other nodes will make, so that a mistake is reported where it is. */
static bool check_node_certificate(struct loading *l, X509 *leaf, STACK_OF(X509) * intermediates)
{
    static const int purposes[] = { X509_PURPOSE_SSL_SERVER, X509_PURPOSE_SSL_CLIENT };
    const struct tls_files *files = &l->settings->cluster;
    const struct secure_peer *self = &l->settings->self;
    char named_text[SECURE_PEER_TEXT_SIZE], self_text[SECURE_PEER_TEXT_SIZE], uri[TLS_URI_SIZE];
    struct secure_peer named;
    const char *why = tls_identity_of(leaf, TLS_USER_NAME_CN, &named);
    if (why != NULL || named.kind != self->kind || named.node_id != self->node_id) {
        err_set(l->err, "the certificate in %s is not that of %s (URI %s): %s%s", files->cert,
                secure_peer_text(self, self_text), tls_uri_text(self, uri),
                why != NULL ? why : "it names ",
                why != NULL ? "" : secure_peer_text(&named, named_text));
        return false;
    }
    for (size_t i = 0; i < sizeof purposes / sizeof *purposes; i++) {
        struct chain_check check = { .trust = &l->set->cluster.trust,
                                     .purpose = purposes[i],
                                     .now_ms = env_wall_ms(l->env) };
        int error = check_chain(&check, leaf, intermediates);
        if (error != X509_V_OK) {
            err_set(l->err, "the certificate in %s fails verification against %s: %s", files->cert,
                    files->ca, chain_error_text(error));
            return false;
        }
        l->set->ca_expires_ms = check.ca_expires_ms;
    }
    return true;
}

static bool load_certificate(struct loading *l, const struct tls_files *files,
                             struct tls_context *context)
{
    STACK_OF(X509) *chain = pem_read_certificates(l->env, files->cert, l->err);
    if (chain == NULL) return false;
    X509 *leaf = sk_X509_shift(chain);
    EVP_PKEY *key = pem_read_key(l->env, files->key, leaf, files->cert, l->err);
    bool ok = key != NULL && pem_check_validity(leaf, files->cert, env_wall_ms(l->env), l->err);
    if (ok && context == &l->set->cluster && secure_peer_is_node(&l->settings->self))
        ok = check_node_certificate(l, leaf, chain);
    if (ok && SSL_CTX_use_cert_and_key(context->ssl, leaf, key, chain, 1) != 1) {
        err_set(l->err, "cannot use the certificate in %s: %s", files->cert, pem_take_error());
        ok = false;
    }
    context->expires_ms = pem_expires_ms(leaf);
    EVP_PKEY_free(key);
    X509_free(leaf);
    pem_free_certificates(chain);
    return ok;
}

static bool load_context(struct loading *l, const struct tls_files *files,
                         struct tls_context *context)
{
    if (files->ca[0] == '\0' && files->cert[0] == '\0') return true;
    return load_trust(l, files->ca, &context->trust) && new_ssl_context(l, context) &&
           (files->cert[0] == '\0' || load_certificate(l, files, context));
}

static bool load_listener(struct loading *l, const struct tls_listener_settings *settings)
{
    struct tls_context *context = &l->set->listeners[l->set->listeners_n++];
    memcpy(context->listener, settings->name, sizeof context->listener);
    context->requires_certificate = settings->requires_certificate;
    if (load_context(l, &settings->files, context)) return true;
    err_wrap(l->err, "listener %s", settings->name);
    return false;
}

struct tls_contexts *tls_contexts_load(struct env *env, const struct tls_settings *settings,
                                       struct err *err)
{
    struct tls_contexts *set = calloc(1, sizeof *set);
    ASSERT(set != NULL);
    set->refs = 1;
    set->user_name = settings->user_name;
    struct loading l = { .env = env, .settings = settings, .set = set, .err = err };
    bool ok = load_context(&l, &settings->cluster, &set->cluster) &&
              load_trust(&l, settings->listeners_ca, &set->listeners_trust);
    for (size_t i = 0; ok && i < settings->listeners_n; i++)
        ok = load_listener(&l, &settings->listeners[i]);
    if (ok) return set;
    tls_contexts_unref(set);
    return NULL;
}

static void trust_close(struct tls_trust *trust)
{
    X509_STORE_free(trust->store);
    free(trust->fingerprints);
}

static void context_close(struct tls_context *context)
{
    SSL_CTX_free(context->ssl);
    trust_close(&context->trust);
}

void tls_contexts_unref(struct tls_contexts *set)
{
    if (set == NULL || --set->refs > 0) return;
    context_close(&set->cluster);
    trust_close(&set->listeners_trust);
    for (size_t i = 0; i < set->listeners_n; i++) context_close(&set->listeners[i]);
    free(set);
}

const struct tls_context *tls_contexts_listener(const struct tls_contexts *set, const char *name)
{
    for (size_t i = 0; i < set->listeners_n; i++)
        if (strcmp(set->listeners[i].listener, name) == 0) return &set->listeners[i];
    return NULL;
}
