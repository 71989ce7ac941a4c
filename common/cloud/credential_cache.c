/* A renewal:
 *
 * 1. A job reads the identity's file, if it has one, because platforms rotate their tokens.
 * 2. The requests of an identity_exchange go to the service.
 * 3. The new credential replaces the old one, and the waiters are called back.
 * 4. The next renewal starts when half of the lifetime has passed.
 *
 * A failure leaves the old credential in use until shortly before it expires, and is retried with a
 * back-off. Deadlines are monotonic, so a step of the wall clock does not move them. */
#include "common/cloud/credential_cache.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/cloud/identity_exchange.h"
#include "common/cloud/redact.h"
#include "common/config/url.h"
#include "common/env/small_file.h"

enum {
    PAUSE_MIN_MS = 500,
    BACKOFF_MAX_MS = 30000,
    MARGIN_MAX_MS = 60000,    /* lets a request arrive before its credential expires */
    REFUSAL_PAUSE_MS = 10000, /* a missing permission must not flood the service */
    LOG_EVERY_MS = 60000,
};

struct file_read {
    struct env_job job;
    struct env *env;
    struct credential_cache *cache; /* NULL once the cache has been freed */
    enum small_file_kind kind;
    struct small_file file;
    struct err err;
    char path[];
};

struct credential_cache {
    struct env *env;
    struct http_client *http;
    struct cloud_identity *identity;

    struct cloud_credential credential;
    uint64_t usable_until_ms;
    uint64_t next_early_renewal_ms;
    struct credential_failure failure;
    uint64_t backoff_ms; /* 0 unless the latest renewal has failed */
    uint64_t quiet_until_ms;

    struct env_timer timer;
    struct file_read *read;
    struct http_call call;
    uint64_t sent_ms;
    struct identity_exchange exchange;

    struct list waiters;
    struct list renewal_waiters; /* they join `waiters` when the running renewal ends */
    struct env_deferred wake;
};

static bool is_renewing(const struct credential_cache *c)
{
    return c->read != NULL || c->call.backend != NULL;
}

const struct cloud_credential *credential_cache_get(const struct credential_cache *c)
{
    return env_now_ms(c->env) < c->usable_until_ms ? &c->credential : NULL;
}

const struct credential_failure *credential_cache_failure(const struct credential_cache *c)
{
    return c->backoff_ms > 0 ? &c->failure : NULL;
}

/* ---- waiters ---- */

static void on_wake(struct env_deferred *d)
{
    struct credential_cache *c = CONTAINER_OF(d, struct credential_cache, wake);
    while (!list_is_empty(&c->waiters)) {
        if (credential_cache_get(c) == NULL && (is_renewing(c) || c->backoff_ms == 0)) {
            credential_cache_renew(c);
            return;
        }
        struct credential_waiter *w =
            LIST_ENTRY(list_pop_front(&c->waiters), struct credential_waiter, node);
        w->cb(w);
    }
}

void credential_cache_wait(struct credential_cache *c, struct credential_waiter *w)
{
    if (w->node.next == NULL) list_init(&w->node);
    list_push_back(&c->waiters, &w->node);
    env_defer(c->env, &c->wake, on_wake);
}

void credential_cache_wait_renewed(struct credential_cache *c, struct credential_waiter *w)
{
    credential_cache_wait(c, w);
    if (!is_renewing(c)) return;
    list_remove(&w->node);
    list_push_back(&c->renewal_waiters, &w->node);
}

bool credential_waiter_is_waiting(const struct credential_waiter *w)
{
    return w->node.next != NULL && list_is_linked(&w->node);
}

void credential_waiter_cancel(struct credential_waiter *w)
{
    if (w->node.next != NULL) list_remove(&w->node);
}

/* ---- steps 3 and 4 ---- */

static void on_timer(struct env_timer *t)
{
    credential_cache_renew(CONTAINER_OF(t, struct credential_cache, timer));
}

