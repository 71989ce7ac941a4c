/* A reload runs every 10 seconds, and when tls_reload asks for one:
 *
 * 1. A job hashes the files. If they have not changed and the reload was not asked for, it ends.
 * 2. The job builds and checks new contexts.
 * 3. The loop installs them for new connections. Established connections keep their keys.
 *
 * If step 2 fails, the old contexts stay, and every later round tries again.
 *
 * Once a second, connections are closed whose peer certificate has expired, has been revoked, or was
 * issued by a CA that is no longer trusted. */
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/env/small_file.h"
#include "common/tls/pem.h"
#include "common/tls/state.h"

enum { FILES_CHECK_MS = 10000, SWEEP_MS = 1000 };

struct tls_reload {
    struct tls *tls;
    struct env_job job;
    struct tls_settings settings;
    bool is_asked_for, is_needed;
    uint8_t files_digest[32];
    struct tls_contexts *contexts;
    struct err err;
};

static void reload_start(struct tls *t, bool is_asked_for);

/* ---- loading ---- */

static void hash_files(struct env *env, const struct tls_files *files, EVP_MD_CTX *hash)
{
    const char *paths[] = { files->ca, files->cert, files->key };
    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++) {
        struct small_file file = { 0 };
        if (paths[i][0] != '\0')
            (void)small_file_read(env, paths[i], SMALL_FILE_PUBLIC, &file, NULL);
        EVP_DigestUpdate(hash, &file.size_bytes, sizeof file.size_bytes);
        EVP_DigestUpdate(hash, file.text, file.size_bytes);
        small_file_close(&file);
    }
}

static bool has_files(const struct tls_settings *settings)
{
    return settings->cluster.ca[0] != '\0' || settings->listeners_n > 0;
}

static void digest_files(struct env *env, const struct tls_settings *settings, uint8_t out[32])
{
    if (!has_files(settings)) return;
    EVP_MD_CTX *hash = EVP_MD_CTX_new();
    ASSERT(hash != NULL && EVP_DigestInit(hash, EVP_sha256()) == 1);
    hash_files(env, &settings->cluster, hash);
    for (size_t i = 0; i < settings->listeners_n; i++)
        hash_files(env, &settings->listeners[i].files, hash);
    EVP_DigestFinal(hash, out, NULL);
    EVP_MD_CTX_free(hash);
}

static int64_t earlier(int64_t a_ms, int64_t b_ms)
{
    return a_ms == 0 || (b_ms != 0 && b_ms < a_ms) ? b_ms : a_ms;
}

static void install(struct tls *t, struct tls_contexts *take_contexts, enum secure_mode mode)
{
    tls_contexts_unref(t->contexts);
    t->contexts = take_contexts;
    t->secure.mode = mode;
    t->secure.has_reload_failed = false;
    t->secure.expires_ms = earlier(t->contexts->cluster.expires_ms, t->contexts->ca_expires_ms);
    for (size_t i = 0; i < t->contexts->listeners_n; i++)
        t->secure.expires_ms = earlier(t->secure.expires_ms, t->contexts->listeners[i].expires_ms);
    t->reload_error.text[0] = '\0';
    char when[PEM_TIME_SIZE];
    if (t->secure.expires_ms != 0)
        TRACE_INFO(t->opts.env->trace, "certificates loaded tls.cluster=%s first_expiry=%s",
                   secure_mode_name(mode), pem_time_text(t->secure.expires_ms, when));
}

static void reload_work(struct env_job *job)
{
    struct tls_reload *r = CONTAINER_OF(job, struct tls_reload, job);
    struct env *env = r->tls->opts.env;
    digest_files(env, &r->settings, r->files_digest);
    r->is_needed |= memcmp(r->files_digest, r->tls->files_digest, sizeof r->files_digest) != 0;
    if (r->is_needed) r->contexts = tls_contexts_load(env, &r->settings, &r->err);
}

static void report_failure(struct tls *t, const struct tls_reload *r)
{
    t->secure.has_reload_failed = true;
    if (!r->is_asked_for && strcmp(r->err.text, t->reload_error.text) == 0) return;
    t->reload_error = r->err;
    t->reload_failures++;
    TRACE_ERROR(t->opts.env->trace,
                "certificate reload failed; the previous TLS settings stay in use error=\"%s\"",
                r->err.text);
}

