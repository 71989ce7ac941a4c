#include "common/remote/backup_object.h"

#include "common/remote/bucket_node.h"

enum {
    CHECK_EVERY_MS = 5 * 60 * 1000,
    RETRY_STEP_MS = 1000,
    RETRY_STEPS_MAX = 10,
    FAILURES_OF_FAULT = 3, /* requests in a row, after which an unread backup counts as unusable */
};

static void replace(struct buf **slot, struct buf *take_bytes)
{
    buf_unref(*slot);
    *slot = take_bytes;
}

uint64_t backup_check_every_ms(const struct config_remote *config)
{
    return config->list_every_ms < CHECK_EVERY_MS ? (uint64_t)config->list_every_ms
                                                  : CHECK_EVERY_MS;
}

void backup_object_close(struct backup_object *o)
{
    bucket_cancel(&o->request);
    replace(&o->wanted, NULL);
    replace(&o->stored, NULL);
    replace(&o->sending, NULL);
}

void backup_object_set(struct backup_object *o, struct buf *take_bytes)
{
    struct buf *known = o->sending != NULL ? o->sending : o->stored;
    replace(&o->wanted, take_bytes);
    if (known != NULL && slice_equal(buf_slice(known), buf_slice(o->wanted)))
        replace(&o->wanted, buf_ref(known));
}

bool backup_object_is_current(const struct backup_object *o)
{
    return o->wanted != NULL && o->wanted == o->stored;
}

void backup_object_check_soon(struct backup_object *o)
{
    o->check_at_ms = 0;
}

/* Returns whether the store has responded. */
static bool note_result(struct backup_object *o, const char *verb, const struct bucket_result *r)
{
    if (r->outcome == BUCKET_OK || bucket_is_damage(r->outcome)) {
        o->error.text[0] = '\0';
        o->failures = 0;
        return true;
    }
    err_set(&o->error, "cannot %s %s: %s", verb, o->key, r->message);
    o->failures += o->failures < RETRY_STEPS_MAX;
    o->retry_at_ms = env_now_ms(o->env) + (uint64_t)o->failures * RETRY_STEP_MS;
    return false;
}

/* ---- writing ---- */

static void on_put(struct bucket_request *request, const struct bucket_result *result)
{
    struct backup_object *o = CONTAINER_OF(request, struct backup_object, request);
    if (note_result(o, "write", result)) {
        o->stored = buf_ref(o->sending);
        o->is_faulty = false;
    }
    replace(&o->sending, NULL);
    o->on_change(o);
}

static void put(struct backup_object *o)
{
    const struct piece piece = { .buf = o->wanted, .slice = buf_slice(o->wanted) };
    replace(&o->stored, NULL); /* a PUT that fails may still take effect */
    o->sending = buf_ref(o->wanted);
    o->request.cb = on_put;
    bucket_put(o->bucket, &o->request,
               &(struct bucket_put){ .key = o->key, .pieces = &piece, .pieces_n = 1 });
}

/* ---- reading ---- */

static void note_fault(struct backup_object *o, const struct bucket_result *result)
{
    if (result->outcome == BUCKET_CORRUPT)
        err_set(&o->fault, "%s is corrupt or has been overwritten", o->key);
    else if (result->outcome == BUCKET_NOT_FOUND)
        err_set(&o->fault, "%s is missing from the bucket", o->key);
    else
        o->fault = o->error;
    if (!o->is_faulty)
        TRACE_WARN(o->env->trace, "backup in the bucket is unusable error=\"%s\"", o->fault.text);
    o->is_faulty = true;
    o->is_unread = !bucket_is_damage(result->outcome);
    o->fault_serial = o->asked_serial;
}

static bool is_intact(struct bucket_request *request, struct buf *body)
{
    const struct backup_object *o = CONTAINER_OF(request, struct backup_object, request);
    if (o->stored == NULL) return o->is_valid(buf_slice(body));
    return slice_equal(buf_slice(body), buf_slice(o->stored));
}

static void on_read(struct bucket_request *request, const struct bucket_result *result)
{
    struct backup_object *o = CONTAINER_OF(request, struct backup_object, request);
    bool has_responded = note_result(o, "read", result), is_good = result->outcome == BUCKET_OK;
    if (has_responded) o->check_at_ms = env_now_ms(o->env) + backup_check_every_ms(o->config);
    if (o->stored == NULL) {
        o->is_loaded = has_responded;
        o->stored = is_good ? buf_ref(result->body) : NULL;
    } else if (is_good) {
        o->checked_serial = o->reading_serial;
        o->is_faulty = false;
    } else if (has_responded || o->failures >= FAILURES_OF_FAULT) {
        note_fault(o, result);
        /* A store that drops every write must not cause an upload after each read. */
        o->retry_at_ms = env_now_ms(o->env) + RETRY_STEP_MS;
        if (has_responded) replace(&o->stored, NULL);
    }
    o->on_change(o);
}

static void get(struct backup_object *o)
{
    o->reading_serial = o->asked_serial;
    o->request.cb = on_read;
    bucket_get(o->bucket, &o->request,
               &(struct bucket_get){ o->key, .size_bytes = o->bytes_max, .is_whole = true,
                                     .is_intact = is_intact });
}

/* ---- choosing the next request ---- */

/* Bytes that keep changing do not postpone a check, and a check that keeps failing delays no upload. */
void backup_object_step(struct backup_object *o)
{
    uint64_t now_ms = env_now_ms(o->env);
    if (bucket_request_is_running(&o->request) || now_ms < o->retry_at_ms) return;
    bool must_write = o->wanted != NULL && o->wanted != o->stored;
    bool must_check = o->stored != NULL && (now_ms >= o->check_at_ms || o->is_faulty ||
                                            o->checked_serial < o->asked_serial);
    bool must_load = o->wanted == NULL && o->is_valid != NULL && !o->is_loaded;
    if (must_load || (must_check && !(must_write && o->failures > 0)))
        get(o);
    else if (must_write)
        put(o);
}

struct backup_progress backup_object_report(struct backup_object *o, enum backup_job_kind kind,
                                            uint64_t serial)
{
    struct backup_progress p = backup_progress_none();
    if (serial > o->asked_serial) {
        o->asked_serial = serial;
        o->retry_at_ms = 0;
    }
    bool has_failed = kind >= BACKUP_JOB_KIND_CHECK && o->fault_serial >= serial;
    p.partitions = 1;
    p.pending = o->checked_serial < serial && !has_failed;
    /* While the whole bucket fails, a failed read says nothing about this object. */
    bool is_unknown = o->is_unread && bucket_health(o->bucket).outcome != BUCKET_OK;
    p.faults = (o->is_faulty && !is_unknown) || has_failed;
    p.delay = slice_of_text(o->error.text);
    if (p.faults > 0) p.fault = slice_of_text(o->fault.text);
    if (o->wanted != NULL) p.size_bytes = o->wanted->size_bytes;
    return p;
}
