/* TestNotifications, which every controller serves by itself:
 *
 * 1. Read notify.file again, so that the test covers an edit that was just made.
 * 2. Send the test alert to all receivers at once. When it opens, also request the heartbeat.
 * 3. Repeat a request that hits a rate limit, because all controllers send at the same moment.
 * 4. Respond with each outcome.
 *
 * If the caller disconnects, or the controller stops, the remaining requests are canceled. The caller
 * closes the alert with a second request. In case it is interrupted, opening also schedules a closer:
 * a test without a request, which the second request cancels. */
#include "controller/api/notify_test.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/remote/bucket_node.h"
#include "controller/api/handlers.h"
#include "controller/notify/alerter.h"
#include "controller/notify/notify_file.h"
#include "controller/notify/sender.h"
#include "proto/gen/test_notifications.h"
#include "proto/status_code.h"

enum {
    CLOSER_GRACE_MS = 15000, /* the caller waits up to ten seconds for the slowest controller */
    RETRY_PAUSE_MS = 1100,   /* Slack takes one message a second */
    RETRY_FOR_MS = 4000,
};

struct probe {
    struct notify_test *test;
    const struct receiver *receiver;
    struct sender sender;
    struct env_timer retry;
};

struct notify_test {
    struct controller *controller;
    struct request *request; /* NULL for the closer */
    struct env_timer due;    /* of the closer */
    bool closes;
    uint64_t retries_until_ms;
    struct notify_load load;
    struct notify_file *file;
    struct probe probes[NOTIFY_RECEIVERS_MAX + 1];
    uint32_t probes_n, running;
};

void refuse_test_notifications(struct request *take_r, enum status why, const char *text)
{
    struct test_notifications_response a = { .error_code = status_code(why),
                                             .error_message = slice_of_text(text),
                                             .node_id = controller_of(take_r)->config->node_id };
    REQUEST_RESPOND(take_r, test_notifications, &a);
}

static void cancel(struct notify_test *t)
{
    struct env *env = t->controller->env;
    notify_load_cancel(&t->load);
    for (uint32_t i = 0; i < t->probes_n; i++) {
        env_timer_stop(env, &t->probes[i].retry);
        sender_cancel(&t->probes[i].sender, env);
    }
    notify_file_free(t->file);
}

/* ---- the closer ---- */

static void on_loaded(struct notify_load *load, struct notify_file *take_file, const char *error);

void notify_test_cancel_closer(struct controller *c)
{
    if (c->notify_closer == NULL) return;
    env_timer_stop(c->env, &c->notify_closer->due);
    cancel(c->notify_closer);
    free(c->notify_closer);
    c->notify_closer = NULL;
}

static void on_closer_due(struct env_timer *timer)
{
    struct notify_test *t = CONTAINER_OF(timer, struct notify_test, due);
    notify_load_start(&t->load, t->controller->env, t->controller->config->notify_file);
}

static void schedule_closer(struct controller *c, uint64_t hold_ms)
{
    notify_test_cancel_closer(c);
    if (c->is_stopping) return;
    struct notify_test *t = c->notify_closer = malloc(sizeof *t);
    ASSERT(t != NULL);
    *t = (struct notify_test){ .controller = c, .closes = true, .load.cb = on_loaded };
    env_timer_start(c->env, &t->due, hold_ms + CLOSER_GRACE_MS, on_closer_due);
}

/* ---- a test ---- */

static void finish(struct notify_test *t)
{
    struct controller *c = t->controller;
    if (t->request == NULL) {
        notify_test_cancel_closer(c);
        return;
    }
    if (t->closes) notify_test_cancel_closer(c);
    struct notify_file *file = t->file;
    struct test_notifications_result results[NOTIFY_RECEIVERS_MAX + 1];
    struct test_notifications_response a = { .node_id = c->config->node_id,
                                             .has_heartbeat = file->heartbeat.url != NULL,
                                             .results = { .at = results, .n = t->probes_n } };
    memcpy(&a.file_digest, file->digest, sizeof a.file_digest);
    for (uint32_t i = 0; i < t->probes_n; i++)
        results[i] = (struct test_notifications_result){
            .receiver = slice_of_text(t->probes[i].receiver->name),
            .is_delivered = t->probes[i].sender.is_delivered,
            .outcome = slice_of_text(t->probes[i].sender.outcome),
        };
    alerter_end_test(c->alerter);
    REQUEST_RESPOND(t->request, test_notifications, &a);
    notify_file_free(file);
}

