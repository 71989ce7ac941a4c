/* Runs the steps of all requests in turn, and leaves the event loop to Raft when they have used up
 * their share of an iteration. A change goes through these steps:
 *
 * 1. It takes LOCK_CHANGE, and notes the registry's revision.
 * 2. Its route checks it against the tables, with the helper if necessary.
 * 3. It proposes one command that names that revision, and responds when the command is applied.
 *
 * If the revision has changed by then, applying fails and the request starts over. A response that
 * says "not found" is sent only after a quorum has confirmed that this controller leads, because a
 * deserializer takes it as final. */
#include <stdlib.h>

#include "common/base/client_ids.h"
#include "common/rpc/request_errors.h"
#include "common/rpc/service.h"
#include "common/security/audit.h"
#include "common/security/subject_topic.h"
#include "controller/registry/registry_private.h"
#include "controller/state/mirrored_registry.h"
#include "controller/state/restore_state.h"

enum { TURN_SHARE_US = 5000, BODY_BYTES_MAX = 64 << 20 };

static const struct schema_checker helper_checker = { schema_check_describe, schema_check_compare };

static void on_run(struct env_deferred *d);

/* ---- steps and locks ---- */

void rest_continue(struct rest_call *c, rest_step *next)
{
    struct schema_registry *r = c->registry;
    ASSERT(!list_is_linked(&c->queue));
    c->step = next;
    list_push_back(&r->runnable, &c->queue);
    if (!env_timer_is_running(&r->rest)) env_defer(r->env, &r->run, on_run);
}

static void leave_queue(struct rest_call *c)
{
    c->registry->waiting_n -= c->is_waiting_for_lock;
    c->is_waiting_for_lock = false;
    list_remove(&c->queue);
}

static bool is_free(const struct schema_registry *r, enum rest_lock lock)
{
    return r->locks[lock].holder == NULL && !(lock == LOCK_HELPER && r->helper.is_running);
}

static void grant(struct rest_call *c, enum rest_lock lock, rest_step *next)
{
    c->registry->locks[lock].holder = c;
    if (lock == LOCK_CHANGE) c->at.revision = schemas_state(c->store).revision;
    rest_continue(c, next);
}

static void unlock(struct schema_registry *r, enum rest_lock lock)
{
    r->locks[lock].holder = NULL;
    if (!is_free(r, lock) || list_is_empty(&r->locks[lock].waiting)) return;
    struct rest_call *c = LIST_ENTRY(r->locks[lock].waiting.next, struct rest_call, queue);
    leave_queue(c);
    grant(c, lock, c->step);
}

static void fail_as_busy(struct rest_call *c)
{
    rest_fail(c, REST_UNAVAILABLE, "The schema registry has too many waiting requests. Try again.");
}

void rest_lock(struct rest_call *c, enum rest_lock lock, rest_step *next)
{
    struct schema_registry *r = c->registry;
    struct list *waiting = &r->locks[lock].waiting;
    bool holds_up_changes = r->locks[LOCK_CHANGE].holder == c;
    if (r->locks[lock].holder == c) {
        rest_continue(c, next);
    } else if (is_free(r, lock)) {
        grant(c, lock, next);
    } else if (r->waiting_n >= LIMIT_REGISTRY_WAITING && !holds_up_changes) {
        fail_as_busy(c);
    } else {
        c->step = next;
        c->is_waiting_for_lock = true;
        r->waiting_n++;
        list_push_back(holds_up_changes ? waiting->next : waiting, &c->queue); /* first, or last */
    }
}

/* ---- the end of a request ---- */

static void forget_progress(struct rest_call *c)
{
    leave_queue(c);
    command_forget(&c->command);
    confirm_forget(&c->confirmation);
    for (enum rest_lock lock = 0; lock < LOCKS; lock++)
        if (c->registry->locks[lock].holder == c) unlock(c->registry, lock);
    ARRAY_FREE(&c->at.reach.ids);
    ARRAY_FREE(&c->at.deleted_versions);
    json_decref(c->at.reach.seen);
    json_decref(c->at.committed_reply);
    c->at = (struct rest_progress){ 0 };
}

