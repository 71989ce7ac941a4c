/* A request becomes an operation, which outlives it if it is canceled during an attempt:
 *
 * 1. The operation waits in its lane for a free slot, and an upload also for the rate limit.
 * 2. A PUT or DELETE waits for an owner check if the latest one is too old.
 * 3. The object store makes one attempt.
 * 4. The starter of a GET verifies the bytes. If they are missing or corrupt, the operation returns
 *    to step 1 at once, up to BUCKET_READS_MAX reads.
 * 5. After a failure that may pass, the operation waits and returns to step 1.
 * 6. The callback gets the last attempt's result.
 *
 * A failed owner check counts as a failed attempt of every write that waited for it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/remote/bucket_private.h"
#include "common/remote/remote_key.h"

enum {
    BACKOFF_MIN_MS = 100,
    BACKOFF_MAX_MS = 30000,
    REJECTED_RETRY_MS = 60000,
    FAILURE_KEPT_MS = 180000, /* a failure that no attempt has repeated for so long is forgotten */
    LOG_EVERY_MS = 60000,
    LIST_ARENA_BYTES = MIB(4),
};

/* Their sum is the width of ENV_JOB_REMOTE. */
static const unsigned lane_widths[LANES] = {
    [LANE_UPLOAD] = 4, [LANE_READ] = 7, [LANE_MAINTENANCE] = 4, [LANE_OWNER] = 1
};

struct bucket_operation {
    struct bucket *bucket;
    struct bucket_request *request; /* NULL once it is canceled */
    struct list in_bucket, in_queue;
    enum bucket_lane_id lane;
    bool needs_owner;
    bool is_attempting, is_verifying;
    bool (*is_intact)(struct bucket_request *request, struct buf *body);
    bool verifies_in_job, wants_all_pages;
    unsigned bad_reads;
    struct env_job job;
    uint64_t started_ms, backoff_ms;
    struct env_timer retry;
    char failure[OBJECT_MESSAGE_SIZE];
    struct object_attempt attempt;
    struct piece pieces[];
};

static void on_dispatch(struct env_deferred *d);

const char *bucket_outcome_name(enum bucket_outcome outcome)
{
    static const char *const names[BUCKET_OUTCOMES] = { "ok",          "not_found", "exists",
                                                        "unavailable", "rejected",  "fenced",
                                                        "corrupt" };
    return names[outcome];
}

const char *bucket_verb_name(enum bucket_verb verb)
{
    static const char *const names[BUCKET_VERBS] = { "put", "get", "delete", "list" };
    return names[verb];
}

static bool is_failure(enum bucket_outcome outcome)
{
    return outcome == BUCKET_UNAVAILABLE || outcome == BUCKET_REJECTED;
}

static void dispatch_later(struct bucket *b)
{
    env_defer(b->opts.env, &b->dispatch, on_dispatch);
}

/* ---- health ---- */

static void set_latest(struct bucket_failure *f, uint64_t now_ms, enum bucket_outcome outcome,
                       const char *message)
{
    if (f->outcome == BUCKET_OK || now_ms - f->last_ms > FAILURE_KEPT_MS) f->first_ms = now_ms;
    f->outcome = outcome;
    f->last_ms = now_ms;
    snprintf(f->message, sizeof f->message, "%s", message);
}

