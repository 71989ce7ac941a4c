#include "common/node/node_remote.h"

#include <stdio.h>

#include "proto/gen/remote_report.h"

struct check {
    struct request *request;
    struct bucket_probe_waiter waiter;
};

void node_probe_bucket(struct node *n, struct bucket_probe_waiter *w)
{
    struct process_id self = n->identity.process;
    char name[32];
    snprintf(name, sizeof name, "%s-%d", self.role == PROCESS_BROKER ? "broker" : "controller",
             self.node_id);
    bucket_probe_join(n->bucket, name, w);
}

static void respond(struct request *take_r, struct remote_check_step_array steps)
{
    struct remote_report_response a = { .bucket = bucket_report(node_of(take_r)->bucket),
                                        .steps = steps };
    REQUEST_RESPOND(take_r, remote_report, &a);
}

static void on_probed(struct bucket_probe_waiter *w, struct remote_check_step_array steps)
{
    respond(CONTAINER_OF(w, struct check, waiter)->request, steps);
}

static void on_gone(struct request *take_r)
{
    bucket_probe_leave(&((struct check *)take_r->user)->waiter);
    respond(take_r, (struct remote_check_step_array){ 0 });
}

void node_handle_remote_report(struct request *take_r)
{
    struct node *n = node_of(take_r);
    if (REQUEST_DECODED(take_r, remote_report)->action != REMOTE_REPORT_ACTION_CHECK ||
        n->bucket == NULL) {
        respond(take_r, (struct remote_check_step_array){ 0 });
        return;
    }
    struct check *check = take_r->user = arena_alloc(&take_r->arena, sizeof *check);
    *check = (struct check){ .request = take_r, .waiter.cb = on_probed };
    take_r->on_gone = on_gone;
    request_let_pass(take_r);
    node_probe_bucket(n, &check->waiter);
}
