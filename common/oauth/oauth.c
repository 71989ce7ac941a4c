/* The key set is kept current in these steps:
 *
 * 1. At start-up it comes from the configured file, or from the stored copy of the last download.
 * 2. A job loads it again every hour, on SIGHUP, and at most every five seconds when a token names an
 *    unknown key. Logins with such a token wait for that job.
 * 3. The job stores a good download, and the event loop then switches to the new set. The sessions of
 *    a key that is no longer in it end.
 *
 * After a failure the old set stays in use, and the job is repeated sooner. Clients take a rejection
 * as final, so only a set that has just been loaded can reject a key as unknown. Until there is one,
 * logins wait, and at their deadline the connection is closed, which clients retry. */
#include "common/oauth/oauth.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/curl/download.h"
#include "common/env/small_file.h"
#include "common/tls/pem.h"

enum {
    REFRESH_MS = 3600 * 1000,
    RETRY_MS = 60 * 1000,
    RETRY_WITHOUT_KEYS_MS = 5000,
    UNKNOWN_KEY_INTERVAL_MS = 5000, /* half of a login's deadline */
    FRESH_MS = 1000,
    VOTE_MS =
        15000, /* for an election, and for the vote on a key that all nodes have just loaded */
    PATH_SIZE = 1024,
    DOWNLOAD_TIMEOUT_MS = 10000,
};

struct oauth {
    struct token_verifier verifier;
    struct oauth_opts opts;
    char copy_path[PATH_SIZE];
    struct jwks *keys; /* NULL until the first one has loaded */
    struct env_timer timer;
    uint64_t unknown_key_ms; /* from then on, an unknown key may cause a refresh again */
    uint64_t fresh_until_ms; /* until then, a key that is not in the set does not exist */
    uint64_t loaded_ms;
    uint64_t *successes_total, *failures_total;
    bool is_refreshing, is_for_unknown_key;
    atomic_bool is_closing;
    void (*on_closed)(void *arg);
    void *on_closed_arg;
    /* While is_refreshing, these belong to the job. */
    struct env_job job;
    struct jwks *loaded;
    struct err err;
    enum status stored;
};

/* ---- loading; any thread ---- */

static bool is_url(const char *jwks)
{
    static const char scheme[] = "https://";
    return strncmp(jwks, scheme, strlen(scheme)) == 0;
}

static enum status check_libcurl(struct err *err)
{
    struct err why;
    if (libcurl_load(&(struct libcurl){ 0 }, &why)) return STATUS_OK;
    err_set(err, "an HTTPS URL needs %s; install libcurl, or use a file", why.text);
    return STATUS_NOT_FOUND;
}

static enum status load_file(struct env *env, const char *path, struct jwks **out, struct err *err)
{
    struct small_file file;
    enum status s = small_file_read(env, path, SMALL_FILE_PUBLIC, &file, err);
    if (s != STATUS_OK) return s;
    s = jwks_parse(slice_of(file.text, file.size_bytes), out, err);
    if (s != STATUS_OK) err_wrap(err, "%s", path);
    small_file_close(&file);
    return s;
}

/* Leaves `out` empty if the path is. */
static enum status load_cas(struct env *env, const char *path, struct small_file *out,
                            struct err *err)
{
    *out = (struct small_file){ 0 };
    if (path[0] == '\0') return STATUS_OK;
    STACK_OF(X509) *all = pem_read_certificates(env, path, err);
    if (all == NULL) {
        err_wrap(err, "oauth.jwks_ca");
        return STATUS_INVALID;
    }
    *out = pem_certificates_text(NULL, all);
    pem_free_certificates(all);
    return STATUS_OK;
}

/* The first line of the copy is its URL, so that the keys of a former provider are never used. */
static struct jwks *load_copy(struct oauth *o)
{
    struct small_file file;
    struct jwks *keys = NULL;
    struct err ignored;
    size_t n = strlen(o->opts.jwks);
    if (small_file_read(o->opts.env, o->copy_path, SMALL_FILE_PUBLIC, &file, &ignored) != STATUS_OK)
        return NULL;
    if (file.size_bytes > n && memcmp(file.text, o->opts.jwks, n) == 0 && file.text[n] == '\n')
        (void)jwks_parse(slice_of(file.text + n, file.size_bytes - n), &keys, &ignored);
    small_file_close(&file);
    return keys;
}