static void note_attempt(struct bucket *b, const struct bucket_operation *op)
{
    const struct object_attempt *a = &op->attempt;
    struct env *env = b->opts.env;
    /* A heartbeat that succeeds must not hide uploads that fail. */
    struct bucket_failure *f = op->request == &b->heartbeat.request
                                   ? &b->failures[FAILURE_OF_HEARTBEAT]
                                   : &b->failures[a->verb];
    const char *labels[] = { bucket_verb_name(a->verb), bucket_outcome_name(a->outcome) };
    uint64_t now_ms = env_now_ms(env);
    ++*metric_counter(b->requests, labels);
    b->has_attempted = true;
    if (!is_failure(a->outcome)) {
        if (a->outcome == BUCKET_OK && (a->verb == BUCKET_PUT || a->verb == BUCKET_GET))
            *metric_counter(b->bytes, labels) += a->body ? a->body->size_bytes : a->size_bytes;
        if (f->is_logged) TRACE_INFO(env->trace, "bucket works again operation=%s", labels[0]);
        f->outcome = BUCKET_OK;
        f->is_logged = false;
        return;
    }
    set_latest(f, now_ms, a->outcome, a->message);
    if (now_ms < f->quiet_until_ms) return;
    f->quiet_until_ms = now_ms + LOG_EVERY_MS;
    f->is_logged = true;
    TRACE_WARN(env->trace, "bucket request failed operation=%s key=%s error=\"%s\"", labels[0],
               a->key, a->message);
}

struct bucket_health bucket_health(const struct bucket *b)
{
    uint64_t now_ms = env_now_ms(b->opts.env);
    struct bucket_health health = { .message = "", .is_known = b->has_attempted };
    if (b->owner.known.ownership == BUCKET_OWNER_OTHER && !bucket_is_rehearsal(b)) {
        health.outcome = BUCKET_FENCED;
        health.message = b->owner.fenced_message;
        return health;
    }
    for (const struct bucket_failure *f = b->failures; f <= b->failures + FAILURE_OF_OWNER_CHECK;
         f++) {
        if (f->outcome == BUCKET_OK || now_ms - f->last_ms > FAILURE_KEPT_MS) continue;
        if (health.outcome != BUCKET_OK && now_ms - f->first_ms <= health.failing_ms) continue;
        health.outcome = f->outcome;
        health.message = f->message;
        health.failing_ms = now_ms - f->first_ms;
    }
    /* The store's fault takes precedence, because the failed attempts may only be its result. */
    const struct object_store *store = b->opts.env->object_store;
    uint64_t fault_ms = 0;
    const char *fault = store->fault != NULL ? store->fault(store, &fault_ms) : NULL;
    if (fault != NULL) health.message = fault;
    health.needs_claim = fault == NULL && health.outcome == BUCKET_REJECTED && b->owner.needs_claim;
    if (fault != NULL && health.outcome == BUCKET_OK) health.outcome = BUCKET_UNAVAILABLE;
    if (fault_ms > health.failing_ms) health.failing_ms = fault_ms;
    return health;
}

/* ---- the end of an attempt ---- */

static void release_result(struct object_attempt *a)
{
    buf_unref(a->body);
    arena_close(&a->arena);
    a->body = NULL;
    a->objects = NULL;
    a->objects_n = 0;
    a->has_more = false;
    a->message[0] = '\0';
}

static void operation_free(struct bucket_operation *op)
{
    env_timer_stop(op->bucket->opts.env, &op->retry);
    list_remove(&op->in_bucket);
    list_remove(&op->in_queue);
    release_result(&op->attempt);
    for (size_t i = 0; i < op->attempt.pieces_n; i++) buf_unref(op->pieces[i].buf);
    free(op);
}

static void set_failure(struct object_attempt *a, enum bucket_outcome outcome, const char *message)
{
    release_result(a);
    a->outcome = outcome;
    snprintf(a->message, sizeof a->message, "%s", message);
}

static void complete(struct bucket_operation *op)
{
    struct object_attempt *a = &op->attempt;
    struct bucket_request *request = op->request;
    size_t prefix_n = strlen(op->bucket->key_prefix);
    for (size_t i = 0; i < a->objects_n; i++) a->objects[i].key += prefix_n;
    request->operation = NULL;
    if (op->wants_all_pages && a->has_more)
        bucket_list(op->bucket, request,
                    &(struct bucket_list){ a->key + prefix_n, a->objects[a->objects_n - 1].key,
                                           .wants_all_pages = true });
    request->cb(request, &(struct bucket_result){ .outcome = a->outcome,
                                                  .message = a->message,
                                                  .body = a->body,
                                                  .objects = a->objects,
                                                  .objects_n = a->objects_n,
                                                  .has_more = a->has_more });
    operation_free(op);
}

