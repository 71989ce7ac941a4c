/* DescribeMirrors asks the brokers for new reports, waits briefly for them, and responds. */
#include "controller/api/mirror_requests.h"

#include "controller/api/access_change.h"
#include "proto/status_code.h"

enum { REPORTS_WAIT_MS = 1000 };

struct description {
    struct admin_call *call;
    uint64_t ticket;
    struct wait wait;
};

static void respond(struct admin_call *take_c, enum status status, struct slice text,
                    struct describe_mirrors_mirror_array mirrors)
{
    int32_t operations = request_cluster_authorized_operations(take_c->request);
    for (uint32_t i = 0; i < mirrors.n; i++)
        mirrors.at[i].may_alter = (operations & 1 << ACL_OP_ALTER) != 0;
    struct describe_mirrors_response a = { .error_code = status_code(status),
                                           .error_message = text,
                                           .leader_id = controller_leader(take_c->controller),
                                           .mirrors = mirrors };
    request_count_error(take_c->request, a.error_code);
    ADMIN_RESPOND(take_c, describe_mirrors, &a);
}

static void fail(struct admin_call *take_c, enum status status, struct slice text)
{
    respond(take_c, status, text, (struct describe_mirrors_mirror_array){ 0 });
}

static void describe(struct admin_call *take_c)
{
    const struct describe_mirrors_request *q = ADMIN_DECODED(take_c, describe_mirrors);
    struct describe_mirrors_mirror_array mirrors;
    if (!mirroring_describe(take_c->controller->mirroring, q, take_c->arena, &mirrors))
        fail(take_c, STATUS_NO_MEMORY, admin_out_of_memory().text);
    else if (!slice_is_null(q->name) && mirrors.n == 0)
        fail(take_c, STATUS_NOT_FOUND, slice_of_text("The mirror does not exist."));
    else
        respond(take_c, STATUS_OK, SLICE_NULL, mirrors);
}

static bool has_reports(struct wait *w)
{
    return mirroring_has_reports(w->controller->mirroring,
                                 CONTAINER_OF(w, struct description, wait)->ticket);
}

static void on_reports(struct wait *w, enum status result)
{
    struct admin_call *c = CONTAINER_OF(w, struct description, wait)->call;
    if (result == STATUS_NOT_LEADER || !controller_leads(c->controller))
        fail(c, STATUS_NOT_LEADER, admin_not_leading(c).text);
    else
        describe(c);
}

void serve_describe_mirrors(struct request *take_r)
{
    request_let_pass(take_r); /* a broker passes on its clients' requests over one connection */
    struct admin_call *c = admin_call_of(take_r);
    if (c == NULL) return;
    struct admin_outcome refusal = access_check_read(c, ACL_OP_DESCRIBE);
    if (refusal.code != 0) {
        fail(c, mirror_refusal_status(refusal), refusal.text);
        return;
    }
    struct description *x = arena_alloc(c->arena, sizeof *x);
    if (x == NULL) {
        admin_over_budget(c);
        return;
    }
    x->call = c;
    x->ticket = mirroring_request_reports(c->controller->mirroring,
                                          ADMIN_DECODED(c, describe_mirrors)->wants_groups);
    x->wait = (struct wait){ .is_over = has_reports, .cb = on_reports };
    wait_start(c->controller, &x->wait, REPORTS_WAIT_MS);
}

void refuse_describe_mirrors(struct request *take_r, enum status why, const char *text)
{
    struct admin_call *c = admin_call_of(take_r);
    if (c != NULL) fail(c, why, slice_of_text(text));
}
