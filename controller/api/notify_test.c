/* TestNotifications, which every controller serves by itself:
 *
 * 1. Read notify.file again, so that the test covers an edit that was just made.
 * 2. Send the test alert to all receivers at once. When it opens, also request the heartbeat.
 * 3. Respond with each outcome.
 *
 * If the caller disconnects, or the controller stops, the remaining requests are canceled. */
#include "controller/api/notify_test.h"

#include <stdio.h>

#include "common/remote/bucket_node.h"
#include "controller/api/handlers.h"
#include "controller/notify/alerter.h"
#include "controller/notify/notify_file.h"
#include "controller/notify/sender.h"
#include "proto/gen/test_notifications.h"
#include "proto/status_code.h"

struct probe {
    struct notify_test *test;
    const char *name;
    struct sender sender;
};

struct notify_test {
    struct request *request;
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

static void finish(struct notify_test *t)
{
    struct controller *c = controller_of(t->request);
    struct notify_file *file = t->file;
    struct test_notifications_result results[NOTIFY_RECEIVERS_MAX + 1];
    struct test_notifications_response a = { .node_id = c->config->node_id,
                                             .has_heartbeat = file->heartbeat.url != NULL,
                                             .results = { .at = results, .n = t->probes_n } };
    memcpy(&a.file_digest, file->digest, sizeof a.file_digest);
    for (uint32_t i = 0; i < t->probes_n; i++)
        results[i] = (struct test_notifications_result){
            .receiver = slice_of_text(t->probes[i].name),
            .is_delivered = t->probes[i].sender.is_delivered,
            .outcome = slice_of_text(t->probes[i].sender.outcome),
        };
    alerter_end_test(c->alerter);
    REQUEST_RESPOND(t->request, test_notifications, &a);
    notify_file_free(file);
}

static void abandon(struct notify_test *t, enum status why, const char *text)
{
    struct controller *c = controller_of(t->request);
    notify_load_cancel(&t->load);
    for (uint32_t i = 0; i < t->probes_n; i++) sender_cancel(&t->probes[i].sender, c->env);
    notify_file_free(t->file);
    alerter_end_test(c->alerter);
    refuse_test_notifications(t->request, why, text);
}

static void on_gone(struct request *r)
{
    abandon(r->user, STATUS_CANCELED, "the connection has ended");
}

static void on_sent(struct sender *s)
{
    struct notify_test *t = CONTAINER_OF(s, struct probe, sender)->test;
    if (--t->running == 0) finish(t);
}

static void start_probe(struct notify_test *t, const struct receiver *r,
                        const struct notify_message *m)
{
    struct probe *p = &t->probes[t->probes_n++];
    *p = (struct probe){ t, r->name, .sender.cb = on_sent };
    t->running++;
    sender_start(&p->sender, controller_of(t->request)->env, r, m);
}

static void on_loaded(struct notify_load *load, struct notify_file *take_file, const char *error)
{
    struct notify_test *t = CONTAINER_OF(load, struct notify_test, load);
    struct controller *c = controller_of(t->request);
    t->file = take_file;
    if (t->file == NULL || (t->file->receivers_n == 0 && t->file->heartbeat.url == NULL)) {
        abandon(t, STATUS_INVALID, t->file == NULL ? error : "notify.file names no receiver");
        return;
    }
    char code[40];
    snprintf(code, sizeof code, "test_of_controller_%d", c->config->node_id);
    struct notify_message m = { .cluster_name = t->file->cluster_name,
                                .cluster_id = c->node.identity.cluster_id,
                                .code = code,
                                .text = "An operator has run flotilla notify test.",
                                .urgency = PROBLEM_URGENCY_PAGE,
                                .closes = REQUEST_DECODED(t->request, test_notifications)->closes,
                                .wall_ms = env_wall_ms(c->env) };
    for (size_t i = 0; i < t->file->receivers_n; i++) start_probe(t, &t->file->receivers[i], &m);
    if (!m.closes && t->file->heartbeat.url != NULL) start_probe(t, &t->file->heartbeat, NULL);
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
        *t = (struct notify_test){ .request = take_r, .load.cb = on_loaded };
        take_r->user = t;
        take_r->on_gone = on_gone;
        request_let_pass(take_r);
        notify_load_start(&t->load, c->env, c->config->notify_file);
    }
}