static enum status store_copy(struct oauth *o, struct slice json)
{
    struct env *env = o->opts.env;
    struct slice pieces[] = { slice_of_text(o->opts.jwks), slice_of_text("\n"), json };
    char temporary[PATH_SIZE + 8];
    struct env_file *file;
    snprintf(temporary, sizeof temporary, "%s.new", o->copy_path);
    enum status s = env_file_open(env, temporary, ENV_OPEN_WRITE | ENV_OPEN_CREATE_OR_OPEN, &file);
    if (s != STATUS_OK) return s;
    s = env_file_truncate(file, 0);
    if (s == STATUS_OK) s = env_file_writev(file, pieces, sizeof pieces / sizeof *pieces, 0);
    if (s == STATUS_OK) s = env_file_datasync(file);
    env_file_close(file);
    if (s == STATUS_OK) s = env_path_rename(env, temporary, o->copy_path);
    *strrchr(temporary, '/') = '\0';
    return s == STATUS_OK ? env_path_sync_folder(env, temporary) : s;
}

static void download(struct oauth *o)
{
    struct small_file cas;
    if (load_cas(o->opts.env, o->opts.jwks_ca, &cas, &o->err) != STATUS_OK) return;
    struct download d = { 0 };
    struct download_request request = {
        .transfer = { o->opts.jwks, slice_of(cas.text, cas.size_bytes), &o->is_closing },
        .timeout_ms = DOWNLOAD_TIMEOUT_MS,
        .bytes_max = JWKS_BYTES_MAX,
    };
    if (!download_run(&d, &request))
        o->err = d.detail;
    else if (d.status != 200)
        err_set(&o->err, "the server responded with HTTP status %ld%s", d.status,
                download_redirect_advice(d.status));
    else if (jwks_parse(d.body, &o->loaded, &o->err) == STATUS_OK)
        o->stored = store_copy(o, d.body);
    download_close(&d);
    small_file_close(&cas);
}

static void load(struct env_job *job)
{
    struct oauth *o = CONTAINER_OF(job, struct oauth, job);
    o->loaded = NULL;
    o->stored = STATUS_OK;
    if (is_url(o->opts.jwks))
        download(o);
    else
        (void)load_file(o->opts.env, o->opts.jwks, &o->loaded, &o->err);
}

/* ---- the event loop ---- */

static void refresh(struct token_verifier *v);

static void on_timer(struct env_timer *t)
{
    struct oauth *o = CONTAINER_OF(t, struct oauth, timer);
    if (atomic_load(&o->is_closing))
        o->on_closed(o->on_closed_arg);
    else
        refresh(&o->verifier);
}

static void adopt_loaded(struct oauth *o)
{
    struct env *env = o->opts.env;
    ++*o->successes_total;
    jwks_free(o->keys);
    o->keys = o->loaded;
    TRACE_INFO(env->trace, "OAuth key set loaded keys=%zu", jwks_count(o->keys));
    if (o->stored != STATUS_OK)
        TRACE_WARN(env->trace, "cannot store the OAuth key set file=%s reason=\"%s\"", o->copy_path,
                   env_failure_reason(env, o->stored));
    o->loaded_ms = env_now_ms(env);
    if (o->opts.on_loaded != NULL) o->opts.on_loaded(o->opts.owner);
    if (o->verifier.on_keys_loaded != NULL)
        o->verifier.on_keys_loaded(o->verifier.on_keys_loaded_arg);
}

static void on_loaded(struct env_job *job)
{
    struct oauth *o = CONTAINER_OF(job, struct oauth, job);
    uint64_t next_ms = REFRESH_MS;
    o->is_refreshing = false;
    if (o->is_for_unknown_key) {
        uint64_t now_ms = env_now_ms(o->opts.env);
        o->is_for_unknown_key = false;
        o->unknown_key_ms = now_ms + UNKNOWN_KEY_INTERVAL_MS;
        if (o->loaded != NULL) o->fresh_until_ms = now_ms + FRESH_MS;
    }
    if (atomic_load(&o->is_closing)) {
        jwks_free(o->loaded);
        next_ms = 0;
    } else if (o->loaded != NULL) {
        adopt_loaded(o);
    } else {
        ++*o->failures_total;
        TRACE_WARN(o->opts.env->trace,
                   "cannot load the OAuth key set from oauth.jwks keys_in_use=%zu reason=\"%s\"",
                   jwks_count(o->keys), o->err.text);
        next_ms = o->keys != NULL ? RETRY_MS : RETRY_WITHOUT_KEYS_MS;
    }
    env_timer_start(o->opts.env, &o->timer, next_ms, on_timer);
}

static void refresh(struct token_verifier *v)
{
    struct oauth *o = CONTAINER_OF(v, struct oauth, verifier);
    if (o->is_refreshing || atomic_load(&o->is_closing)) return;
    o->is_refreshing = true;
    env_timer_stop(o->opts.env, &o->timer);
    env_spawn(o->opts.env, &o->job, ENV_JOB_OTHER, load, on_loaded);
}

static bool is_in_force(const struct oauth *o, uint32_t key_stamp)
{
    return o->opts.is_key_in_force == NULL || o->opts.is_key_in_force(o->opts.owner, key_stamp);
}