static void audit_change(struct rest_call *c)
{
    const struct authorizer_client *client = &c->op->client;
    const char *detail = c->at.audit_detail;
    if (c->error_code != 0)
        detail = arena_printf(&c->arena, "error_code=%d %s", c->error_code, detail);
    audit_record(service_audit(c->registry->node->service),
                 &(struct audit_event){ .kind = AUDIT_CHANGE,
                                        .outcome =
                                            c->error_code == 0 ? AUDIT_SUCCESS : AUDIT_FAILURE,
                                        .principal = client->principal,
                                        .ip = client->ip,
                                        .client_id = client->client_id,
                                        .api = client->api,
                                        .resource_type = c->subject.n > 0 ? "Subject" : "Cluster",
                                        .resource = c->subject.n > 0 ? c->subject : SLICE_NULL,
                                        .detail = detail });
}

/* A denial has a finding of its own, and tools take a missing setting for an answer. The response's
 * message may name other subjects, so it is not passed on. */
static void record_error(struct rest_call *c)
{
    if (c->status < 400 || c->status >= 500 || c->status == 403 || c->route == NULL ||
        c->error_code == REST_NO_COMPATIBILITY || c->error_code == REST_NO_MODE ||
        !slice_equal_text(c->op->client.client_id, GATEWAY_CLIENT_ID))
        return;
    bool is_incompatible = c->error_code == REST_INCOMPATIBLE;
    /* Schema browsers look for each topic's optional subjects. */
    bool is_answer = c->status == 404 && c->subject.n > 0 && strcmp(c->route->method, "GET") == 0;
    struct client_error e = {
        .request = "SchemaRegistry",
        .cause = arena_printf(&c->arena, "registry error %d", c->error_code),
        .topic = c->subject.n > 0 ? subject_topic(c->subject) : SLICE_NULL,
        .message = slice_of_text(is_incompatible
                                     ? "its schema is incompatible with the subject's earlier ones"
                                     : arena_printf(&c->arena, "the schema registry refuses %s %s",
                                                    c->route->method, c->route->path)),
        .is_rejection = is_incompatible,
        .advice = is_answer ? NULL
                  : c->status == 404
                      ? "register the schema, or correct the subject or id in the application"
                      : "correct the application's schema, or the subject that it names",
    };
    request_errors_add_http(c->registry->node->service, &c->op->client, "", &e,
                            env_now_ms(c->registry->env));
}

static void finish(struct rest_call *c)
{
    struct schema_registry *r = c->registry;
    ASSERT(c->status != 0);
    if (c->at.audit_detail != NULL && c->op->authority == REST_AS_LEADER && !c->route->is_dry_run)
        audit_change(c);
    if (c->op->authority == REST_AS_LEADER) record_error(c);
    forget_progress(c);
    list_remove(&c->node);
    env_timer_stop(r->env, &c->deadline);
    r->body_bytes -= c->op->request.body.n;
    c->op->cb(c->op, &(struct rest_response){ c->status, printer_text(&c->out), c->is_plain_text });
    json_decref(c->body);
    printer_close(&c->out);
    arena_close(&c->arena);
    free(c);
}

static void start_over(struct rest_call *c)
{
    forget_progress(c);
    c->status = c->error_code = 0;
    printer_reset(&c->out, LIMIT_REGISTRY_LISTING_BYTES);
    rest_continue(c, rest_serve);
}

static void fail_unconfirmed(struct rest_call *c)
{
    rest_fail(c, REST_NO_LEADER,
              "This controller cannot answer from its own copy, and reaches no controller leader. "
              "Try again.");
    finish(c);
}

static void on_confirmed(struct confirm_op *op, enum status result)
{
    struct rest_call *c = CONTAINER_OF(op, struct rest_call, confirmation);
    c->has_confirmed_leadership = result == STATUS_OK;
    if (result == STATUS_OK)
        start_over(c);
    else
        fail_unconfirmed(c);
}

/* Whether a controller with a newer copy might respond otherwise. */
static bool is_miss(const struct rest_call *c)
{
    return c->at.has_missed || (c->error_code >= REST_NO_SUBJECT && c->error_code <= REST_NO_MODE);
}

