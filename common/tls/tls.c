/* A reload runs every 10 seconds, and when tls_reload asks for one:
 *
 * 1. A job hashes the files. If they have not changed and the reload was not asked for, it ends.
 * 2. The job builds and checks new contexts.
 * 3. The loop installs them for new connections. Established connections keep their keys.
 *
 * A context that fails in step 2 stays as it was, and every later round tries it again.
 *
 * Once a second, connections are closed whose peer certificate has expired, has been revoked, or was
 * issued by a CA that is no longer trusted. */
#include <openssl/evp.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/time_text.h"
#include "common/env/small_file.h"
#include "common/tls/pem.h"
#include "common/tls/state.h"

enum { FILES_CHECK_MS = 10000, SWEEP_MS = 1000, DAY_MS = 86400000 };

struct tls_reload {
    struct tls *tls;
    struct env_job job;
    struct tls_settings settings;
    bool is_asked_for, is_retry;
    bool have_files_changed;
    uint8_t files_digest[32];
    struct tls_contexts *contexts; /* NULL if there was nothing to do */
};

static void reload_start(struct tls *t, bool is_asked_for);

/* ---- expiry ---- */

/* The names are labels of tls_certificate_expiry_seconds. */
struct expiry {
    const char *certificate, *listener;
    int64_t expires_ms;
};

struct expiries {
    struct expiry at[4 + 2 * TLS_LISTENERS_MAX];
    size_t n;
    struct expiry first; /* zeroed if there is none */
};

static int64_t earlier(int64_t a_ms, int64_t b_ms)
{
    return a_ms == 0 || (b_ms != 0 && b_ms < a_ms) ? b_ms : a_ms;
}

static void add_expiry(struct expiries *all, const char *certificate, const char *listener,
                       int64_t expires_ms)
{
    if (expires_ms == 0) return;
    all->at[all->n++] = (struct expiry){ certificate, listener, expires_ms };
    if (all->n == 1 || expires_ms < all->first.expires_ms) all->first = all->at[all->n - 1];
}

static struct expiries expiries_of(const struct tls_contexts *set)
{
    struct expiries all = { .n = 0 };
    add_expiry(&all, "node", "", set->cluster.expires_ms);
    add_expiry(&all, "ca", "",
               earlier(set->cluster.chain_expires_ms, set->cluster.trust.expires_ms));
    for (size_t i = 0; i < set->listeners_n; i++) {
        const struct tls_context *c = &set->listeners[i];
        add_expiry(&all, "listener", c->listener, earlier(c->expires_ms, c->chain_expires_ms));
        add_expiry(&all, "client_ca", c->listener, c->trust.expires_ms);
    }
    add_expiry(&all, "http", "", earlier(set->http.expires_ms, set->http.chain_expires_ms));
    add_expiry(&all, "oauth_ca", "", set->oauth_ca_expires_ms);
    return all;
}

/* ---- loading ---- */

/* The cluster's context, then the listeners', then that of HTTP, then NULL. */
static const struct tls_context *context_at(const struct tls_contexts *set, size_t i)
{
    if (i == set->listeners_n + 1) return &set->http;
    return i == 0 ? &set->cluster : i <= set->listeners_n ? &set->listeners[i - 1] : NULL;
}

static void hash_file(struct env *env, const char *path, EVP_MD_CTX *hash)
{
    struct small_file file = { 0 };
    if (path[0] != '\0') (void)small_file_read(env, path, SMALL_FILE_PUBLIC, &file, NULL);
    EVP_DigestUpdate(hash, &file.size_bytes, sizeof file.size_bytes);
    EVP_DigestUpdate(hash, file.text, file.size_bytes);
    small_file_close(&file);
}

static void hash_files(struct env *env, const struct tls_files *files, EVP_MD_CTX *hash)
{
    hash_file(env, files->ca, hash);
    hash_file(env, files->cert, hash);
    hash_file(env, files->key, hash);
}

static bool has_files(const struct tls_settings *settings)
{
    return settings->cluster.ca[0] != '\0' || settings->listeners_n > 0 ||
           settings->http.files.cert[0] != '\0' || settings->http_token[0] != '\0' ||
           settings->oauth_ca[0] != '\0';
}

