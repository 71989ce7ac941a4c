/* An event reaches the file in these steps:
 *
 * 1. audit_record formats everything but the time and the count. That text is the event's key.
 * 2. If the key was seen in this minute, its count goes up. Otherwise a line is queued.
 * 3. One job at a time appends the whole queue to the file and syncs it.
 * 4. At the end of the minute, each key with repeats gets one more line.
 *
 * If the queue is full or a write fails, the lines are dropped and counted. The next write opens
 * the file again and ends with a line that states the size of the gap. */
#include "common/security/audit.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/base/hash_table.h"
#include "common/base/json_escape.h"
#include "common/base/time_text.h"
#include "common/base/utf8.h"
#include "common/security/audit_observer.h"
#include "proto/wire.h"

enum {
    QUEUE_BYTES_MAX = 8 << 20,
    KEYS_BYTES_MAX = 4 << 20, /* beyond it, new events are not aggregated in this minute */
    AGGREGATE_MS = 60000,
    RETRY_MS = 1000,
    FIELD_BYTES_MAX = 512,
    FIELDS_MAX = 14,
    FIELD_SIZE = 32 + 6 * (FIELD_BYTES_MAX + 4), /* "\u0001" takes six bytes */
    BODY_SIZE = FIELDS_MAX * FIELD_SIZE,
    HEAD_SIZE = 128,
};

static const char *const KIND_NAMES[] = {
    [AUDIT_AUTHENTICATION] = "authentication",
    [AUDIT_AUTHORIZATION] = "authorization",
    [AUDIT_CHANGE] = "change",
    [AUDIT_RELOAD] = "reload",
    [AUDIT_CONSOLE_LOGIN] = "console_login",
    [AUDIT_SESSION_END] = "session_end",
};

static const char *const OUTCOME_NAMES[] = {
    [AUDIT_SUCCESS] = "success",
    [AUDIT_FAILURE] = "failure",
    [AUDIT_DENIED] = "denied",
    [AUDIT_WOULD_DENY] = "would_deny",
};

struct queue {
    char *at;
    size_t n, capacity;
    uint64_t events;
};

struct repeat {
    uint64_t count;
    size_t body_bytes;
    UT_hash_handle hh;
    char body[];
};

struct audit {
    struct env *env;
    char node[32];
    char *path; /* NULL while the log is off */
    struct queue queue;
    struct repeat *repeats;
    size_t keys_bytes;
    struct env_timer minute, retry;
    uint64_t gap_events; /* dropped, and not yet stated in the file */
    uint64_t *written_total, *dropped_total;
    bool must_reopen, is_writing, is_failing, is_closing;
    struct env_deferred closed;
    void (*on_closed)(void *arg);
    void *on_closed_arg;
    void (*on_change)(void *arg, const struct audit_event *change);
    void *on_change_arg;
    /* While is_writing, these belong to the job. */
    struct env_job job;
    struct queue batch;
    uint64_t batch_gap_events;
    bool batch_reopens;
    struct env_file *file;
    enum status result;
};

/* ---- formatting ---- */

struct body {
    size_t n;
    char at[BODY_SIZE];
};

static void put(void *body, const void *bytes, size_t n)
{
    struct body *b = body;
    ASSERT(n <= sizeof b->at - b->n);
    memcpy(b->at + b->n, bytes, n);
    b->n += n;
}

static void put_text(struct body *b, const char *text)
{
    put(b, text, strlen(text));
}

static void put_string(struct body *b, struct slice value)
{
    size_t i = value.n <= FIELD_BYTES_MAX ? value.n : 0;
    for (size_t n; i < value.n && i < FIELD_BYTES_MAX; i += n > 0 ? n : 1)
        n = utf8_printable_bytes(slice_after(value, i));
    put_text(b, "\"");
    json_escape(value.at, i, JSON_ESCAPE_AUDIT, put, b);
    put_text(b, i < value.n ? "...\"" : "\"");
}

static void put_field(struct body *b, const char *name, struct slice value)
{
    if (slice_is_null(value)) return;
    put_text(b, ",\"");
    put_text(b, name);
    put_text(b, "\":");
    put_string(b, value);
}

static void put_changes(struct body *b, const struct string_array *changes)
{
    put_text(b, ",\"changes\":[");
    for (uint32_t i = 0; i < changes->n && b->n + FIELD_SIZE <= sizeof b->at; i++) {
        if (i > 0) put_text(b, ",");
        put_string(b, changes->at[i]);
    }
    put_text(b, "]");
}

static void format_event(struct body *b, const struct audit_event *e)
{
    char ip[IP_TEXT_SIZE];
    b->n = 0;
    put_field(b, "event", slice_of_text(KIND_NAMES[e->kind]));
    put_field(b, "outcome", slice_of_text(OUTCOME_NAMES[e->outcome]));
    if (e->principal != NULL)
        put_field(b, "principal", slice_of_text(principal_text(e->principal)));
    if (e->ip != NULL) put_field(b, "address", slice_of_text(ip_text(e->ip, ip)));
    put_field(b, "client_id", e->client_id);
    put_field(b, "listener", slice_of_text(e->listener));
    put_field(b, "mechanism", slice_of_text(e->mechanism));
    put_field(b, "api", slice_of_text(e->api));
    put_field(b, "resource_type", slice_of_text(e->resource_type));
    put_field(b, "resource", e->resource);
    put_field(b, "operation", slice_of_text(e->operation));
    put_field(b, "rule", slice_of_text(e->rule));
    put_field(b, "detail", slice_of_text(e->detail));
    if (e->changes != NULL) put_changes(b, e->changes);
}

