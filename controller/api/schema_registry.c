/* SchemaRegistry serves one request of the registry's REST API on the leader. */
#include "proto/gen/schema_registry.h"
#include "controller/api/admin.h"
#include "controller/registry/schema_registry.h"
#include "controller/state/schemas.h"

struct serving {
    struct rest_op op;
    struct admin_call *call;
};

static void on_served(struct rest_op *op, const struct rest_response *response)
{
    struct admin_call *c = CONTAINER_OF(op, struct serving, op)->call;
    const struct controller *controller = c->controller;
    struct schemas_state state = schemas_state(metadata_group_store(controller->metadata));
    enum authorizer_mode mode = authorizer_mode(service_authorizer(controller->node.service));
    struct schema_registry_response a = {
        .error_code = response->status == 403 ? KAFKA_CLUSTER_AUTHORIZATION_FAILED : KAFKA_NONE,
        .http_status = (int16_t)response->status,
        .body = response->body,
        .is_plain_text = response->is_plain_text,
        .is_in_use = state.versions > 0 ||
                     config_address_is_set(&controller->config->schema_registry.listen),
        .revision = state.revision,
        .authorization_mode =
            (uint8_t)(op->client.origin.mode > mode ? op->client.origin.mode : mode),
    };
    ADMIN_RESPOND(c, schema_registry, &a);
}

static void serve(struct admin_call *take_c)
{
    const struct schema_registry_request *q = ADMIN_DECODED(take_c, schema_registry);
    struct admin_outcome outcome = admin_admit(take_c);
    if (outcome.code == 0 && take_c->controller->is_stopping) outcome = admin_not_leading(take_c);
    if (outcome.code != 0) {
        struct schema_registry_response a;
        schema_registry_response_init(&a);
        a.error_code = outcome.code;
        a.error_message = outcome.text;
        ADMIN_RESPOND(take_c, schema_registry, &a);
        return;
    }
    struct serving *s = arena_alloc(take_c->arena, sizeof *s);
    if (s == NULL) {
        admin_over_budget(take_c);
        return;
    }
    s->call = take_c;
    s->op = (struct rest_op){ .request = { q->method, q->target, q->body },
                              .client = request_client(take_c->request),
                              .authority = REST_AS_LEADER,
                              .has_outside_registry =
                                  take_c->controller->config->schema_registry.url[0] != '\0',
                              .cb = on_served };
    rest_op_start(take_c->controller->registry, &s->op);
}

const struct admin_api schema_registry_admin_api = { .serve = serve, .is_forwarded = true };