/* Up to an eighth earlier, so that nodes that started together drift apart. */
static void finish(struct credential_cache *c, uint64_t next_ms)
{
    uint32_t random;
    env_random(c->env, &random, sizeof random);
    if (next_ms < PAUSE_MIN_MS) next_ms = PAUSE_MIN_MS;
    env_timer_start(c->env, &c->timer, next_ms - random % (next_ms / 8), on_timer);
    identity_exchange_close(&c->exchange);
    list_splice_back(&c->waiters, &c->renewal_waiters);
    env_defer(c->env, &c->wake, on_wake);
}

/* It names only the host, because the path of a container's endpoint is a secret. */
static void describe_failure(const struct cloud_identity *id, const char *why, struct err *out)
{
    struct config_url url;
    struct err err;
    char address[LIMIT_ADDRESS];
    const char *origin = id->secret_file[0] != '\0' ? id->secret_file : "the environment";
    if (config_url_parse(slice_of_text(id->url), &url))
        origin = config_address_text(&url.address, address);
    err_set(&err, "cannot get %s credentials from %s: %s", cloud_identity_kind_name(id->kind),
            origin, why);
    redact_line((const char *[]){ NULL }, err.text, out->text, sizeof out->text);
}

static void note_failure(struct credential_cache *c, enum identity_result result, const char *why)
{
    uint64_t now_ms = env_now_ms(c->env);
    if (c->backoff_ms == 0) c->failure.since_ms = now_ms;
    c->failure.is_rejected = result == IDENTITY_REJECTED;
    describe_failure(c->identity, why, &c->failure.err);
    c->backoff_ms = c->backoff_ms == 0 ? PAUSE_MIN_MS : 2 * c->backoff_ms;
    if (c->backoff_ms > BACKOFF_MAX_MS) c->backoff_ms = BACKOFF_MAX_MS;
    if (now_ms >= c->quiet_until_ms) {
        c->quiet_until_ms = now_ms + LOG_EVERY_MS;
        TRACE_WARN(c->env->trace, "cannot renew credentials usable_ms=%" PRIu64 " error=\"%s\"",
                   c->usable_until_ms > now_ms ? c->usable_until_ms - now_ms : 0,
                   c->failure.err.text);
    }
    finish(c, c->backoff_ms);
}

static void note_credential(struct credential_cache *c)
{
    uint64_t now_ms = env_now_ms(c->env);
    /* An OAuth lifetime is relative, and may have begun as soon as the request was sent. */
    uint64_t age_ms = c->identity->kind == CLOUD_OAUTH ? now_ms - c->sent_ms : 0;
    if (c->exchange.credential.lifetime_ms <= (int64_t)age_ms) {
        note_failure(c, IDENTITY_UNAVAILABLE, "the token expired before it arrived");
        return;
    }
    uint64_t left_ms = (uint64_t)c->exchange.credential.lifetime_ms - age_ms;
    if (c->backoff_ms > 0 || c->usable_until_ms == 0)
        TRACE_INFO(c->env->trace, "credentials obtained source=%s lifetime_ms=%" PRIu64,
                   cloud_identity_kind_name(c->identity->kind), left_ms);
    c->exchange.credential.generation = c->credential.generation + 1;
    c->credential = c->exchange.credential;
    c->usable_until_ms =
        now_ms + left_ms - (left_ms / 10 < MARGIN_MAX_MS ? left_ms / 10 : MARGIN_MAX_MS);
    c->backoff_ms = 0;
    ASSERT(now_ms < c->usable_until_ms && c->usable_until_ms <= now_ms + left_ms);
    finish(c, left_ms / 2);
}

/* ---- steps 1 and 2 ---- */

static void advance(struct credential_cache *c, enum identity_result result)
{
    if (result == IDENTITY_SEND) {
        c->sent_ms = env_now_ms(c->env);
        c->http->start(c->http, &c->call, &c->exchange.request);
    } else if (result == IDENTITY_OBTAINED) {
        note_credential(c);
    } else {
        note_failure(c, result, c->exchange.failure.text);
    }
}

static void on_response(struct http_call *call, const struct http_call_result *result)
{
    struct credential_cache *c = CONTAINER_OF(call, struct credential_cache, call);
    advance(c, identity_exchange_receive(&c->exchange, result, env_wall_ms(c->env)));
}