static void on_retry(struct env_timer *t)
{
    struct bucket_operation *op = CONTAINER_OF(t, struct bucket_operation, retry);
    list_push_back(&op->bucket->lanes[op->lane].queue, &op->in_queue);
    dispatch_later(op->bucket);
}

/* Up to a quarter less than the nominal delay, so that requests that failed together drift apart. */
static uint64_t next_delay_ms(struct bucket_operation *op)
{
    uint64_t nominal_ms =
        op->attempt.outcome == BUCKET_REJECTED ? REJECTED_RETRY_MS : op->backoff_ms;
    uint16_t random;
    env_random(op->bucket->opts.env, &random, sizeof random);
    op->backoff_ms = 2 * op->backoff_ms < BACKOFF_MAX_MS ? 2 * op->backoff_ms : BACKOFF_MAX_MS;
    return nominal_ms - random % (nominal_ms / 4);
}

static void retry_or_complete(struct bucket_operation *op)
{
    struct env *env = op->bucket->opts.env;
    if (op->is_intact != NULL && bucket_is_damage(op->attempt.outcome) &&
        ++op->bad_reads < BUCKET_READS_MAX) {
        on_retry(&op->retry);
        return;
    }
    if (is_failure(op->attempt.outcome) && !op->bucket->is_closing) {
        uint64_t delay_ms = next_delay_ms(op);
        if (env_now_ms(env) - op->started_ms + delay_ms <= op->request->retry_ms) {
            memcpy(op->failure, op->attempt.message, sizeof op->failure);
            env_timer_start(env, &op->retry, delay_ms, on_retry);
            return;
        }
    }
    complete(op);
}

static void verify_work(struct env_job *job)
{
    struct bucket_operation *op = CONTAINER_OF(job, struct bucket_operation, job);
    if (!op->is_intact(op->request, op->attempt.body)) op->attempt.outcome = BUCKET_CORRUPT;
}

static void on_verified(struct env_job *job)
{
    struct bucket_operation *op = CONTAINER_OF(job, struct bucket_operation, job);
    op->is_verifying = false;
    if (op->attempt.outcome == BUCKET_CORRUPT)
        set_failure(&op->attempt, BUCKET_CORRUPT, "the object is corrupt");
    dispatch_later(op->bucket); /* the bucket may be waiting to close */
    retry_or_complete(op);
}

/* Callers delete and restore what a listing names, and page by its last key. */
static bool listing_matches_request(const struct object_attempt *a)
{
    const char *previous = a->start_after;
    for (size_t i = 0; i < a->objects_n; previous = a->objects[i++].key)
        if (strncmp(a->objects[i].key, a->key, strlen(a->key)) != 0 ||
            strcmp(a->objects[i].key, previous) <= 0 ||
            strlen(a->objects[i].key) >= OBJECT_KEY_SIZE)
            return false;
    return a->objects_n > 0 || !a->has_more;
}

static void on_attempt_done(struct object_attempt *a)
{
    struct bucket_operation *op = CONTAINER_OF(a, struct bucket_operation, attempt);
    struct bucket *b = op->bucket;
    op->is_attempting = false;
    b->lanes[op->lane].running--;
    dispatch_later(b);
    if (op->request == NULL) {
        operation_free(op);
        return;
    }
    if (a->verb == BUCKET_LIST && a->outcome == BUCKET_OK && !listing_matches_request(a))
        set_failure(a, BUCKET_UNAVAILABLE,
                    "the store's listing is not in order, or is not the one that was requested");
    if (!b->is_closing) note_attempt(b, op);
    op->is_verifying = a->outcome == BUCKET_OK && op->is_intact != NULL;
    if (!op->is_verifying) {
        retry_or_complete(op);
    } else if (op->verifies_in_job) {
        env_spawn(b->opts.env, &op->job, ENV_JOB_READ, verify_work, on_verified);
    } else {
        verify_work(&op->job);
        on_verified(&op->job);
    }
}