static void digest_files(struct env *env, const struct tls_settings *settings, uint8_t out[32])
{
    if (!has_files(settings)) return;
    EVP_MD_CTX *hash = EVP_MD_CTX_new();
    ASSERT(hash != NULL && EVP_DigestInit(hash, EVP_sha256()) == 1);
    hash_files(env, &settings->cluster, hash);
    for (size_t i = 0; i < settings->listeners_n; i++)
        hash_files(env, &settings->listeners[i].files, hash);
    hash_files(env, &settings->http.files, hash);
    hash_file(env, settings->http_token, hash);
    hash_file(env, settings->oauth_ca, hash);
    EVP_DigestFinal(hash, out, NULL);
    EVP_MD_CTX_free(hash);
}

/* HTTPS may be reached by another name than the advertised one. Only losing that name is a failure. */
static bool has_defect(const struct tls_contexts *set, const struct tls_context *c,
                       enum tls_defect d)
{
    return c->defects[d].text[0] != '\0' && (c != &set->http || d != TLS_DEFECT_HOST);
}

static void log_defects(struct trace *trace, const struct tls_contexts *set,
                        const struct tls_context *c)
{
    for (enum tls_defect i = TLS_DEFECT_VALIDITY; i < TLS_DEFECTS; i++)
        if (has_defect(set, c, i))
            TRACE_WARN(trace, "certificate will be rejected by peers listener=%s reason=\"%s\"",
                       c->listener[0] != '\0' ? c->listener : "control", c->defects[i].text);
}

static void list_cas(struct tls *t)
{
    const struct tls_context *c;
    size_t cluster_n = 0;
    t->cas.n = 0;
    ARRAY_RESERVE(&t->cas, 1);
    for (size_t i = 0; (c = context_at(t->contexts, i)) != NULL; i++) {
        for (int j = 0; j < sk_X509_num(c->trust.certificates); j++)
            ARRAY_APPEND(&t->cas, tls_ca_fingerprint(sk_X509_value(c->trust.certificates, j)));
        if (i == 0) cluster_n = t->cas.n;
    }
    t->secure.cas = (struct secure_cas){ t->cas.at, cluster_n };
    t->secure.client_cas = (struct secure_cas){ t->cas.at + cluster_n, t->cas.n - cluster_n };
}

/* The CAs above a node's certificate may be in its own file. */
static const char *file_of(const struct tls *t, const struct expiry *e)
{
    const struct tls_settings *s = &t->settings;
    if (e->expires_ms == 0) return NULL;
    for (const struct tls_listener_settings *l = s->listeners; l < s->listeners + s->listeners_n;
         l++)
        if (strcmp(l->name, e->listener) == 0)
            return strcmp(e->certificate, "client_ca") == 0 ? l->files.ca : l->files.cert;
    if (strcmp(e->certificate, "http") == 0) return s->http.files.cert;
    if (strcmp(e->certificate, "oauth_ca") == 0) return s->oauth_ca;
    bool is_trusted =
        strcmp(e->certificate, "ca") == 0 && e->expires_ms == t->contexts->cluster.trust.expires_ms;
    return is_trusted ? s->cluster.ca : s->cluster.cert;
}

static void install(struct tls *t, struct tls_contexts *take_contexts)
{
    struct trace *trace = t->opts.env->trace;
    tls_contexts_unref(t->contexts);
    t->contexts = take_contexts;
    list_cas(t);
    struct expiry first = expiries_of(t->contexts).first;
    t->secure.mode = t->contexts->mode;
    t->secure.expires_ms = first.expires_ms;
    t->secure.expiring_file = file_of(t, &first);
    t->secure.has_reload_failed = false;
    const struct tls_context *c;
    for (size_t i = 0; (c = context_at(t->contexts, i)) != NULL; i++) {
        if (c->failure.text[0] == '\0') log_defects(trace, t->contexts, c);
        t->secure.has_reload_failed |= c->failure.text[0] != '\0';
    }
    if (first.expires_ms != 0 && !t->secure.has_reload_failed)
        TRACE_INFO(trace, "certificates loaded tls.cluster=%s first_expiry=%s certificate=%s%s%s",
                   secure_mode_name(t->secure.mode), time_text_of(first.expires_ms).text,
                   first.certificate, first.listener[0] != '\0' ? " listener=" : "",
                   first.listener);
}