static void abandon(struct notify_test *t, enum status why, const char *text)
{
    if (t->request == NULL) {
        notify_test_cancel_closer(t->controller);
        return;
    }
    cancel(t);
    alerter_end_test(t->controller->alerter);
    refuse_test_notifications(t->request, why, text);
}

static void on_gone(struct request *r)
{
    abandon(r->user, STATUS_CANCELED, "the connection has ended");
}

static void send_probe(struct probe *p)
{
    const struct notify_test *t = p->test;
    struct controller *c = t->controller;
    char code[40];
    snprintf(code, sizeof code, "test_of_controller_%d", c->config->node_id);
    struct notify_message m = { .cluster_name = t->file->cluster_name,
                                .cluster_id = c->node.identity.cluster_id,
                                .code = code,
                                .text = "An operator has run flotilla notify test.",
                                .urgency = PROBLEM_URGENCY_PAGE,
                                .closes = t->closes,
                                .wall_ms = env_wall_ms(c->env) };
    sender_start(&p->sender, c->env, p->receiver, p->receiver != &t->file->heartbeat ? &m : NULL);
}

static void on_retry_due(struct env_timer *timer)
{
    send_probe(CONTAINER_OF(timer, struct probe, retry));
}

static void on_sent(struct sender *s)
{
    struct probe *p = CONTAINER_OF(s, struct probe, sender);
    struct notify_test *t = p->test;
    struct env *env = t->controller->env;
    if (s->is_rate_limited && env_now_ms(env) < t->retries_until_ms)
        env_timer_start(env, &p->retry, RETRY_PAUSE_MS, on_retry_due);
    else if (--t->running == 0)
        finish(t);
}

static void start_probe(struct notify_test *t, const struct receiver *r)
{
    struct probe *p = &t->probes[t->probes_n++];
    *p = (struct probe){ t, r, .sender.cb = on_sent };
    t->running++;
    send_probe(p);
}

static void on_loaded(struct notify_load *load, struct notify_file *take_file, const char *error)
{
    struct notify_test *t = CONTAINER_OF(load, struct notify_test, load);
    const struct notify_file *f = t->file = take_file;
    if (f != NULL && !f->states_receivers)
        error = "notify.file is incomplete: " NOTIFY_NO_RECEIVER;
    else if (f != NULL)
        error = f->receivers_n == 0 && f->heartbeat.url == NULL ? "notify.file names no receiver"
                                                                : NULL;
    if (f == NULL || error != NULL) {
        abandon(t, STATUS_INVALID, error);
        return;
    }
    if (!t->closes)
        schedule_closer(t->controller, REQUEST_DECODED(t->request, test_notifications)->hold_ms);
    t->retries_until_ms = env_now_ms(t->controller->env) + RETRY_FOR_MS;
    for (size_t i = 0; i < f->receivers_n; i++) start_probe(t, &f->receivers[i]);
    if (!t->closes && f->heartbeat.url != NULL) start_probe(t, &f->heartbeat);
    if (t->running == 0) finish(t);
}

void serve_test_notifications(struct request *take_r)
{
    struct controller *c = controller_of(take_r);
    struct notify_test *t = arena_alloc(&take_r->arena, sizeof *t);
    if (!request_may_cluster(take_r, ACL_OP_ALTER)) {
        refuse_test_notifications(take_r, STATUS_DENIED,
                                  "the principal has no Alter permission on the cluster");
    } else if (c->config->notify_file[0] == '\0') {
        refuse_test_notifications(take_r, STATUS_INVALID, "the option notify.file is not set");
    } else if (bucket_is_rehearsal(c->node.bucket)) {
        refuse_test_notifications(take_r, STATUS_INVALID,
                                  "the rehearsal of a restore sends no notifications");
    } else if (t == NULL || !alerter_admit_test(c->alerter)) {
        char text[64];
        snprintf(text, sizeof text, "at most %d tests can run at once", ALERTER_TESTS_MAX);
        refuse_test_notifications(take_r, STATUS_BUSY, text);
    } else {
        *t = (struct notify_test){ .controller = c,
                                   .request = take_r,
                                   .closes = REQUEST_DECODED(take_r, test_notifications)->closes,
                                   .load.cb = on_loaded };
        take_r->user = t;
        take_r->on_gone = on_gone;
        request_let_pass(take_r);
        notify_load_start(&t->load, c->env, c->config->notify_file);
    }
}
