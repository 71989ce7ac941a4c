/* UnregisterBroker (KIP-631): a broker that is gone for good is forgotten, as by `flotilla broker
 * remove`: its replicas have to be elsewhere first. */
#include "proto/gen/unregister_broker.h"
#include "controller/api/admin.h"
#include "controller/api/handlers.h"

struct unregister {
    struct admin_call *call;
    struct unregister_broker_request q;
    struct command_op op;
};

static void on_removed(struct command_op *op, enum status result);

static void answer(struct admin_call *c, struct admin_outcome o)
{
    struct unregister_broker_response a;
    struct writer w;
    unregister_broker_response_init(&a);
    a.error_code = o.code;
    a.error_message = o.text;
    request_count_error(c->request, a.error_code);
    admin_begin_answer(c, &w);
    unregister_broker_response_encode(&w, c->version, &a);
    admin_answer(c, &w);
}

void admin_serve_unregister_broker(struct admin_call *take_c)
{
    struct metadata_command m = { .kind = METADATA_COMMAND_REMOVE_BROKER };
    struct unregister *x = arena_alloc(take_c->arena, sizeof *x);
    if (x == NULL) {
        admin_over_budget(take_c);
        return;
    }
    x->call = take_c;
    unregister_broker_request_decode(&take_c->body, take_c->version, take_c->arena, &x->q);
    if (!admin_decoded(take_c)) return;
    if (!controller_leads(take_c->controller)) {
        answer(take_c, admin_not_leading(take_c));
        return;
    }
    struct admin_outcome denial = admin_authorize_cluster(take_c, ACL_OP_ALTER);
    if (denial.code != 0) {
        answer(take_c, denial);
        return;
    }
    metadata_command_remove_broker_init(&m.remove_broker);
    m.remove_broker.node_id = x->q.broker_id;
    x->op.cb = on_removed;
    admin_propose(take_c->request, &x->op, &m);
}

static void on_removed(struct command_op *op, enum status result)
{
    struct unregister *x = CONTAINER_OF(op, struct unregister, op);
    struct admin_outcome o = admin_outcome_of(x->call, result, &op->applied);
    admin_audit(x->call, ACL_RESOURCE_CLUSTER, SLICE_NULL,
                arena_printf(x->call->arena, "broker=%d", x->q.broker_id), o);
    answer(x->call, o);
}

void serve_unregister_broker(struct request *take_r)
{
    struct admin_call *c = admin_call_of(take_r);
    if (c != NULL) admin_serve_unregister_broker(c);
}

void refuse_unregister_broker(struct request *take_r, enum status why, const char *text)
{
    struct admin_call *c = admin_call_of(take_r);
    struct unregister_broker_request q;
    if (c == NULL) return;
    unregister_broker_request_decode(&c->body, c->version, c->arena, &q);
    if (admin_decoded(c)) answer(c, admin_refusal(why, text));
}