/* Only the end of this job replaces tls.contexts, so the job may read them. */
static void reload_work(struct env_job *job)
{
    struct tls_reload *r = CONTAINER_OF(job, struct tls_reload, job);
    struct env *env = r->tls->opts.env;
    digest_files(env, &r->settings, r->files_digest);
    r->have_files_changed =
        memcmp(r->files_digest, r->tls->files_digest, sizeof r->files_digest) != 0;
    if (!r->is_asked_for && !r->is_retry && !r->have_files_changed) return;
    r->contexts = tls_contexts_load(env, &r->settings, r->tls->contexts, NULL);
    ASSERT(r->contexts != NULL);
}

/* Logs the failures that are new, and returns whether any has come or gone. */
static bool report_failures(struct tls *t, const struct tls_reload *r)
{
    bool has_news = false, has_failed = false;
    const struct tls_context *c;
    for (size_t i = 0; (c = context_at(r->contexts, i)) != NULL; i++) {
        bool is_new = strcmp(c->failure.text, context_at(t->contexts, i)->failure.text) != 0;
        has_news |= is_new;
        if (c->failure.text[0] == '\0' || !(is_new || r->is_asked_for)) continue;
        has_failed = true;
        TRACE_ERROR(t->opts.env->trace,
                    "certificate reload failed; the previous TLS settings stay in use error=\"%s\"",
                    c->failure.text);
    }
    t->reload_failures += has_failed;
    return has_news;
}

static void reload_apply(struct tls *t, struct tls_reload *r)
{
    if (r->contexts != NULL &&
        (report_failures(t, r) || r->is_asked_for || r->have_files_changed)) {
        install(t, r->contexts);
        r->contexts = NULL;
        memcpy(t->files_digest, r->files_digest, sizeof t->files_digest);
        t->opts.on_reloaded(t->opts.owner);
    }
    if (t->is_reload_wanted) reload_start(t, true);
}

static void reload_done(struct env_job *job)
{
    struct tls_reload *r = CONTAINER_OF(job, struct tls_reload, job);
    struct tls *t = r->tls;
    t->reload = NULL;
    if (t->on_closed == NULL) reload_apply(t, r);
    tls_contexts_unref(r->contexts);
    free(r);
    tls_job_ended(t);
}

static void reload_start(struct tls *t, bool is_asked_for)
{
    struct tls_reload *r = t->reload = calloc(1, sizeof *r);
    ASSERT(r != NULL);
    r->tls = t;
    r->settings = t->settings;
    r->is_asked_for = is_asked_for;
    r->is_retry = t->secure.has_reload_failed;
    t->is_reload_wanted = false;
    t->jobs++;
    env_spawn(t->opts.env, &r->job, ENV_JOB_OTHER, reload_work, reload_done);
}

void tls_reload(struct tls *t, const struct tls_settings *settings)
{
    ASSERT(t->opts.on_reloaded != NULL && settings->listeners_n == t->settings.listeners_n);
    t->settings = *settings;
    t->is_reload_wanted = true;
    if (t->reload == NULL) reload_start(t, true);
}

static void on_files_timer(struct env_timer *timer)
{
    struct tls *t = CONTAINER_OF(timer, struct tls, files_timer);
    env_timer_start(t->opts.env, timer, FILES_CHECK_MS, on_files_timer);
    if (t->reload == NULL && has_files(&t->settings)) reload_start(t, false);
}

struct tls_http tls_http_of(const struct env *env)
{
    if (env->secure == NULL) return (struct tls_http){ 0 };
    const struct tls_contexts *set = ((const struct tls *)env->secure)->contexts;
    const char *failure = set->http.failure.text;
    return (struct tls_http){ .cert = set->http_cert.text,
                              .key = set->http_key.text,
                              .token = set->http_token.text,
                              .failure = failure[0] != '\0' ? failure : NULL };
}

bool tls_own_identity(const struct tls *t, enum tls_user_name user_name, struct secure_peer *out)
{
    const SSL_CTX *ssl = t->contexts->cluster.ssl;
    const X509 *certificate = ssl != NULL ? SSL_CTX_get0_certificate(ssl) : NULL;
    return certificate != NULL && tls_identity_of(certificate, user_name, out) == NULL;
}

/* ---- established connections ---- */

