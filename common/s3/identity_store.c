/* One attempt:
 *
 * 1. Wait for a credential. A check asks for a new one, so that it tests the identity service too.
 * 2. Pass the attempt on to the inner store.
 * 3. If the store rejects it, the credential may have been revoked. Repeat step 2 once with its
 *    replacement, because the bucket's callers take a rejection as final. */
#include "common/s3/identity_store.h"

#include <stdlib.h>

struct identity_store {
    struct object_store base;
    struct env *env;
    struct object_store *inner;
    struct credential_cache *cache;
};

/* The inner store gets a copy of the attempt, because each store needs `done` and `backend`. */
struct relay {
    struct identity_store *store;
    struct object_attempt *outer, inner;
    struct credential_waiter waiter;
    struct env_deferred cancellation;
    uint64_t generation; /* of the credential that was sent */
    bool is_passed_on, is_canceled;
    bool needs_new_credential;
};

static void finish(struct relay *take_r)
{
    struct object_attempt *a = take_r->outer;
    take_r->inner.done = a->done;
    take_r->inner.credentials = NULL;
    *a = take_r->inner;
    free(take_r);
    a->done(a);
}

/* The cache has its own back-off, so the bucket may retry soon even after a rejection. */
static void fail(struct relay *take_r, const char *why)
{
    take_r->inner.outcome = BUCKET_UNAVAILABLE;
    slice_to_text(slice_of_text(why), take_r->inner.message, sizeof take_r->inner.message);
    finish(take_r);
}

static void on_inner_done(struct object_attempt *a)
{
    struct relay *r = CONTAINER_OF(a, struct relay, inner);
    if (a->outcome != BUCKET_REJECTED || r->is_canceled || r->needs_new_credential ||
        !credential_cache_note_refusal(r->store->cache, r->generation)) {
        finish(r);
        return;
    }
    ASSERT(a->body == NULL);
    a->message[0] = '\0';
    r->is_passed_on = false;
    r->needs_new_credential = true;
    credential_cache_wait_renewed(r->store->cache, &r->waiter);
}

static void on_credential(struct credential_waiter *w)
{
    struct relay *r = CONTAINER_OF(w, struct relay, waiter);
    struct identity_store *s = r->store;
    const struct cloud_credential *credential = credential_cache_get(s->cache);
    const struct credential_failure *failure = credential_cache_failure(s->cache);
    if (credential == NULL || (r->needs_new_credential && failure != NULL)) {
        fail(r, failure->err.text);
        return;
    }
    r->is_passed_on = true;
    r->generation = credential->generation;
    r->inner.credentials = &credential->aws;
    r->inner.done = on_inner_done;
    s->inner->start(s->inner, &r->inner);
}

static void start(struct object_store *store, struct object_attempt *a)
{
    struct identity_store *s = CONTAINER_OF(store, struct identity_store, base);
    struct relay *r = a->backend = malloc(sizeof *r);
    ASSERT(r != NULL);
    *r = (struct relay){ .store = s, .outer = a, .inner = *a, .waiter.cb = on_credential };
    if (a->is_check) {
        r->needs_new_credential = true;
        credential_cache_renew(s->cache);
        credential_cache_wait_renewed(s->cache, &r->waiter);
    } else {
        credential_cache_wait(s->cache, &r->waiter);
    }
}

static void on_canceled(struct env_deferred *d)
{
    fail(CONTAINER_OF(d, struct relay, cancellation), "the request was canceled");
}

static void cancel(struct object_store *store, struct object_attempt *a)
{
    struct relay *r = a->backend;
    r->is_canceled = true;
    credential_waiter_cancel(&r->waiter);
    if (r->is_passed_on)
        r->store->inner->cancel(r->store->inner, &r->inner);
    else
        env_defer(r->store->env, &r->cancellation, on_canceled);
}

static const char *fault(const struct object_store *store, uint64_t *failing_ms)
{
    const struct identity_store *s = CONTAINER_OF(store, struct identity_store, base);
    const struct credential_failure *failure = credential_cache_failure(s->cache);
    if (failure == NULL) return NULL;
    *failing_ms = env_now_ms(s->env) - failure->since_ms;
    return failure->err.text;
}

struct object_store *identity_store_new(struct env *env, struct object_store *inner,
                                        struct credential_cache *cache)
{
    struct identity_store *s = malloc(sizeof *s);
    ASSERT(s != NULL);
    *s = (struct identity_store){ { start, cancel, fault }, env, inner, cache };
    return &s->base;
}

void identity_store_free(struct object_store *store)
{
    if (store != NULL) free(CONTAINER_OF(store, struct identity_store, base));
}