/* ---- the queues ---- */

static void on_paced(struct env_timer *t)
{
    dispatch_later(CONTAINER_OF(t, struct bucket, pacing));
}

static bool must_wait_for_rate(struct bucket *b)
{
    uint64_t now_us = env_now_us(b->opts.env);
    if (now_us >= b->next_upload_us) return false;
    env_timer_start_us(b->opts.env, &b->pacing, b->next_upload_us - now_us, on_paced);
    return true;
}

static void start_attempt(struct bucket_operation *op)
{
    struct bucket *b = op->bucket;
    struct env *env = b->opts.env;
    uint64_t rate = (uint64_t)b->opts.config->upload_rate_bytes;
    ASSERT(!bucket_is_rehearsal(b) || op->attempt.verb == BUCKET_GET ||
           op->attempt.verb == BUCKET_LIST);
    if (op->lane == LANE_UPLOAD && rate > 0)
        b->next_upload_us = env_now_us(env) + op->attempt.size_bytes * UINT64_C(1000000) / rate;
    release_result(&op->attempt);
    op->is_attempting = true;
    b->lanes[op->lane].running++;
    env->object_store->start(env->object_store, &op->attempt);
}

/* A topic's deletion marker makes the next restore purge it, so it is guarded like a DELETE. */
static enum bucket_verb effect_of(const struct object_attempt *a)
{
    const char *name = strrchr(a->key, '/');
    return name != NULL && strcmp(name + 1, REMOTE_DELETION_MARKER) == 0 ? BUCKET_DELETE : a->verb;
}

static void dispatch_operation(struct bucket_operation *op)
{
    struct bucket *b = op->bucket;
    if (b->is_closing) {
        set_failure(&op->attempt, BUCKET_UNAVAILABLE, "this node is stopping");
        complete(op);
        return;
    }
    if (bucket_is_rehearsal(b) &&
        (op->attempt.verb == BUCKET_PUT || op->attempt.verb == BUCKET_DELETE)) {
        set_failure(&op->attempt, BUCKET_FENCED,
                    "this cluster is the rehearsal of a restore, and never writes to the bucket");
        complete(op);
        return;
    }
    switch (op->needs_owner ? owner_check_permit(b, effect_of(&op->attempt)) : WRITE_ALLOWED) {
    case WRITE_ALLOWED: start_attempt(op); break;
    case WRITE_FENCED:
        set_failure(&op->attempt, BUCKET_FENCED, b->owner.fenced_message);
        complete(op);
        break;
    case WRITE_NEEDS_CHECK:
        list_push_back(&b->awaiting_owner, &op->in_queue);
        owner_check_start(b);
        break;
    }
}

static void on_dispatch(struct env_deferred *d)
{
    struct bucket *b = CONTAINER_OF(d, struct bucket, dispatch);
    for (size_t i = 0; i < LANES; i++) {
        struct bucket_lane *lane = &b->lanes[i];
        while (!list_is_empty(&lane->queue) && lane->running < lane_widths[i] &&
               !(i == LANE_UPLOAD && must_wait_for_rate(b)))
            dispatch_operation(
                LIST_ENTRY(list_pop_front(&lane->queue), struct bucket_operation, in_queue));
    }
    if (b->on_closed != NULL && list_is_empty(&b->operations)) {
        void (*on_closed)(void *arg) = b->on_closed;
        b->on_closed = NULL;
        on_closed(b->on_closed_arg);
    }
}