static void reload_apply(struct tls *t, struct tls_reload *r)
{
    bool is_loaded = r->contexts != NULL;
    if (is_loaded) {
        install(t, r->contexts, r->settings.mode);
        r->contexts = NULL;
        memcpy(t->files_digest, r->files_digest, sizeof t->files_digest);
    } else if (r->is_needed) {
        report_failure(t, r);
    }
    if (is_loaded || r->is_asked_for) t->opts.on_reloaded(t->opts.owner);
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
    r->is_needed = is_asked_for || t->secure.has_reload_failed;
    t->is_reload_wanted = false;
    t->jobs++;
    env_spawn(t->opts.env, &r->job, ENV_JOB_OTHER, reload_work, reload_done);
}

void tls_reload(struct tls *t, const struct tls_settings *settings)
{
    ASSERT(t->opts.on_reloaded != NULL);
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

/* ---- established connections ---- */

bool tls_is_revoked(const struct tls *t, const struct tls_verification *v)
{
    return v->peer.kind != SECURE_PEER_ANONYMOUS && t->secure.is_revoked != NULL &&
           (t->secure.is_revoked(t->secure.owner, v->peer.fingerprint) ||
            t->secure.is_revoked(t->secure.owner, v->alternate_fingerprint));
}

static const char *why_unacceptable(const struct tls *t, const struct tls_verification *v,
                                    int64_t now_ms)
{
    if (now_ms >= v->expires_ms) return "the peer's certificate has expired";
    if (tls_is_revoked(t, v)) return "the peer's certificate is revoked";
    if (!tls_contexts_trust(t->contexts, v)) return "the peer's CA is no longer trusted";
    return NULL;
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

static void emit_expiry(const struct tls *t, struct metrics_reading *into, const char *certificate,
                        const char *listener, int64_t expires_ms)
{
    if (expires_ms == 0) return;
    int64_t left_seconds = (expires_ms - env_wall_ms(t->opts.env)) / 1000;
    metrics_emit(into, (const char *const[]){ certificate, listener }, (double)left_seconds);
}

static void emit_expiries(void *arg, struct metrics_reading *into)
{
    const struct tls *t = arg;
    const struct tls_contexts *set = t->contexts;
    emit_expiry(t, into, "node", "", set->cluster.expires_ms);
    emit_expiry(t, into, "ca", "", set->ca_expires_ms);
    for (size_t i = 0; i < set->listeners_n; i++)
        emit_expiry(t, into, "listener", set->listeners[i].listener, set->listeners[i].expires_ms);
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
    metrics_read(m, METRIC_GAUGE, "tls_certificate_expiry_seconds",
                 "Time until a certificate in use expires: the node's, its CA's, or a listener's.",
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

enum status tls_open(const struct tls_opts *opts, struct tls **out, struct err *err)
{
    static const struct secure_ops ops = {
        .has_listener = has_listener,
        .accept = tls_handshake_accept,
        .connect = tls_handshake_connect,
        .cancel = tls_handshake_cancel,
        .stream_problem = tls_stream_problem,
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
    struct tls_contexts *contexts = tls_contexts_load(opts->env, &t->settings, err);
    *out = NULL;
    if (contexts == NULL) {
        free(t);
        return STATUS_INVALID;
    }
    install(t, contexts, t->settings.mode);
    tls_streams_init(&t->streams);
    if (opts->on_reloaded != NULL) {
        env_timer_start(opts->env, &t->files_timer, FILES_CHECK_MS, on_files_timer);
        env_timer_start_coarse(opts->env, &t->sweep_timer, SWEEP_MS, on_sweep_timer);
    }
    opts->env->secure = &t->secure;
    *out = t;
    return STATUS_OK;
}

static void on_idle(struct env_deferred *d)
{
    struct tls *t = CONTAINER_OF(d, struct tls, closed);
    void (*on_closed)(void *arg) = t->on_closed;
    void *arg = t->on_closed_arg;
    t->opts.env->secure = NULL;
    tls_streams_close(&t->streams);
    tls_contexts_unref(t->contexts);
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