static void conclude(struct rest_call *c)
{
    if (!is_miss(c) || c->has_confirmed_leadership) {
        finish(c);
    } else if (c->op->authority == REST_AS_REPLICA) {
        fail_unconfirmed(c);
    } else if (restore_state_of(c->store).restore_id != 0) {
        rest_fail(c, REST_UNAVAILABLE, "The cluster is being restored from its bucket. Try again.");
        finish(c);
    } else {
        if (mirrored_registry_expects(c->store, c->in.id, c->in.guid))
            c->registry->copy_wanted_ms = env_now_ms(c->registry->env);
        forget_progress(c);
        c->confirmation.cb = on_confirmed;
        confirm_start(c->registry->metadata, &c->confirmation);
    }
}

static void on_deadline(struct env_timer *t)
{
    struct rest_call *c = CONTAINER_OF(t, struct rest_call, deadline);
    rest_fail(c, REST_TIMED_OUT, "The request timed out. A change may still take effect.");
    finish(c);
}

/* ---- running ---- */

static void on_rested(struct env_timer *t)
{
    struct schema_registry *r = CONTAINER_OF(t, struct schema_registry, rest);
    r->used_us = 0;
    env_defer(r->env, &r->run, on_run);
}

static void on_run(struct env_deferred *d)
{
    struct schema_registry *r = CONTAINER_OF(d, struct schema_registry, run);
    if (r->turn_us != env_now_us(r->env)) r->used_us = 0;
    r->turn_us = env_now_us(r->env);
    while (r->used_us < TURN_SHARE_US && !list_is_empty(&r->runnable)) {
        struct rest_call *c = LIST_ENTRY(list_pop_front(&r->runnable), struct rest_call, queue);
        uint64_t started_us = env_clock_us(r->env);
        if (c->status == 0) c->step(c);
        if (c->status != 0) conclude(c);
        r->used_us += env_clock_us(r->env) - started_us;
    }
    if (!list_is_empty(&r->runnable)) env_timer_start(r->env, &r->rest, 0, on_rested);
}

static void fail_as_stopped(struct rest_call *c)
{
    rest_fail(c, REST_UNAVAILABLE, "The controller is stopping. Try another one.");
}

void rest_op_start(struct schema_registry *r, struct rest_op *op)
{
    struct rest_call *c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    c->registry = r;
    c->op = op;
    c->store = metadata_group_store(r->metadata);
    c->authorizer = service_authorizer(r->node->service);
    arena_init(&c->arena, SIZE_MAX);
    printer_reset(&c->out, LIMIT_REGISTRY_LISTING_BYTES);
    list_init(&c->node);
    list_init(&c->queue);
    list_push_back(&r->calls, &c->node);
    env_timer_start(r->env, &c->deadline, REST_TIMEOUT_MS, on_deadline);
    r->body_bytes += op->request.body.n;
    if (op->request.body.n > 0 && r->body_bytes > BODY_BYTES_MAX) fail_as_busy(c);
    if (r->is_stopped) fail_as_stopped(c);
    rest_continue(c, rest_dispatch);
}

/* ---- changes ---- */

static enum rest_error error_of_rejection(enum status why)
{
    switch (why) {
    case STATUS_BUSY: return REST_REFERENCED;
    case STATUS_TOO_BIG: return REST_TOO_LARGE;
    case STATUS_INVALID: return REST_INVALID_SCHEMA;
    default: return REST_NOT_PERMITTED;
    }
}

static void on_applied(struct command_op *op, enum status result)
{
    struct rest_call *c = CONTAINER_OF(op, struct rest_call, command);
    if (result == STATUS_OK && op->applied.status == STATUS_FENCED) {
        start_over(c);
        return;
    }
    if (result == STATUS_OK && op->applied.status == STATUS_OK && c->at.after_commit != NULL) {
        c->at.revision = op->applied.index;
        rest_continue(c, c->at.after_commit);
        return;
    }
    if (result == STATUS_DISK_FULL)
        rest_fail(c, REST_STORE_FAILED, "The disk of the controller leader is full.");
    else if (result != STATUS_OK)
        rest_fail(c, REST_NO_LEADER,
                  "The change is not confirmed, but may still take effect: %s. Try again.",
                  status_text(result));
    else if (op->applied.status != STATUS_OK)
        rest_fail(c, error_of_rejection(op->applied.status), "%s", op->applied.text);
    else
        rest_reply(c, json_incref(c->at.committed_reply));
    finish(c);
}