void bucket_on_owner_checked(struct bucket *b, enum bucket_outcome outcome, const char *message)
{
    struct list waiting;
    set_latest(&b->failures[FAILURE_OF_OWNER_CHECK], env_now_ms(b->opts.env), outcome, message);
    list_init(&waiting);
    list_splice_back(&waiting, &b->awaiting_owner);
    for (struct list *it; (it = list_pop_front(&waiting)) != NULL;) {
        struct bucket_operation *op = LIST_ENTRY(it, struct bucket_operation, in_queue);
        if (outcome == BUCKET_OK) {
            on_retry(&op->retry);
        } else {
            set_failure(&op->attempt, outcome, message);
            retry_or_complete(op);
        }
    }
}

/* ---- requests ---- */

static void whole_key(const struct bucket *b, const char *key, char out[OBJECT_KEY_SIZE])
{
    int n = snprintf(out, OBJECT_KEY_SIZE, "%s%s", b->key_prefix, key);
    ASSERT(n < OBJECT_KEY_SIZE);
}

static struct bucket_operation *operation_new(struct bucket *b, struct bucket_request *request,
                                              enum bucket_verb verb, const char *key,
                                              size_t pieces_n)
{
    static const enum bucket_lane_id lanes[BUCKET_VERBS] = { [BUCKET_PUT] = LANE_UPLOAD,
                                                             [BUCKET_GET] = LANE_READ,
                                                             [BUCKET_DELETE] = LANE_MAINTENANCE,
                                                             [BUCKET_LIST] = LANE_MAINTENANCE };
    ASSERT(request->operation == NULL && request->cb != NULL);
    struct bucket_operation *op = calloc(1, sizeof *op + pieces_n * sizeof *op->pieces);
    ASSERT(op != NULL);
    bool is_owner_check = request == &b->owner.request;
    op->bucket = b;
    op->request = request;
    op->lane = is_owner_check ? LANE_OWNER : lanes[verb];
    op->needs_owner = (verb == BUCKET_PUT || verb == BUCKET_DELETE) && !is_owner_check;
    op->started_ms = env_now_ms(b->opts.env);
    op->backoff_ms = BACKOFF_MIN_MS;
    op->attempt.verb = verb;
    op->attempt.done = on_attempt_done;
    arena_init(&op->attempt.arena, LIST_ARENA_BYTES);
    whole_key(b, key, op->attempt.key);
    list_init(&op->in_bucket);
    list_init(&op->in_queue);
    list_push_back(&b->operations, &op->in_bucket);
    list_push_back(&b->lanes[op->lane].queue, &op->in_queue);
    request->operation = op;
    dispatch_later(b);
    return op;
}

void bucket_put(struct bucket *b, struct bucket_request *request, const struct bucket_put *put)
{
    struct bucket_operation *op = operation_new(b, request, BUCKET_PUT, put->key, put->pieces_n);
    for (size_t i = 0; i < put->pieces_n; i++) {
        op->pieces[i] = (struct piece){ buf_ref(put->pieces[i].buf), put->pieces[i].slice };
        op->attempt.size_bytes += put->pieces[i].slice.n;
    }
    op->attempt.pieces = op->pieces;
    op->attempt.pieces_n = put->pieces_n;
    op->attempt.if_absent = put->if_absent;
    if (!put->is_marker) return;
    op->lane = LANE_MAINTENANCE;
    list_remove(&op->in_queue);
    list_push_back(&b->lanes[op->lane].queue, &op->in_queue);
}

void bucket_mark_as_check(struct bucket_request *request)
{
    request->operation->attempt.is_check = true;
}

void bucket_get(struct bucket *b, struct bucket_request *request, const struct bucket_get *get)
{
    ASSERT(get->size_bytes > 0 && (!get->is_whole || get->position == 0));
    struct bucket_operation *op = operation_new(b, request, BUCKET_GET, get->key, 0);
    struct object_attempt *a = &op->attempt;
    op->is_intact = get->is_intact;
    op->verifies_in_job = get->verifies_in_job;
    a->position = get->position;
    a->size_bytes = get->size_bytes;
    a->is_whole = get->is_whole;
    a->account = get->account;
}