/* Kubernetes makes a projected token readable by every user of its pod. */
static enum small_file_kind file_kind(const struct cloud_identity *id)
{
    return id->kind == CLOUD_KEYS ? SMALL_FILE_SECRET : SMALL_FILE_PUBLIC;
}

static void read_file(struct env_job *job)
{
    struct file_read *r = CONTAINER_OF(job, struct file_read, job);
    (void)small_file_read(r->env, r->path, r->kind, &r->file, &r->err);
}

static void on_file_read(struct env_job *job)
{
    struct file_read *r = CONTAINER_OF(job, struct file_read, job);
    struct credential_cache *c = r->cache;
    if (c != NULL) {
        c->read = NULL;
        if (r->file.text != NULL)
            advance(c, identity_exchange_begin(&c->exchange, c->identity, r->file.text));
        else
            note_failure(c, IDENTITY_REJECTED, r->err.text);
    }
    small_file_close(&r->file);
    free(r);
}

void credential_cache_renew(struct credential_cache *c)
{
    const struct cloud_identity *id = c->identity;
    if (is_renewing(c)) return;
    env_timer_stop(c->env, &c->timer);
    if (id->secret_file[0] == '\0') {
        advance(c, identity_exchange_begin(&c->exchange, id, id->secret));
        return;
    }
    size_t path_size = strlen(id->secret_file) + 1;
    c->read = malloc(sizeof *c->read + path_size);
    ASSERT(c->read != NULL);
    *c->read = (struct file_read){ .env = c->env, .cache = c, .kind = file_kind(id) };
    memcpy(c->read->path, id->secret_file, path_size);
    env_spawn(c->env, &c->read->job, ENV_JOB_REMOTE, read_file, on_file_read);
}

bool credential_cache_note_refusal(struct credential_cache *c, uint64_t generation)
{
    uint64_t now_ms = env_now_ms(c->env);
    ASSERT(generation > 0 && generation <= c->credential.generation);
    if (generation < c->credential.generation || is_renewing(c)) return true;
    if (c->backoff_ms > 0) return !c->failure.is_rejected;
    if (now_ms < c->next_early_renewal_ms) return false;
    c->next_early_renewal_ms = now_ms + REFUSAL_PAUSE_MS;
    credential_cache_renew(c);
    return true;
}

/* ---- lifetime ---- */

struct credential_cache *credential_cache_new(struct http_client *http,
                                              struct cloud_identity *take_identity)
{
    struct credential_cache *c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    c->env = http->env;
    c->http = http;
    c->identity = take_identity;
    c->call.cb = on_response;
    list_init(&c->waiters);
    list_init(&c->renewal_waiters);
    return c;
}

enum status credential_cache_check(struct credential_cache *c, struct err *err)
{
    const struct cloud_identity *id = c->identity;
    struct small_file file;
    ASSERT(!is_renewing(c));
    if (id->secret_file[0] == '\0') return STATUS_OK;
    enum status s = small_file_read(c->env, id->secret_file, file_kind(id), &file, err);
    if (s == STATUS_OK &&
        identity_exchange_begin(&c->exchange, id, file.text) == IDENTITY_REJECTED) {
        err_set(err, "%s: %s", id->secret_file, c->exchange.failure.text);
        s = STATUS_INVALID;
    }
    identity_exchange_close(&c->exchange);
    small_file_close(&file);
    return s;
}

void credential_cache_free(struct credential_cache *c)
{
    if (c == NULL) return;
    ASSERT(list_is_empty(&c->waiters) && list_is_empty(&c->renewal_waiters));
    if (c->read != NULL) c->read->cache = NULL;
    if (c->call.backend != NULL) c->http->cancel(&c->call);
    env_timer_stop(c->env, &c->timer);
    env_defer_cancel(&c->wake);
    identity_exchange_close(&c->exchange);
    cloud_identity_free(c->identity);
    explicit_bzero(&c->credential, sizeof c->credential);
    free(c);
}
