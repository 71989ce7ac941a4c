#include "common/remote/bucket_probe.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/remote/bucket_private.h"

#define CONTENT "flotilla remote check\n"

enum {
    RANGE_POSITION = 9,
    RANGE_BYTES = 6,
    WRITE_RETRY_MS = 2500, /* some stores take only one write a second to a key */
};

enum step {
    STEP_PUT,
    STEP_CONDITIONAL_PUT,
    STEP_GET,
    STEP_RANGED_GET,
    STEP_LIST,
    STEP_LIST_AFTER,
    STEP_DELETE,
    STEP_GET_MISSING,
    STEPS
};

static const struct {
    const char *name;
    enum bucket_outcome expected;
    const char *surprise; /* if the store responds, but wrongly */
} steps[STEPS] = {
    [STEP_PUT] = { "put", BUCKET_OK, "the store has not taken the object" },
    [STEP_CONDITIONAL_PUT] = { "conditional put", BUCKET_EXISTS,
                               "the store ignores or refuses If-None-Match, so never run two restores at once" },
    [STEP_GET] = { "get", BUCKET_OK, "the store does not return what was written" },
    [STEP_RANGED_GET] = { "ranged get", BUCKET_OK, "the store does not return what was written" },
    [STEP_LIST] = { "list", BUCKET_OK, "the listing lacks the object that was just written" },
    [STEP_LIST_AFTER] = { "list after", BUCKET_OK, "the store ignores start-after" },
    [STEP_DELETE] = { "delete", BUCKET_OK, "the store has not deleted the object" },
    [STEP_GET_MISSING] = { "get deleted", BUCKET_NOT_FOUND, "the deleted object is still there" },
};

struct bucket_probe {
    struct bucket *bucket;
    struct list waiters;
    char key[BUCKET_KEY_SIZE];
    struct bucket_request request;
    struct env_timer deadline;
    enum step step;
    uint64_t step_started_ms;
    struct remote_check_step results[STEPS];
    char failure[OBJECT_MESSAGE_SIZE], put_warning[OBJECT_MESSAGE_SIZE];
};

struct remote_bucket_report bucket_report(const struct bucket *b)
{
    struct remote_bucket_report report = { .location = slice_of_text(""),
                                           .health = REMOTE_HEALTH_UNCONFIGURED,
                                           .message = slice_of_text("") };
    if (b == NULL) return report;
    struct bucket_health health = bucket_health(b);
    report.location = slice_of_text(bucket_location(b));
    report.health = health.outcome == BUCKET_FENCED     ? REMOTE_HEALTH_FENCED
                    : health.outcome == BUCKET_REJECTED ? REMOTE_HEALTH_REJECTED
                    : health.outcome != BUCKET_OK       ? REMOTE_HEALTH_UNAVAILABLE
                    : health.is_known                   ? REMOTE_HEALTH_OK
                                                        : REMOTE_HEALTH_UNKNOWN;
    report.message = slice_of_text(health.message);
    report.failing_ms = health.failing_ms;
    report.needs_claim = health.needs_claim;
    return report;
}

static void put(struct bucket_probe *p)
{
    struct buf *body = buf_copy(NULL, slice_of_text(CONTENT));
    bucket_put(p->bucket, &p->request,
               &(struct bucket_put){ .key = p->key,
                                     .pieces = &(struct piece){ body, buf_slice(body) },
                                     .pieces_n = 1,
                                     .if_absent = p->step == STEP_CONDITIONAL_PUT,
                                     .is_marker = true });
    if (p->step == STEP_PUT) bucket_mark_as_check(&p->request);
    buf_unref(body);
}

static void start_step(struct bucket_probe *p)
{
    struct bucket_get whole = { .key = p->key, .size_bytes = KIB(1), .is_whole = true };
    struct bucket_get range = { .key = p->key,
                                .position = RANGE_POSITION,
                                .size_bytes = RANGE_BYTES };
    /* A page may repeat its start key, so only a later key shows whether the store ignores it. */
    char after[BUCKET_KEY_SIZE + 1];
    snprintf(after, sizeof after, "%s~", p->key);
    struct bucket_list list = { .prefix = p->key,
                                .start_after = p->step == STEP_LIST_AFTER ? after : NULL };
    bool writes = p->step == STEP_PUT || p->step == STEP_CONDITIONAL_PUT || p->step == STEP_DELETE;
    p->request.retry_ms = writes ? WRITE_RETRY_MS : 0;
    p->step_started_ms = env_now_ms(p->bucket->opts.env);
    switch (p->step) {
    case STEP_PUT:
    case STEP_CONDITIONAL_PUT: put(p); break;
    case STEP_GET:
    case STEP_GET_MISSING: bucket_get(p->bucket, &p->request, &whole); break;
    case STEP_RANGED_GET: bucket_get(p->bucket, &p->request, &range); break;
    case STEP_LIST:
    case STEP_LIST_AFTER: bucket_list(p->bucket, &p->request, &list); break;
    case STEP_DELETE: bucket_delete(p->bucket, &p->request, p->key); break;
    case STEPS: UNREACHABLE();
    }
}