static void queue_append(struct queue *q, struct slice bytes)
{
    if (q->at == NULL || q->capacity - q->n < bytes.n) {
        q->capacity = q->n + q->n / 2 + bytes.n + KIB(4);
        ARRAY_RESIZE(q->at, q->capacity);
    }
    memcpy(q->at + q->n, bytes.at, bytes.n);
    q->n += bytes.n;
}

static void append_line(struct audit *a, struct slice body, uint64_t count)
{
    char text[HEAD_SIZE];
    snprintf(text, sizeof text, "{\"time\":\"%s\",\"node\":\"%s\"",
             time_text_with_ms(env_wall_ms(a->env)).text, a->node);
    queue_append(&a->queue, slice_of_text(text));
    queue_append(&a->queue, body);
    snprintf(text, sizeof text, ",\"count\":%llu}\n", (unsigned long long)count);
    queue_append(&a->queue, slice_of_text(text));
}

/* ---- writing ---- */

static enum status open_file(struct audit *a)
{
    return env_file_open(a->env, a->path, ENV_OPEN_WRITE | ENV_OPEN_CREATE_OR_OPEN, &a->file);
}

static void close_file(struct audit *a)
{
    if (a->file != NULL) env_file_close(a->file);
    a->file = NULL;
}

/* The size is read each time, because logrotate's copytruncate may have changed it. A crash or a
 * full disk can leave half a line, which must not spoil the next one. */
static enum status append_batch(struct audit *a)
{
    uint64_t size_bytes = 0;
    char last = '\n';
    size_t got;
    enum status s = env_file_size(a->file, &size_bytes);
    if (s == STATUS_OK && size_bytes > 0)
        s = env_file_read(a->file, &last, 1, size_bytes - 1, &got);
    if (s == STATUS_OK && last != '\n') s = env_file_write(a->file, "\n", 1, size_bytes++);
    if (s == STATUS_OK) s = env_file_write(a->file, a->batch.at, a->batch.n, size_bytes);
    return s == STATUS_OK ? env_file_datasync(a->file) : s;
}

static void write_batch(struct env_job *job)
{
    struct audit *a = CONTAINER_OF(job, struct audit, job);
    if (a->batch_reopens) close_file(a);
    a->result = a->file == NULL ? open_file(a) : STATUS_OK;
    if (a->result == STATUS_OK && a->batch.n > 0) a->result = append_batch(a);
    if (a->result != STATUS_OK) close_file(a);
}

static void drop(struct audit *a, uint64_t events)
{
    a->gap_events += events;
    *a->dropped_total += events;
}

static void on_finished(struct env_deferred *d)
{
    struct audit *a = CONTAINER_OF(d, struct audit, closed);
    a->on_closed(a->on_closed_arg);
}

static void on_written(struct env_job *job);

static void flush(struct audit *a)
{
    if (a->is_writing || env_timer_is_running(&a->retry)) return;
    bool states_gap = a->gap_events > 0 && !(a->is_closing && a->is_failing);
    if (a->queue.n == 0 && !states_gap && !a->must_reopen) {
        if (a->is_closing) env_defer(a->env, &a->closed, on_finished);
        return;
    }
    if (a->gap_events > 0) append_line(a, slice_of_text(",\"event\":\"gap\""), a->gap_events);
    a->batch = a->queue;
    a->batch_gap_events = a->gap_events;
    a->batch_reopens = a->must_reopen;
    a->queue = (struct queue){ 0 };
    a->gap_events = 0;
    a->must_reopen = false;
    a->is_writing = true;
    env_spawn(a->env, &a->job, ENV_JOB_OTHER, write_batch, on_written);
}

static void on_retry(struct env_timer *t)
{
    flush(CONTAINER_OF(t, struct audit, retry));
}

static void on_write_failed(struct audit *a)
{
    if (!a->is_failing)
        TRACE_ERROR(a->env->trace,
                    "cannot write the audit log; events are dropped file=%s reason=\"%s\"", a->path,
                    env_failure_reason(a->env, a->result));
    a->gap_events += a->batch_gap_events;
    drop(a, a->batch.events);
    if (!a->is_closing) env_timer_start(a->env, &a->retry, RETRY_MS, on_retry);
}

static void on_written(struct env_job *job)
{
    struct audit *a = CONTAINER_OF(job, struct audit, job);
    a->is_writing = false;
    if (a->result != STATUS_OK) {
        on_write_failed(a);
    } else {
        *a->written_total += a->batch.events;
        if (a->batch_gap_events > 0)
            TRACE_WARN(a->env->trace, "the audit log has a gap file=%s dropped_events=%llu",
                       a->path, (unsigned long long)a->batch_gap_events);
    }
    a->is_failing = a->result != STATUS_OK;
    free(a->batch.at);
    a->batch = (struct queue){ 0 };
    flush(a);
}