void rest_propose(struct rest_call *c, struct metadata_command_change_schemas change,
                  json_t *take_reply)
{
    ASSERT(c->registry->locks[LOCK_CHANGE].holder == c && c->op->authority == REST_AS_LEADER);
    ASSERT(c->at.audit_detail != NULL && !c->route->is_dry_run);
    change.origin = SCHEMA_CHANGE_ORIGIN_CLIENT;
    change.checked_revision = c->at.revision;
    c->at.committed_reply = take_reply;
    c->command = (struct command_op){ .cb = on_applied };
    command_start_as(c->registry->metadata, &c->command,
                     &(struct metadata_command){ .kind = METADATA_COMMAND_CHANGE_SCHEMAS,
                                                 .change_schemas = change },
                     slice_of_text(principal_text(c->op->client.principal)));
}

/* ---- metrics ---- */

static struct schemas_state state_of(const struct schema_registry *r)
{
    return schemas_state(metadata_group_store(r->metadata));
}

static double versions(void *arg)
{
    return (double)state_of(arg).versions;
}

static double size_bytes(void *arg)
{
    return (double)state_of(arg).size_bytes;
}

static double waiting_requests(void *arg)
{
    return (double)((struct schema_registry *)arg)->waiting_n;
}

static void open_metrics(struct schema_registry *r)
{
    static const char *const labels[] = { "result" };
    struct metrics *m = r->node->metrics;
    metrics_gauge(
        m, "schema_registry_versions",
        "Versions in the schema registry, including soft-deleted ones. The limit is 100,000.",
        versions, r);
    metrics_gauge(m, "schema_registry_size_bytes",
                  "Compressed size of all schemas. The limit is 32 MiB.", size_bytes, r);
    metrics_gauge(
        m, "schema_registry_waiting_requests",
        "Requests that wait for the schema helper or for another request. The limit is 256.",
        waiting_requests, r);
    r->helper_results = metrics_counters(
        m, "schema_registry_helper_calls_total",
        "Calls of the schema helper: ok, rejected (an invalid schema), died or unavailable.",
        labels, 1);
}

/* ---- lifetime ---- */

struct schema_registry *schema_registry_new(struct env *env, struct node *node,
                                            struct metadata_group *metadata)
{
    struct schema_registry *r = calloc(1, sizeof *r);
    ASSERT(r != NULL);
    r->env = env;
    r->node = node;
    r->metadata = metadata;
    r->checker = &helper_checker;
    list_init(&r->calls);
    list_init(&r->runnable);
    for (enum rest_lock lock = 0; lock < LOCKS; lock++) list_init(&r->locks[lock].waiting);
    open_metrics(r);
    return r;
}

void schema_registry_set_checker(struct schema_registry *r, const struct schema_checker *checker)
{
    r->checker = checker;
}

const struct schema_checker *schema_registry_checker(const struct schema_registry *r)
{
    return r->checker;
}

uint64_t schema_registry_copy_wanted_ms(const struct schema_registry *r)
{
    return r->copy_wanted_ms;
}

void schema_registry_stop(struct schema_registry *r)
{
    r->is_stopped = true;
    for (struct list *node; (node = list_pop_front(&r->calls)) != NULL;) {
        struct rest_call *c = LIST_ENTRY(node, struct rest_call, node);
        fail_as_stopped(c);
        finish(c);
    }
}

static void report_closed(struct env_deferred *d)
{
    struct schema_registry *r = CONTAINER_OF(d, struct schema_registry, closed);
    r->on_closed(r->on_closed_arg);
}

void schema_registry_on_helper_idle(struct schema_registry *r)
{
    unlock(r, LOCK_HELPER);
    if (r->on_closed != NULL) env_defer(r->env, &r->closed, report_closed);
}

void schema_registry_close(struct schema_registry *r, void (*on_closed)(void *arg), void *arg)
{
    schema_registry_stop(r);
    r->on_closed = on_closed;
    r->on_closed_arg = arg;
    if (!r->helper.is_running) schema_registry_on_helper_idle(r);
}

void schema_registry_free(struct schema_registry *r)
{
    ASSERT(list_is_empty(&r->calls) && !r->helper.is_running);
    env_defer_cancel(&r->run);
    env_timer_stop(r->env, &r->rest);
    helper_process_close(&r->helper.process);
    free(r->loose_cache);
    free(r);
}
