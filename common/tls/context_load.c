/* Reads the certificate files into a set of contexts.
 *
 * The cluster's context and each listener's are loaded on their own, so that one cannot hold up the
 * others. A context can go wrong in two ways:
 *
 * - A failure: its files are unusable. That stops a start. A reload keeps the previous context.
 * - A defect: it loads, but peers will reject its certificate. A start goes on, because the rest of
 *   the node can still serve. A reload that would introduce a defect is a failure. */
#include <ctype.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/system_ca.h"
#include "common/tls/context.h"
#include "common/tls/pem.h"

enum { CHAIN_BYTES_MAX = 32 << 10, HTTP_TOKEN_BYTES_MIN = 16 };

static const char tls13_ciphers[] =
    "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256";
static const char tls12_ciphers[] = "ECDHE+AES128+AESGCM:ECDHE+AESGCM:ECDHE+CHACHA20";

struct loading {
    struct env *env;
    const struct tls_settings *settings;
    int64_t now_ms;
};

static void context_close(struct tls_context *context)
{
    SSL_CTX_free(context->ssl);
    tls_trust_close(&context->trust);
}

static bool new_ssl_context(const struct loading *l, struct tls_context *context, struct err *err)
{
    SSL_CTX *ssl = context->ssl = SSL_CTX_new(TLS_method());
    if (ssl == NULL || SSL_CTX_set_min_proto_version(ssl, TLS1_2_VERSION) != 1 ||
        SSL_CTX_set_ciphersuites(ssl, tls13_ciphers) != 1 ||
        SSL_CTX_set_cipher_list(ssl, tls12_ciphers) != 1) {
        err_set(err, "cannot set up TLS: %s", pem_take_error());
        return false;
    }
    const char *groups = l->settings->groups;
    if (groups[0] != '\0' && SSL_CTX_set1_groups_list(ssl, groups) != 1) {
        ERR_clear_error();
        err_set(err, "tls.groups: OpenSSL does not know one of '%s'", groups);
        return false;
    }
    SSL_CTX_set_options(ssl, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION | SSL_OP_NO_TICKET |
                                 SSL_OP_CIPHER_SERVER_PREFERENCE);
    SSL_CTX_set_mode(ssl, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
    SSL_CTX_set_session_cache_mode(ssl, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_num_tickets(ssl, 0);
    SSL_CTX_set_max_cert_list(ssl, CHAIN_BYTES_MAX);
    SSL_CTX_set_cert_verify_callback(ssl, tls_verify_peer, NULL);
    return true;
}

static bool check_node_identity(const struct loading *l, const X509 *leaf, struct err *err)
{
    const struct secure_peer *self = &l->settings->self;
    char named_text[SECURE_PEER_TEXT_SIZE], self_text[SECURE_PEER_TEXT_SIZE], uri[TLS_URI_SIZE];
    struct secure_peer named;
    const char *why = tls_identity_of(leaf, TLS_USER_NAME_CN, &named);
    if (why == NULL && named.kind == self->kind && named.node_id == self->node_id) return true;
    err_set(err, "the certificate in %s is not that of %s (URI %s): %s%s",
            l->settings->cluster.cert, secure_peer_text(self, self_text), tls_uri_text(self, uri),
            why != NULL ? why : "it names ",
            why != NULL ? "" : secure_peer_text(&named, named_text));
    return false;
}

/* Makes the checks that the other nodes will make, so that a mistake is reported where it is. */
static bool check_cluster_certificate(const struct loading *l, const struct pem_credentials *own,
                                      struct tls_context *context, struct err *err)
{
    const struct tls_files *files = &l->settings->cluster;
    bool is_node = secure_peer_is_node(&l->settings->self);
    if (!pem_check_validity(own->leaf, files->cert, l->now_ms, err)) {
        context->defects[TLS_DEFECT_VALIDITY] = *err;
        /* A node that dials with TLS can reach no other node without its certificate. */
        return is_node && l->settings->mode < SECURE_DIAL && check_node_identity(l, own->leaf, err);
    }
    if (!is_node) return true;
    if (!check_node_identity(l, own->leaf, err)) return false;
    const char *why = tls_verify_node(context, own->leaf, own->intermediates, l->now_ms);
    if (why != NULL)
        err_set(err, "the certificate in %s fails verification against %s: %s", files->cert,
                files->ca, why);
    return why == NULL;
}

static void note_listener_defects(const struct loading *l,
                                  const struct tls_listener_settings *listener, X509 *leaf,
                                  struct err defects[TLS_DEFECTS])
{
    const char *path = listener->files.cert;
    (void)pem_check_validity(leaf, path, l->now_ms, &defects[TLS_DEFECT_VALIDITY]);
    if (X509_check_purpose(leaf, X509_PURPOSE_SSL_SERVER, 0) != 1)
        err_set(&defects[TLS_DEFECT_USAGE], "the certificate in %s lacks the usage serverAuth",
                path);
    if (listener->advertised_host[0] != '\0' && !tls_names_host(leaf, listener->advertised_host))
        err_set(&defects[TLS_DEFECT_HOST],
                "the certificate in %s does not name the advertised host %s", path,
                listener->advertised_host);
    ERR_clear_error();
}

/* `listener` is NULL for the cluster's context. */
static bool load_certificate(const struct loading *l, const struct tls_files *files,
                             const struct tls_listener_settings *listener,
                             struct tls_context *context, struct err *err)
{
    struct pem_credentials own;
    if (!pem_read_credentials(l->env, files->cert, files->key, &own, err)) return false;
    context->expires_ms = pem_expires_ms(own.leaf);
    context->chain_expires_ms = pem_first_expiry_ms(own.intermediates);
    if (listener != NULL) note_listener_defects(l, listener, own.leaf, context->defects);
    bool ok = listener != NULL || check_cluster_certificate(l, &own, context, err);
    if (ok &&
        SSL_CTX_use_cert_and_key(context->ssl, own.leaf, own.key, own.intermediates, 1) != 1) {
        err_set(err, "cannot use the certificate in %s: %s", files->cert, pem_take_error());
        ok = false;
    }
    pem_credentials_close(&own);
    return ok;
}

static bool load_files(const struct loading *l, const struct tls_listener_settings *listener,
                       struct tls_context *context, struct err *err)
{
    const struct tls_files *files = listener != NULL ? &listener->files : &l->settings->cluster;
    if (files->ca[0] == '\0' && files->cert[0] == '\0') return true;
    return tls_trust_load(&context->trust, l->env, files->ca, err) &&
           new_ssl_context(l, context, err) &&
           (files->cert[0] == '\0' || load_certificate(l, files, listener, context, err));
}

static bool has_new_defect(const struct tls_context *context, const struct tls_context *previous,
                           struct err *err)
{
    for (size_t i = 0; previous != NULL && i < TLS_DEFECTS; i++) {
        if (context->defects[i].text[0] == '\0' || previous->defects[i].text[0] != '\0') continue;
        /* The certificate that is in use may have expired since it was loaded. */
        if (i == TLS_DEFECT_VALIDITY && context->expires_ms == previous->expires_ms) continue;
        *err = context->defects[i];
        return true;
    }
    return false;
}

/* After a failure, the context is a copy of `previous` if there is one. */
static bool load_context(const struct loading *l, const struct tls_listener_settings *listener,
                         const struct tls_context *previous, struct tls_context *context)
{
    struct err err;
    if (listener != NULL) {
        memcpy(context->listener, listener->name, sizeof context->listener);
        context->requires_certificate = listener->requires_certificate;
    }
    if (load_files(l, listener, context, &err) && !has_new_defect(context, previous, &err))
        return true;
    if (listener != NULL) err_wrap(&err, "listener %s", listener->name);
    if (previous != NULL) {
        context_close(context);
        *context = *previous;
        ASSERT(context->ssl == NULL || SSL_CTX_up_ref(context->ssl) == 1);
        context->trust = tls_trust_share(&previous->trust);
    }
    context->failure = err;
    return false;
}

static bool read_token(const struct loading *l, struct small_file *out, struct err *err)
{
    const char *path = l->settings->http_token;
    if (path[0] == '\0') return true;
    if (small_file_read(l->env, path, SMALL_FILE_SECRET, out, err) != STATUS_OK) return false;
    size_t n = strlen(out->text);
    while (n > 0 && isspace((unsigned char)out->text[n - 1])) out->text[--n] = '\0';
    if (n >= HTTP_TOKEN_BYTES_MIN && strpbrk(out->text, "\r\n") == NULL) return true;
    err_set(err,
            "%s must hold one line with a token of at least %d characters; create one with "
            "`openssl rand -hex 32`",
            path, HTTP_TOKEN_BYTES_MIN);
    return false;
}

/* HTTPS must not serve a certificate that the cluster's context or a listener has refused. */
static bool is_refused_elsewhere(const struct tls_settings *settings,
                                 const struct tls_contexts *set, struct err *err)
{
    for (size_t i = 0; i <= set->listeners_n; i++) {
        const struct tls_context *c = i == 0 ? &set->cluster : &set->listeners[i - 1];
        const char *path = i == 0 ? settings->cluster.cert : settings->listeners[i - 1].files.cert;
        if (c->failure.text[0] == '\0' || strcmp(path, settings->http.files.cert) != 0) continue;
        *err = c->failure;
        return true;
    }
    return false;
}

static bool load_http_certificate(const struct loading *l, const struct tls_contexts *previous,
                                  struct tls_contexts *set, struct err *err)
{
    const struct tls_listener_settings *http = &l->settings->http;
    struct pem_credentials own;
    if (http->files.cert[0] == '\0') return true;
    if (is_refused_elsewhere(l->settings, set, err) ||
        !pem_read_credentials(l->env, http->files.cert, http->files.key, &own, err))
        return false;
    set->http.expires_ms = pem_expires_ms(own.leaf);
    set->http.chain_expires_ms = pem_first_expiry_ms(own.intermediates);
    note_listener_defects(l, http, own.leaf, set->http.defects);
    set->http_cert = pem_certificates_text(own.leaf, own.intermediates);
    set->http_key = pem_key_text(own.key);
    pem_credentials_close(&own);
    return previous == NULL || !has_new_defect(&set->http, &previous->http, err);
}

static void replace_text(struct small_file *text, const struct small_file *by)
{
    small_file_close(text);
    if (by->text == NULL) return;
    *text = (struct small_file){ strdup(by->text), strlen(by->text) };
    ASSERT(text->text != NULL);
}

/* The certificate and the token fail on their own, so that one cannot hold up the other. */
static void load_http(const struct loading *l, const struct tls_contexts *previous,
                      struct tls_contexts *set)
{
    struct err err;
    bool has_certificate = load_http_certificate(l, previous, set, &err);
    bool has_token = read_token(l, &set->http_token, has_certificate ? &err : NULL);
    if (!has_certificate && previous != NULL) {
        set->http = previous->http;
        replace_text(&set->http_cert, &previous->http_cert);
        replace_text(&set->http_key, &previous->http_key);
    }
    if (!has_token && previous != NULL) replace_text(&set->http_token, &previous->http_token);
    memcpy(set->http.listener, l->settings->http.name, sizeof set->http.listener);
    if (!has_certificate || !has_token) err_set(&set->http.failure, "http: %s", err.text);
}

/* The OAuth verifier reads this file itself, and reports its problems. */
static void note_oauth_expiry(const struct loading *l, struct tls_contexts *set)
{
    struct tls_trust trust = { 0 };
    (void)tls_trust_load(&trust, l->env, l->settings->oauth_ca, NULL);
    set->oauth_ca_expires_ms = trust.expires_ms;
    tls_trust_close(&trust);
}

struct tls_contexts *tls_contexts_load(struct env *env, const struct tls_settings *settings,
                                       const struct tls_contexts *previous, struct err *err)
{
    struct tls_contexts *set = calloc(1, sizeof *set);
    ASSERT(set != NULL);
    set->refs = 1;
    set->user_name = settings->user_name;
    set->skips_host_check = settings->skips_host_check;
    struct loading l = { .env = env, .settings = settings, .now_ms = env_wall_ms(env) };
    bool is_loaded =
        load_context(&l, NULL, previous != NULL ? &previous->cluster : NULL, &set->cluster);
    bool ok = is_loaded || previous != NULL;
    set->mode = is_loaded || previous == NULL ? settings->mode : previous->mode;
    if (!ok) err_set(err, "%s", set->cluster.failure.text);
    ok = ok && tls_trust_load(&set->listeners_trust, env, settings->listeners_ca, err);
    for (size_t i = 0; ok && i < settings->listeners_n; i++) {
        const struct tls_listener_settings *listener = &settings->listeners[i];
        const struct tls_context *kept =
            previous != NULL ? tls_contexts_listener(previous, listener->name) : NULL;
        struct tls_context *context = &set->listeners[set->listeners_n++];
        ok = load_context(&l, listener, kept, context) || kept != NULL;
        if (!ok) err_set(err, "%s", context->failure.text);
    }
    if (!ok) {
        tls_contexts_unref(set);
        return NULL;
    }
    load_http(&l, previous, set);
    note_oauth_expiry(&l, set);
    return set;
}

/* Connections to another cluster are checked only at their handshake, so the store suffices. */
static bool load_profile_trust(struct slice ca, struct tls_trust *trust, struct err *err)
{
    trust->store = X509_STORE_new();
    ASSERT(trust->store != NULL);
    if (ca.n == 0) return true;
    trust->certificates = pem_parse_certificates(ca, "the CA file", err);
    for (int i = 0; i < sk_X509_num(trust->certificates); i++)
        ASSERT(X509_STORE_add_cert(trust->store, sk_X509_value(trust->certificates, i)) == 1);
    return trust->certificates != NULL;
}

static bool load_profile_certificate(const struct secure_profile *profile, int64_t now_ms,
                                     SSL_CTX *ssl, struct err *err)
{
    struct pem_credentials own;
    if (!pem_parse_credentials(profile->certificate, profile->key, &own, err)) return false;
    bool ok = pem_check_validity(own.leaf, "the client certificate file", now_ms, err);
    if (ok && SSL_CTX_use_cert_and_key(ssl, own.leaf, own.key, own.intermediates, 1) != 1) {
        err_set(err, "cannot use the client certificate: %s", pem_take_error());
        ok = false;
    }
    pem_credentials_close(&own);
    return ok;
}

static bool load_profile(const struct secure_profile *profile, int64_t now_ms,
                         struct tls_context *context, struct err *err)
{
    static const struct tls_settings defaults;
    return load_profile_trust(profile->ca, &context->trust, err) &&
           new_ssl_context(&(struct loading){ .settings = &defaults }, context, err) &&
           (profile->certificate.n == 0 ||
            load_profile_certificate(profile, now_ms, context->ssl, err));
}

bool tls_profile_check(const struct secure_profile *profile, int64_t now_ms, struct err *err)
{
    struct tls_context context = { 0 };
    bool ok = load_profile(profile, now_ms, &context, err);
    context_close(&context);
    return ok;
}

/* OpenSSL's variables replace the system's CAs. */
static void trust_system_cas(X509_STORE *store)
{
    const char *built_in = X509_get_default_cert_file(), *bundle = system_ca_bundle(built_in);
    ASSERT(X509_STORE_set_default_paths(store) == 1);
    if (bundle != NULL && bundle != built_in && getenv(X509_get_default_cert_file_env()) == NULL &&
        getenv(X509_get_default_cert_dir_env()) == NULL)
        X509_STORE_load_file(store, bundle);
}

struct tls_contexts *tls_contexts_of_profile(const struct secure_profile *profile, int64_t now_ms,
                                             struct err *err)
{
    struct tls_contexts *set = calloc(1, sizeof *set);
    ASSERT(set != NULL);
    set->refs = 1;
    if (!load_profile(profile, now_ms, &set->cluster, err)) {
        tls_contexts_unref(set);
        return NULL;
    }
    if (profile->ca.n == 0) trust_system_cas(set->cluster.trust.store);
    set->skips_host_check = profile->skips_host_check;
    ERR_clear_error();
    return set;
}

void tls_contexts_unref(struct tls_contexts *set)
{
    if (set == NULL || --set->refs > 0) return;
    context_close(&set->cluster);
    tls_trust_close(&set->listeners_trust);
    for (size_t i = 0; i < set->listeners_n; i++) context_close(&set->listeners[i]);
    small_file_close(&set->http_cert);
    small_file_close(&set->http_key);
    small_file_close(&set->http_token);
    free(set);
}
