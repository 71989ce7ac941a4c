/* A write takes effect in an event of the world, so that it survives its sender. A read takes effect
 * when its response arrives, which is a timer of the sender. */
#include "tests/sim/cluster/sim_bucket.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/base/rng.h"

struct client {
    struct object_store store;
    struct sim_bucket *bucket;
    struct sim_process *process;
    struct env *env;
};

struct call {
    struct list node;
    struct client *client;
    struct object_attempt *attempt; /* NULL once it has its response */
    struct env_timer response;
    enum sim_bucket_fault fault;
    bool is_canceled;
    /* A write's own copy of its request. */
    enum bucket_verb verb;
    char key[OBJECT_KEY_SIZE];
    struct buf *body;
    bool if_absent, is_pending, has_event;
    enum bucket_outcome outcome;
};

struct sim_bucket {
    struct sim_bucket_opts opts;
    struct rng dice;
    ARRAY_OF(struct sim_object) objects; /* sorted by key */
    ARRAY_OF(struct client *) clients;
    struct list calls;
    struct sim_bucket_counts counts;
};

/* ---- the objects ---- */

static size_t lower_bound(const struct sim_bucket *b, const char *key)
{
    size_t low = 0, high = b->objects.n;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (strcmp(b->objects.at[middle].key, key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct buf *sim_bucket_find(const struct sim_bucket *b, const char *key)
{
    size_t i = lower_bound(b, key);
    return i < b->objects.n && strcmp(b->objects.at[i].key, key) == 0 ? b->objects.at[i].body
                                                                      : NULL;
}

size_t sim_bucket_objects(const struct sim_bucket *b, const char *prefix,
                          const struct sim_object **out)
{
    size_t first = lower_bound(b, prefix), end = first;
    while (end < b->objects.n && strncmp(b->objects.at[end].key, prefix, strlen(prefix)) == 0)
        end++;
    if (out != NULL) *out = end > first ? &b->objects.at[first] : NULL;
    return end - first;
}

void sim_bucket_remove(struct sim_bucket *b, const char *key)
{
    if (sim_bucket_find(b, key) == NULL) return;
    size_t i = lower_bound(b, key);
    struct sim_object *at = &b->objects.at[i];
    free(at->key);
    buf_unref(at->body);
    memmove(at, at + 1, (--b->objects.n - i) * sizeof *at);
}

void sim_bucket_store(struct sim_bucket *b, const char *key, struct slice body)
{
    struct sim_object object = { strdup(key), buf_copy(NULL, body) };
    sim_bucket_remove(b, object.key);
    size_t i = lower_bound(b, object.key);
    ARRAY_RESERVE(&b->objects, b->objects.n + 1);
    memmove(&b->objects.at[i + 1], &b->objects.at[i], (b->objects.n++ - i) * sizeof object);
    b->objects.at[i] = object;
}

/* ---- writes ---- */

static void release_if_done(struct call *c)
{
    if (c->attempt != NULL || c->has_event) return;
    list_remove(&c->node);
    buf_unref(c->body);
    free(c);
}

static void apply_write(struct call *c)
{
    struct sim_bucket *b = c->client->bucket;
    const struct buf *old = sim_bucket_find(b, c->key);
    if (!c->is_pending) return;
    c->is_pending = false;
    b->counts.writes_pending--;
    if (c->verb == BUCKET_DELETE) {
        if (old != NULL && b->opts.on_write != NULL) b->opts.on_write(b->opts.arg, c->verb, c->key);
        sim_bucket_remove(b, c->key);
    } else if (old != NULL && c->if_absent) {
        c->outcome = BUCKET_EXISTS;
    } else {
        b->counts.overwrites += old != NULL && strstr(c->key, "backup/") == NULL &&
                                strstr(c->key, "owner/heartbeat") == NULL &&
                                !slice_equal(buf_slice(old), buf_slice(c->body));
        sim_bucket_store(b, c->key, buf_slice(c->body));
        if (b->opts.on_write != NULL) b->opts.on_write(b->opts.arg, c->verb, c->key);
    }
    buf_unref(c->body);
    c->body = NULL;
}

static void on_write_arrives(void *arg)
{
    struct call *c = arg;
    apply_write(c);
    c->has_event = false;
    release_if_done(c);
}

static void schedule_write(struct call *c, uint64_t delay_ms)
{
    const struct object_attempt *a = c->attempt;
    size_t position = 0;
    memcpy(c->key, a->key, sizeof c->key);
    c->if_absent = a->if_absent;
    c->body = buf_new(NULL, a->size_bytes);
    for (size_t i = 0; i < a->pieces_n; position += a->pieces[i++].slice.n)
        memcpy(c->body->bytes + position, a->pieces[i].slice.at, a->pieces[i].slice.n);
    c->is_pending = c->has_event = true;
    c->client->bucket->counts.writes_pending++;
    sim_at(sim_process_sim(c->client->process), delay_ms, on_write_arrives, c);
}

/* ---- responses ---- */

static void fail(struct object_attempt *a, enum bucket_outcome outcome, const char *message)
{
    a->outcome = outcome;
    snprintf(a->message, sizeof a->message, "%s", message);
}

static void serve_get(struct sim_bucket *b, struct object_attempt *a, enum sim_bucket_fault fault)
{
    const struct buf *object = sim_bucket_find(b, a->key);
    if (object == NULL || fault == SIM_BUCKET_FALSE_404) {
        fail(a, BUCKET_NOT_FOUND, "HTTP 404 NoSuchKey: The specified key does not exist.");
        return;
    }
    size_t n = a->is_whole ? object->size_bytes : a->size_bytes;
    if (a->position + n > object->size_bytes) {
        fail(a, BUCKET_NOT_FOUND, "the object ends before the requested range does");
        return;
    }
    if (n > a->size_bytes) {
        fail(a, BUCKET_UNAVAILABLE, "the response does not have the requested length");
        return;
    }
    a->body = buf_copy(a->account, slice_of(object->bytes + a->position, n));
    if (fault == SIM_BUCKET_CORRUPT && n > 0)
        a->body->bytes[rng_below(&b->dice, n)] ^= (uint8_t)(1U << rng_below(&b->dice, 8));
}

static void serve_list(const struct sim_bucket *b, struct object_attempt *a)
{
    const struct sim_object *all;
    size_t n = sim_bucket_objects(b, a->key, &all), i = 0;
    while (i < n && strcmp(all[i].key, a->start_after) <= 0) i++;
    a->objects = arena_array(&a->arena, b->opts.page_size, sizeof *a->objects);
    for (; i < n && a->objects_n < b->opts.page_size; i++)
        a->objects[a->objects_n++] =
            (struct bucket_object){ arena_text(&a->arena, slice_of_text(all[i].key)),
                                    all[i].body->size_bytes, b->opts.lists_as_archived };
    a->has_more = i < n;
}

static void on_response(struct env_timer *t)
{
    struct call *c = CONTAINER_OF(t, struct call, response);
    struct object_attempt *a = c->attempt;
    a->outcome = BUCKET_OK;
    if (c->is_canceled) {
        fail(a, BUCKET_UNAVAILABLE, "the request was canceled");
    } else if (c->fault == SIM_BUCKET_FAIL) {
        fail(a, BUCKET_UNAVAILABLE, "HTTP 503 SlowDown: Please reduce your request rate.");
    } else if (c->fault == SIM_BUCKET_REJECT) {
        fail(a, BUCKET_REJECTED, "HTTP 403 AccessDenied: Access Denied");
    } else if (c->fault == SIM_BUCKET_HANG || c->fault == SIM_BUCKET_LATE) {
        fail(a, BUCKET_UNAVAILABLE, "the request timed out");
    } else if (c->fault == SIM_BUCKET_LOSE_RESPONSE) {
        fail(a, BUCKET_UNAVAILABLE, "the connection was reset");
    } else if (a->verb == BUCKET_GET) {
        serve_get(c->client->bucket, a, c->fault);
    } else if (a->verb == BUCKET_LIST) {
        serve_list(c->client->bucket, a);
    } else {
        apply_write(c);
        if (c->outcome != BUCKET_OK) fail(a, c->outcome, "HTTP 412 PreconditionFailed");
    }
    c->attempt = NULL;
    release_if_done(c);
    a->done(a);
}

/* ---- requests ---- */

static enum sim_bucket_fault draw_fault(struct client *client, const struct object_attempt *a)
{
    struct sim_bucket *b = client->bucket;
    struct sim_bucket_request request = { client->process, a->verb, a->key, a->position,
                                          a->size_bytes };
    enum sim_bucket_fault scripted = SIM_BUCKET_NO_FAULT;
    if (b->opts.on_request != NULL) scripted = b->opts.on_request(b->opts.arg, &request);
    if (scripted != SIM_BUCKET_NO_FAULT) return scripted;
    uint64_t roll = rng_below(&b->dice, 100);
    for (int fault = SIM_BUCKET_FAIL; fault < SIM_BUCKET_FAULTS; fault++) {
        if (roll < b->opts.percent[fault]) return (enum sim_bucket_fault)fault;
        roll -= b->opts.percent[fault];
    }
    return SIM_BUCKET_NO_FAULT;
}

static void count(struct sim_bucket *b, const struct call *c)
{
    if (strncmp(c->attempt->key, "owner/", 6) == 0) return;
    b->counts.requests[c->verb]++;
    b->counts.faults += c->fault != SIM_BUCKET_NO_FAULT;
    if (c->verb == BUCKET_PUT) b->counts.put_bytes += c->attempt->size_bytes;
    if (c->verb == BUCKET_GET && !c->attempt->is_whole)
        b->counts.get_bytes += c->attempt->size_bytes;
}

static void start(struct object_store *store, struct object_attempt *a)
{
    struct client *client = CONTAINER_OF(store, struct client, store);
    struct sim_bucket *b = client->bucket;
    struct call *c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    *c = (struct call){ .client = client, .attempt = a, .verb = a->verb };
    c->fault = draw_fault(client, a);
    list_init(&c->node);
    list_push_back(&b->calls, &c->node);
    a->backend = c;
    count(b, c);
    uint64_t response_ms = b->opts.latency_ms_min +
                           rng_below(&b->dice, b->opts.latency_ms_max - b->opts.latency_ms_min + 1);
    uint64_t effect_ms = rng_below(&b->dice, response_ms + 1);
    if (c->fault == SIM_BUCKET_HANG || c->fault == SIM_BUCKET_LATE) {
        response_ms = b->opts.stall_ms;
        effect_ms = response_ms + 1 + rng_below(&b->dice, b->opts.late_ms_max + 1);
    }
    if ((a->verb == BUCKET_PUT || a->verb == BUCKET_DELETE) && c->fault != SIM_BUCKET_FAIL &&
        c->fault != SIM_BUCKET_REJECT && c->fault != SIM_BUCKET_HANG)
        schedule_write(c, effect_ms);
    env_timer_start(client->env, &c->response, response_ms, on_response);
}

static void cancel(struct object_store *store, struct object_attempt *a)
{
    struct call *c = a->backend;
    c->is_canceled = true;
    env_timer_start(c->client->env, &c->response, 0, on_response);
}

/* ---- lifetime ---- */

struct sim_bucket *sim_bucket_new(uint64_t seed)
{
    struct sim_bucket *b = calloc(1, sizeof *b);
    ASSERT(b != NULL);
    b->opts = (struct sim_bucket_opts){ .latency_ms_min = 2,
                                        .latency_ms_max = 40,
                                        .stall_ms = OBJECT_STALL_MS,
                                        .late_ms_max = 60000,
                                        .page_size = BUCKET_LIST_PAGE_MAX };
    b->dice.state = seed;
    list_init(&b->calls);
    return b;
}

struct sim_bucket *sim_bucket_copy(const struct sim_bucket *b, uint64_t seed)
{
    struct sim_bucket *copy = sim_bucket_new(seed);
    for (size_t i = 0; i < b->objects.n; i++)
        sim_bucket_store(copy, b->objects.at[i].key, buf_slice(b->objects.at[i].body));
    return copy;
}

void sim_bucket_free(struct sim_bucket *b)
{
    if (b == NULL) return;
    LIST_FOR_EACH_SAFE(it, &b->calls)
    {
        struct call *c = LIST_ENTRY(it, struct call, node);
        buf_unref(c->body);
        free(c);
    }
    while (b->objects.n > 0) sim_bucket_remove(b, b->objects.at[b->objects.n - 1].key);
    for (size_t i = 0; i < b->clients.n; i++) free(b->clients.at[i]);
    ARRAY_FREE(&b->objects);
    ARRAY_FREE(&b->clients);
    free(b);
}

void sim_bucket_attach(struct sim_bucket *b, struct sim_process *process)
{
    struct client *client = calloc(1, sizeof *client);
    ASSERT(client != NULL);
    *client = (struct client){
        { .start = start, .cancel = cancel }, b, process, sim_process_env(process)
    };
    client->env->object_store = &client->store;
    ARRAY_APPEND(&b->clients, client);
}

struct sim_bucket_opts *sim_bucket_options(struct sim_bucket *b)
{
    return &b->opts;
}

void sim_bucket_heal(struct sim_bucket *b)
{
    memset(b->opts.percent, 0, sizeof b->opts.percent);
}

struct sim_bucket_counts sim_bucket_counts(const struct sim_bucket *b)
{
    return b->counts;
}