bool tls_is_revoked(const struct tls *t, const struct tls_verification *v)
{
    bool has_certificate = v->expires_ms != 0;
    return has_certificate && t->secure.is_revoked != NULL &&
           (t->secure.is_revoked(t->secure.owner, v->peer.fingerprint) ||
            t->secure.is_revoked(t->secure.owner, v->alternate_fingerprint));
}

static const char *why_unacceptable(const struct tls *t, const struct tls_verification *v,
                                    int64_t now_ms)
{
    if (now_ms >= v->expires_ms) return "the peer's certificate has expired";
    if (tls_is_revoked(t, v)) return "the peer's certificate is revoked";
    int64_t trusted_until_ms = tls_contexts_trust_until_ms(t->contexts, v);
    if (trusted_until_ms == 0) return "the peer's CA is no longer trusted";
    return now_ms >= trusted_until_ms ? "the peer's CA has expired" : NULL;
}

static void disconnect(struct tls *t, struct tls_stream *s, const char *why)
{
    char address[ENV_PEER_TEXT_SIZE], name[SECURE_PEER_TEXT_SIZE], left_out[TRACE_LEFT_OUT_SIZE];
    char escaped[TRACE_ESCAPED_SIZE];
    struct env_ip ip;
    env_stream_peer(s->transport, address, &ip);
    if (trace_ration_take(&t->closings, env_now_us(t->opts.env), left_out))
        TRACE_WARN(t->opts.env->trace,
                   "TLS connection closed peer=%s identity=\"%s\" reason=\"%s\"%s", address,
                   trace_escape(slice_of_text(secure_peer_text(&s->verification.peer, name)),
                                escaped),
                   why, left_out);
    tls_stream_end(s, why);
}

static void on_sweep_timer(struct env_timer *timer)
{
    struct tls *t = CONTAINER_OF(timer, struct tls, sweep_timer);
    int64_t now_ms = env_wall_ms(t->opts.env);
    env_timer_start_coarse(t->opts.env, timer, SWEEP_MS, on_sweep_timer);
    LIST_FOR_EACH_SAFE(it, &t->streams.verified)
    {
        struct tls_stream *s = LIST_ENTRY(it, struct tls_stream, node);
        const char *why = why_unacceptable(t, &s->verification, now_ms);
        if (why != NULL) disconnect(t, s, why);
    }
}

/* ---- metrics ---- */

static void emit_expiries(void *arg, struct metrics_reading *into)
{
    const struct tls *t = arg;
    struct expiries all = expiries_of(t->contexts);
    for (size_t i = 0; i < all.n; i++) {
        const struct expiry *e = &all.at[i];
        int64_t left_seconds = (e->expires_ms - env_wall_ms(t->opts.env)) / 1000;
        metrics_emit(into, (const char *const[]){ e->certificate, e->listener },
                     (double)left_seconds);
    }
}

static void emit_reload_failures(void *arg, struct metrics_reading *into)
{
    metrics_emit(into, NULL, (double)((const struct tls *)arg)->reload_failures);
}

static double has_reload_failed(void *arg)
{
    return ((const struct tls *)arg)->secure.has_reload_failed ? 1 : 0;
}

void tls_add_metrics(struct tls *t, struct metrics *m)
{
    static const char *const labels[] = { "certificate", "listener" };
    metrics_read(
        m, METRIC_GAUGE, "tls_certificate_expiry_seconds",
        "Time until a certificate in use expires: node, ca, listener (with its chain), client_ca, http or oauth_ca.",
        labels, 2, emit_expiries, t);
    metrics_read(m, METRIC_COUNTER, "tls_reload_failures_total", "Certificate reloads that failed.",
                 NULL, 0, emit_reload_failures, t);
    metrics_gauge(m, "tls_reload_failed",
                  "1 if the certificate files cannot be loaded and older ones are in use, else 0.",
                  has_reload_failed, t);
}

/* ---- life ---- */

static bool has_listener(const struct secure *s, const char *listener)
{
    return tls_contexts_listener(((const struct tls *)s)->contexts, listener) != NULL;
}

static bool check_profile(struct secure *s, const struct secure_profile *profile, struct err *err)
{
    return tls_profile_check(profile, env_wall_ms(((struct tls *)s)->opts.env), err);
}

