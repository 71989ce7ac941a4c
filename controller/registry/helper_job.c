/* Runs the schema helper for one request at a time, on a worker thread:
 *
 * 1. The request takes LOCK_HELPER, and the texts are copied from the tables.
 * 2. A job calls the helper.
 * 3. The result is copied to the request, unless that has ended meanwhile. */
#include "controller/registry/bundle.h"
#include "controller/registry/registry_private.h"

static struct schema_registry *registry_of(struct env_job *job)
{
    return CONTAINER_OF(job, struct schema_registry, helper.job);
}

static void describe(struct env_job *job)
{
    struct helper_job *h = &registry_of(job)->helper;
    h->result =
        registry_of(job)->checker->describe(&h->process, &h->schema, &h->description, &h->err);
}

static void describe_stored(struct env_job *job)
{
    struct helper_job *h = &registry_of(job)->helper;
    if (h->result == HELPER_CALL_OK) describe(job);
    if (h->result == HELPER_CALL_OK) h->stored.loose = h->description.loose;
}

static void compare(struct env_job *job)
{
    struct helper_job *h = &registry_of(job)->helper;
    h->result = registry_of(job)->checker->compare(&h->process, &h->schema, &h->old_schema,
                                                   h->direction, &h->problems, &h->err);
}

static void deliver(const struct helper_job *h, struct rest_call *c)
{
    struct schema_description *d = &c->at.description;
    if (h->result == HELPER_CALL_UNAVAILABLE) {
        rest_fail(c, REST_STORE_FAILED, "The schema cannot be checked: %s", h->err.text);
    } else if (h->job.work == describe_stored) {
        c->registry->loose_cache[h->stored.id % LOOSE_CACHE_ENTRIES] = h->stored;
    } else if (h->result != HELPER_CALL_OK) {
        rest_fail_schema(c, STATUS_INVALID, &h->err);
    } else if (h->job.work == compare) {
        c->at.problems = arena_slice(&c->arena, h->problems);
    } else {
        *d = h->description;
        d->text = arena_slice(&c->arena, d->text);
        d->normalized_text = arena_slice(&c->arena, d->normalized_text);
        d->descriptor = arena_slice(&c->arena, d->descriptor);
        d->resolved_text = arena_slice(&c->arena, d->resolved_text);
        d->normalized_descriptor = SLICE_NULL;
    }
    rest_continue(c, c->at.after_helper);
}

static void on_done(struct env_job *job)
{
    static const char *const results[] = { [HELPER_CALL_OK] = "ok",
                                           [HELPER_CALL_REJECTED] = "rejected",
                                           [HELPER_CALL_DIED] = "died",
                                           [HELPER_CALL_UNAVAILABLE] = "unavailable" };
    struct schema_registry *r = registry_of(job);
    ++*metric_counter(r->helper_results, &results[r->helper.result]);
    if (r->locks[LOCK_HELPER].holder != NULL) deliver(&r->helper, r->locks[LOCK_HELPER].holder);
    arena_close(&r->helper.arena);
    r->helper.is_running = false;
    schema_registry_on_helper_idle(r);
}

static enum status load_old_schema(struct rest_call *c, struct helper_job *h)
{
    struct stored_schema old;
    enum status s = STATUS_NOT_FOUND;
    err_set(&h->err, "it was deleted meanwhile");
    if (schemas_get(c->store, &h->arena, c->at.version.id, &old))
        s = bundle_load(c->store, &h->arena, &old, schemas_text(&h->arena, &old), &h->old_schema,
                        &h->err);
    if (s != STATUS_OK)
        err_wrap(&h->err, "cannot compare it with version %d", c->at.version.version);
    return s;
}

static void start(struct rest_call *c, void (*work)(struct env_job *job))
{
    struct helper_job *h = &c->registry->helper;
    ASSERT(!h->is_running);
    arena_init(&h->arena, SIZE_MAX);
    enum status s =
        bundle_load(c->store, &h->arena, &c->at.schema, c->at.text, &h->schema, &h->err);
    if (s == STATUS_OK && work == compare) s = load_old_schema(c, h);
    if (s != STATUS_OK) {
        arena_close(&h->arena);
        rest_fail_schema(c, s, &h->err);
        return;
    }
    h->is_running = true;
    env_spawn(c->registry->env, &h->job, ENV_JOB_OTHER, work, on_done);
}

static void start_describing(struct rest_call *c)
{
    start(c, describe);
}

void rest_describe(struct rest_call *c, rest_step *next)
{
    c->at.after_helper = next;
    rest_lock(c, LOCK_HELPER, start_describing);
}

/* A schema that cannot be loaded takes the same path as one that the helper rejects. */
static void start_describing_stored(struct rest_call *c)
{
    struct helper_job *h = &c->registry->helper;
    struct stored_schema s;
    ASSERT(!h->is_running);
    arena_init(&h->arena, SIZE_MAX);
    bool is_loaded = schemas_get(c->store, &h->arena, c->at.version.id, &s) &&
                     bundle_load(c->store, &h->arena, &s, schemas_text(&h->arena, &s), &h->schema,
                                 &h->err) == STATUS_OK;
    h->stored = (struct loose_cache_entry){ .id = s.id,
                                            .text_hash = s.text_hash,
                                            .fingerprint = s.fingerprint };
    h->result = is_loaded ? HELPER_CALL_OK : HELPER_CALL_REJECTED;
    h->is_running = true;
    env_spawn(c->registry->env, &h->job, ENV_JOB_OTHER, describe_stored, on_done);
}

void rest_describe_stored(struct rest_call *c, rest_step *next)
{
    c->at.after_helper = next;
    rest_lock(c, LOCK_HELPER, start_describing_stored);
}

static enum schema_direction direction_of(enum compatibility_level level)
{
    switch (level) {
    case COMPATIBILITY_LEVEL_BACKWARD:
    case COMPATIBILITY_LEVEL_BACKWARD_TRANSITIVE: return SCHEMA_DIRECTION_BACKWARD;
    case COMPATIBILITY_LEVEL_FORWARD:
    case COMPATIBILITY_LEVEL_FORWARD_TRANSITIVE: return SCHEMA_DIRECTION_FORWARD;
    default: return SCHEMA_DIRECTION_FULL;
    }
}

static void start_comparing(struct rest_call *c)
{
    c->registry->helper.direction = direction_of(c->at.level);
    start(c, compare);
}

void rest_compare(struct rest_call *c, rest_step *next)
{
    c->at.after_helper = next;
    rest_lock(c, LOCK_HELPER, start_comparing);
}