void bucket_delete(struct bucket *b, struct bucket_request *request, const char *key)
{
    ASSERT(key[0] != '\0'); /* the URL would name the bucket itself */
    operation_new(b, request, BUCKET_DELETE, key, 0);
}

void bucket_list(struct bucket *b, struct bucket_request *request, const struct bucket_list *list)
{
    struct object_attempt *a = &operation_new(b, request, BUCKET_LIST, list->prefix, 0)->attempt;
    request->operation->wants_all_pages = list->wants_all_pages;
    if (list->start_after != NULL) whole_key(b, list->start_after, a->start_after);
}

bool bucket_try_cancel(struct bucket_request *request)
{
    if (request->operation != NULL && request->operation->is_verifying)
        request->operation->bad_reads = BUCKET_READS_MAX;
    else
        bucket_cancel(request);
    return request->operation == NULL;
}

void bucket_cancel(struct bucket_request *request)
{
    struct bucket_operation *op = request->operation;
    if (op == NULL) return;
    ASSERT(!op->is_verifying);
    struct object_store *store = op->bucket->opts.env->object_store;
    request->operation = NULL;
    op->request = NULL;
    if (op->is_attempting)
        store->cancel(store, &op->attempt);
    else
        operation_free(op);
}

const char *bucket_request_failure(const struct bucket_request *request)
{
    return request->operation != NULL ? request->operation->failure : "";
}

/* ---- lifetime ---- */

static double read_failing(void *arg)
{
    return bucket_health(arg).outcome != BUCKET_OK;
}

struct bucket *bucket_new(const struct bucket_opts *opts)
{
    static const char *const labels[] = { "operation", "outcome" };
    ASSERT(opts->env->object_store != NULL);
    struct bucket *b = calloc(1, sizeof *b);
    ASSERT(b != NULL);
    b->opts = *opts;
    if (opts->config->prefix[0] != '\0')
        snprintf(b->key_prefix, sizeof b->key_prefix, "%.*s/", CONFIG_REMOTE_PREFIX_MAX,
                 opts->config->prefix);
    config_remote_location(opts->config, b->location);
    list_init(&b->operations);
    list_init(&b->awaiting_owner);
    for (size_t i = 0; i < LANES; i++) list_init(&b->lanes[i].queue);
    b->requests = metrics_counters(opts->metrics, "remote_requests_total",
                                   "Requests to the bucket, with each retry counted.", labels, 2);
    b->bytes = metrics_counters(opts->metrics, "remote_transferred_bytes_total",
                                "Bytes of the objects uploaded to and downloaded from the bucket.",
                                labels, 1);
    metrics_gauge(opts->metrics, "remote_bucket_failing",
                  "1 if requests to the bucket fail or another cluster owns it, otherwise 0.",
                  read_failing, b);
    owner_check_open(b);
    return b;
}

const char *bucket_location(const struct bucket *b)
{
    return b->location;
}

void bucket_close(struct bucket *b, void (*on_closed)(void *arg), void *arg)
{
    struct env *env = b->opts.env;
    owner_check_close(b);
    b->is_closing = true;
    b->on_closed = on_closed;
    b->on_closed_arg = arg;
    b->next_upload_us = 0;
    env_timer_stop(env, &b->pacing);
    LIST_FOR_EACH(it, &b->operations)
    {
        struct bucket_operation *op = LIST_ENTRY(it, struct bucket_operation, in_bucket);
        if (op->is_attempting) {
            env->object_store->cancel(env->object_store, &op->attempt);
        } else if (!op->is_verifying) {
            env_timer_stop(env, &op->retry);
            list_remove(&op->in_queue);
            on_retry(&op->retry);
        }
    }
    dispatch_later(b);
}

void bucket_free(struct bucket *b)
{
    if (b == NULL) return;
    owner_check_close(b);
    LIST_FOR_EACH_SAFE(it, &b->operations)
    operation_free(LIST_ENTRY(it, struct bucket_operation, in_bucket));
    env_defer_cancel(&b->dispatch);
    free(b);
}