enum status tls_open(const struct tls_opts *opts, struct tls **out, struct err *err)
{
    static const struct secure_ops ops = {
        .has_listener = has_listener,
        .accept = tls_handshake_accept,
        .connect = tls_handshake_connect,
        .cancel = tls_handshake_cancel,
        .stream_problem = tls_stream_problem,
        .check_profile = check_profile,
    };
    /* Worker threads outlive main, and free their OpenSSL state only when they end. */
    OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
    struct tls *t = calloc(1, sizeof *t);
    ASSERT(t != NULL);
    t->secure.ops = &ops;
    t->opts = *opts;
    list_init(&t->openings);
    t->settings = *opts->settings;
    t->opts.settings = &t->settings;
    digest_files(opts->env, &t->settings, t->files_digest);
    struct tls_contexts *contexts = tls_contexts_load(opts->env, &t->settings, NULL, err);
    *out = NULL;
    if (contexts == NULL) {
        free(t);
        return STATUS_INVALID;
    }
    install(t, contexts);
    tls_streams_init(&t->streams);
    if (opts->on_reloaded != NULL) {
        env_timer_start(opts->env, &t->files_timer, FILES_CHECK_MS, on_files_timer);
        env_timer_start_coarse(opts->env, &t->sweep_timer, SWEEP_MS, on_sweep_timer);
    }
    opts->env->secure = &t->secure;
    *out = t;
    return STATUS_OK;
}

enum status tls_check(struct env *env, const struct tls_settings *settings,
                      void (*on_warning)(void *arg, const char *text), void *arg, struct err *err)
{
    struct tls_contexts *set = tls_contexts_load(env, settings, NULL, err);
    if (set == NULL) return STATUS_INVALID;
    enum status s = STATUS_OK;
    const struct tls_context *c;
    for (size_t i = 0; (c = context_at(set, i)) != NULL; i++) {
        for (enum tls_defect d = TLS_DEFECT_VALIDITY; d < TLS_DEFECTS; d++) {
            struct err defect = c->defects[d];
            if (!has_defect(set, c, d)) continue;
            if (i > 0) err_wrap(&defect, "listener %s", c->listener);
            if (d == TLS_DEFECT_HOST) { /* clients may be set up not to check it */
                on_warning(arg, defect.text);
            } else {
                err_set(err, "%s", defect.text);
                s = STATUS_INVALID;
            }
        }
    }
    if (set->http.failure.text[0] != '\0') {
        err_set(err, "%s", set->http.failure.text);
        s = STATUS_INVALID;
    }
    struct expiries all = expiries_of(set);
    for (const struct expiry *e = all.at; s == STATUS_OK && e < all.at + all.n; e++) {
        struct err text;
        int64_t left_ms = e->expires_ms - env_wall_ms(env);
        err_set(&text, "the %s certificate%s%s %s at %s", e->certificate,
                e->listener[0] != '\0' ? " of " : "", e->listener,
                left_ms > 0 ? "expires" : "expired", time_text_of(e->expires_ms).text);
        if (left_ms < (int64_t)TLS_EXPIRY_WARNING_DAYS * DAY_MS) on_warning(arg, text.text);
    }
    tls_contexts_unref(set);
    return s;
}

static void on_idle(struct env_deferred *d)
{
    struct tls *t = CONTAINER_OF(d, struct tls, closed);
    void (*on_closed)(void *arg) = t->on_closed;
    void *arg = t->on_closed_arg;
    t->opts.env->secure = NULL;
    tls_streams_close(&t->streams);
    tls_contexts_unref(t->contexts);
    ARRAY_FREE(&t->cas);
    free(t);
    on_closed(arg);
}

void tls_job_ended(struct tls *t)
{
    ASSERT(t->jobs > 0);
    if (--t->jobs == 0 && t->on_closed != NULL) env_defer(t->opts.env, &t->closed, on_idle);
}

void tls_close(struct tls *t, void (*on_closed)(void *arg), void *arg)
{
    t->on_closed = on_closed;
    t->on_closed_arg = arg;
    env_timer_stop(t->opts.env, &t->files_timer);
    env_timer_stop(t->opts.env, &t->sweep_timer);
    if (t->jobs == 0) env_defer(t->opts.env, &t->closed, on_idle);
}