static enum token_verdict verify(struct token_verifier *v, struct slice token,
                                 struct token_claims *out)
{
    struct oauth *o = CONTAINER_OF(v, struct oauth, verifier);
    struct env *env = o->opts.env;
    enum token_verdict verdict = jwt_verify(token, o->keys, &o->opts.policy, env_wall_ms(env), out);
    if (verdict == TOKEN_VALID && !is_in_force(o, out->key_stamp)) {
        buf_unref(out->groups);
        *out = (struct token_claims){ .reason = "most nodes do not have the token's signing key" };
        return env_now_ms(env) - o->loaded_ms < VOTE_MS ? TOKEN_KEY_PENDING : TOKEN_INVALID;
    }
    if (verdict != TOKEN_KEY_PENDING || o->keys == NULL || o->is_refreshing) return verdict;
    if (env_now_ms(env) < o->fresh_until_ms) return TOKEN_INVALID;
    if (env_now_ms(env) < o->unknown_key_ms) return TOKEN_KEY_PENDING;
    o->is_for_unknown_key = true;
    refresh(v);
    return TOKEN_KEY_PENDING;
}

static bool has_key(const struct token_verifier *v, uint32_t key_stamp)
{
    const struct oauth *o = CONTAINER_OF(v, struct oauth, verifier);
    return jwks_has_key(o->keys, key_stamp) && is_in_force(o, key_stamp);
}

void oauth_set_policy(struct token_verifier *v, const struct jwt_policy *policy)
{
    CONTAINER_OF(v, struct oauth, verifier)->opts.policy = *policy;
}

const struct jwks *oauth_keys(const struct token_verifier *v)
{
    return CONTAINER_OF(v, struct oauth, verifier)->keys;
}

static void oauth_close(struct token_verifier *v, void (*on_closed)(void *arg), void *arg)
{
    struct oauth *o = CONTAINER_OF(v, struct oauth, verifier);
    atomic_store(&o->is_closing, true);
    o->on_closed = on_closed;
    o->on_closed_arg = arg;
    if (!o->is_refreshing) env_timer_start(o->opts.env, &o->timer, 0, on_timer);
}

static void oauth_free(struct token_verifier *v)
{
    struct oauth *o = CONTAINER_OF(v, struct oauth, verifier);
    ASSERT(!o->is_refreshing);
    env_timer_stop(o->opts.env, &o->timer);
    jwks_free(o->keys);
    free(o);
}

static double key_count(void *arg)
{
    return (double)jwks_count(((const struct oauth *)arg)->keys);
}

static void open_metrics(struct oauth *o)
{
    static const char *const outcome[] = { "outcome" };
    struct metric_family *loads =
        metrics_counters(o->opts.metrics, "oauth_key_set_loads_total",
                         "Attempts to refresh the OAuth key set, by outcome.", outcome, 1);
    o->successes_total = metric_counter(loads, (const char *const[]){ "success" });
    o->failures_total = metric_counter(loads, (const char *const[]){ "failure" });
    metrics_gauge(o->opts.metrics, "oauth_keys", "Usable signing keys in the OAuth key set.",
                  key_count, o);
}

enum status oauth_open(const struct oauth_opts *opts, struct token_verifier **out, struct err *err)
{
    struct oauth *o = calloc(1, sizeof *o);
    ASSERT(o != NULL);
    o->verifier = (struct token_verifier){ .verify = verify,
                                           .refresh = refresh,
                                           .close = oauth_close,
                                           .free = oauth_free,
                                           .has_key = has_key };
    o->opts = *opts;
    o->loaded_ms = env_now_ms(opts->env);
    atomic_init(&o->is_closing, false);
    snprintf(o->copy_path, sizeof o->copy_path, "%s/jwks", opts->data_directory);
    enum status s = is_url(opts->jwks) ? check_libcurl(err)
                                       : load_file(o->opts.env, o->opts.jwks, &o->keys, err);
    if (s != STATUS_OK) {
        err_wrap(err, "oauth.jwks");
        free(o);
        return s;
    }
    if (is_url(o->opts.jwks)) o->keys = load_copy(o);
    open_metrics(o);
    env_timer_start(opts->env, &o->timer, is_url(o->opts.jwks) ? 0 : REFRESH_MS, on_timer);
    *out = &o->verifier;
    return STATUS_OK;
}

enum status oauth_check(struct env *env, const char *jwks, const char *jwks_ca, struct err *err)
{
    struct jwks *keys = NULL;
    struct small_file cas = { 0 };
    enum status s = is_url(jwks) ? check_libcurl(err) : load_file(env, jwks, &keys, err);
    if (s != STATUS_OK) err_wrap(err, "oauth.jwks");
    if (s == STATUS_OK && is_url(jwks)) s = load_cas(env, jwks_ca, &cas, err);
    small_file_close(&cas);
    jwks_free(keys);
    return s;
}