static void finish(struct bucket_probe *p, uint32_t steps_n)
{
    p->bucket->probe = NULL;
    env_timer_stop(p->bucket->opts.env, &p->deadline);
    for (struct list *it; (it = list_pop_front(&p->waiters)) != NULL;) {
        struct bucket_probe_waiter *w = LIST_ENTRY(it, struct bucket_probe_waiter, node);
        w->cb(w, (struct remote_check_step_array){ .at = p->results, .n = steps_n });
    }
    free(p);
}

/* A failed probe may leave its object, which the next one replaces. */
static void end_step(struct bucket_probe *p, enum remote_step_result result, const char *message)
{
    p->results[p->step] = (struct remote_check_step){
        .name = slice_of_text(steps[p->step].name),
        .result = result,
        .duration_ms = (uint32_t)(env_now_ms(p->bucket->opts.env) - p->step_started_ms),
        .message = slice_of_text(message),
    };
    if (++p->step == STEPS || result == REMOTE_STEP_RESULT_FAILED)
        finish(p, p->step);
    else
        start_step(p);
}

static bool is_as_expected(const struct bucket_probe *p, const struct bucket_result *r)
{
    if (r->outcome != steps[p->step].expected) return false;
    if (p->step == STEP_GET) return slice_equal_text(buf_slice(r->body), CONTENT);
    if (p->step == STEP_RANGED_GET)
        return slice_equal(buf_slice(r->body), slice_of(&CONTENT[RANGE_POSITION], RANGE_BYTES));
    return p->step != STEP_LIST || (r->objects_n > 0 && strcmp(r->objects->key, p->key) == 0 &&
                                    r->objects->size_bytes == strlen(CONTENT));
}

static void on_result(struct bucket_request *request, const struct bucket_result *r)
{
    struct bucket_probe *p = CONTAINER_OF(request, struct bucket_probe, request);
    bool has_warning = p->step == STEP_PUT && r->outcome == BUCKET_OK && r->message[0] != '\0';
    if (has_warning) {
        snprintf(p->put_warning, sizeof p->put_warning, "%s", r->message);
        end_step(p, REMOTE_STEP_RESULT_WARNING, p->put_warning);
        return;
    }
    if (is_as_expected(p, r))
        end_step(p, REMOTE_STEP_RESULT_PASSED, "");
    else if (r->outcome != BUCKET_OK)
        end_step(p, REMOTE_STEP_RESULT_FAILED, r->message);
    else
        end_step(p,
                 p->step == STEP_CONDITIONAL_PUT ? REMOTE_STEP_RESULT_WARNING
                                                 : REMOTE_STEP_RESULT_FAILED,
                 steps[p->step].surprise);
}

static void on_deadline(struct env_timer *t)
{
    struct bucket_probe *p = CONTAINER_OF(t, struct bucket_probe, deadline);
    bucket_cancel(&p->request);
    snprintf(p->failure, sizeof p->failure, "the store has not responded within %d seconds",
             BUCKET_PROBE_MS / 1000);
    end_step(p, REMOTE_STEP_RESULT_FAILED, p->failure);
}

void bucket_probe_join(struct bucket *b, const char *name, struct bucket_probe_waiter *w)
{
    if (b->probe == NULL) {
        struct bucket_probe *p = b->probe = calloc(1, sizeof *p);
        ASSERT(p != NULL);
        p->bucket = b;
        p->request.cb = on_result;
        list_init(&p->waiters);
        snprintf(p->key, sizeof p->key, "check/%s", name);
        env_timer_start(b->opts.env, &p->deadline, BUCKET_PROBE_MS, on_deadline);
        start_step(p);
    }
    list_init(&w->node);
    list_push_back(&b->probe->waiters, &w->node);
}

void bucket_probe_leave(struct bucket_probe_waiter *w)
{
    list_remove(&w->node);
}