static void enqueue(struct audit *a, struct slice body, uint64_t count)
{
    if (a->queue.n + body.n > QUEUE_BYTES_MAX) {
        drop(a, count);
        return;
    }
    append_line(a, body, count);
    a->queue.events += count;
}

/* ---- aggregation ---- */

static void end_minute(struct audit *a)
{
    struct repeat *repeat = a->repeats;
    HASH_CLEAR(hh, a->repeats);
    a->keys_bytes = 0;
    while (repeat != NULL) {
        struct repeat *next = repeat->hh.next;
        if (repeat->count > 0)
            enqueue(a, slice_of(repeat->body, repeat->body_bytes), repeat->count);
        free(repeat);
        repeat = next;
    }
}

static void on_minute(struct env_timer *t)
{
    struct audit *a = CONTAINER_OF(t, struct audit, minute);
    end_minute(a);
    flush(a);
}

/* Returns true if the event only raised the count of an earlier one. */
static bool aggregate(struct audit *a, const struct body *body)
{
    struct repeat *repeat;
    HASH_FIND(hh, a->repeats, body->at, body->n, repeat);
    if (repeat != NULL) {
        repeat->count++;
        return true;
    }
    if (a->keys_bytes >= KEYS_BYTES_MAX) return false;
    repeat = calloc(1, sizeof *repeat + body->n);
    ASSERT(repeat != NULL);
    repeat->body_bytes = body->n;
    memcpy(repeat->body, body->at, body->n);
    HASH_ADD_KEYPTR(hh, a->repeats, repeat->body, body->n, repeat);
    a->keys_bytes += sizeof *repeat + body->n;
    if (!env_timer_is_running(&a->minute))
        env_timer_start(a->env, &a->minute, AGGREGATE_MS, on_minute);
    return false;
}

void audit_record(struct audit *a, const struct audit_event *event)
{
    if (a == NULL || a->is_closing) return;
    bool is_change = event->kind == AUDIT_CHANGE || event->kind == AUDIT_RELOAD;
    if (is_change && (event->outcome == AUDIT_SUCCESS || event->kind == AUDIT_RELOAD) &&
        a->on_change != NULL)
        a->on_change(a->on_change_arg, event);
    if (a->path == NULL) return;
    struct body body;
    format_event(&body, event);
    /* The order and time of changes matter, so each gets its own line. */
    if (!is_change && aggregate(a, &body)) return;
    enqueue(a, slice_of(body.at, body.n), 1);
    flush(a);
}

/* ---- lifetime ---- */

struct audit *audit_new(struct env *env, struct metrics *metrics)
{
    static const char *const outcome[] = { "outcome" };
    struct audit *a = calloc(1, sizeof *a);
    ASSERT(a != NULL);
    a->env = env;
    struct metric_family *events =
        metrics_counters(metrics, "audit_events_total",
                         "Audit events, by whether they were written or dropped.", outcome, 1);
    a->written_total = metric_counter(events, (const char *const[]){ "written" });
    a->dropped_total = metric_counter(events, (const char *const[]){ "dropped" });
    return a;
}

enum status audit_open_file(struct audit *a, const char *path, const char *node, struct err *err)
{
    ASSERT(a->path == NULL);
    snprintf(a->node, sizeof a->node, "%s", node);
    a->path = strdup(path);
    ASSERT(a->path != NULL);
    char byte;
    size_t got;
    enum status s = open_file(a);
    if (s != STATUS_OK) {
        env_failure_explain(a->env, s, path, err);
    } else {
        s = env_file_read(a->file, &byte, 1, 0, &got); /* fails for a pipe or a terminal */
        if (s == STATUS_OK) return s;
        err_set(err, "cannot read %s: %s; it must be a regular file", path,
                env_failure_reason(a->env, s));
    }
    err_wrap(err, "audit_file");
    close_file(a);
    free(a->path);
    a->path = NULL;
    return s;
}

void audit_observe(struct audit *a, void (*on_change)(void *arg, const struct audit_event *change),
                   void *arg)
{
    a->on_change = on_change;
    a->on_change_arg = arg;
}

void audit_reopen(struct audit *a)
{
    if (a->path == NULL || a->is_closing) return;
    a->must_reopen = true;
    flush(a);
}

void audit_close(struct audit *a, void (*on_closed)(void *arg), void *arg)
{
    ASSERT(!a->is_closing);
    a->is_closing = true;
    a->on_closed = on_closed;
    a->on_closed_arg = arg;
    env_timer_stop(a->env, &a->minute);
    env_timer_stop(a->env, &a->retry);
    end_minute(a);
    flush(a);
}

void audit_free(struct audit *a)
{
    if (a == NULL) return;
    ASSERT(!a->is_writing && a->repeats == NULL);
    env_defer_cancel(&a->closed);
    close_file(a);
    free(a->path);
    free(a);
}
