#include "common/rpc/authorize.h"

#include "common/activity/activity.h"
#include <stdio.h>

#include "common/base/queue_names.h"
#include "common/rpc/gate.h"
#include "common/rpc/service.h"
#include "common/security/audit.h"
#include "proto/config_resource.h"
#include "proto/gen/forward.h"

struct authorizer_client request_client(const struct request *r)
{
    struct authorizer_client client = {
        .principal = &r->principal,
        .ip = &r->ip,
        .client_id = r->header.client_id,
        .api = r->api->name,
    };
    if (r->forwarded != NULL) {
        client.api = r->forwarded->api->name;
        client.origin = r->forwarded->origin;
        /* The client has passed the gate of another process, and not this one's. */
        client.is_locked_out =
            authenticator_denies(gate_authenticator(service_gate(r->service)), &r->principal);
    }
    return client;
}

void forward_set_client(struct forward_request *q, const struct group_table *table,
                        const struct principal *client)
{
    struct token_groups groups = group_table_export(table, client);
    q->principal = slice_of_text(principal_text(client));
    q->groups = groups.list;
    q->groups_lifetime_ms = groups.lifetime_ms;
}

static bool check(const struct request *r, struct authorizer_action action)
{
    struct authorizer_client client = request_client(r);
    return authorizer_check(service_authorizer(r->service), &client, &action);
}

static enum authorizer_verdict verdict_on(const struct request *r, enum acl_operation operation,
                                          enum acl_resource_type type, struct slice name)
{
    struct authorizer_client client = request_client(r);
    struct authorizer_action action = { .operation = operation,
                                        .resource_type = type,
                                        .resource_name = name };
    return authorizer_decide(service_authorizer(r->service), &client, &action).verdict;
}

/* Decoding does not copy, so a name that the client has sent points into the frame. A relayed or
 * forwarded frame was written by a node, which may have resolved the name. */
static bool is_from_client(const struct request *r, struct slice name)
{
    return (uintptr_t)name.at - (uintptr_t)r->frame.slice.at < r->frame.slice.n &&
           r->forwarded == NULL && activity_is_connected_client(r->client);
}

/* A feed group decides which records a queue gets, and has no members that could protect it. Whoever
 * changes it therefore needs what a subscriber needs on the queue. Empty for any other action. */
static struct slice queue_affected(enum acl_operation operation, enum acl_resource_type type,
                                   struct slice name)
{
    bool is_change = operation != ACL_OP_DESCRIBE && operation != ACL_OP_DESCRIBE_CONFIGS;
    return type == ACL_RESOURCE_GROUP && is_change ? queue_name_before(name, FEED_GROUP_SUFFIX)
                                                   : SLICE_NULL;
}

static bool check_named(const struct request *r, enum acl_operation operation,
                        enum acl_resource_type type, struct slice name)
{
    return check(r, (struct authorizer_action){ .operation = operation,
                                                .resource_type = type,
                                                .resource_name = name,
                                                .is_name_from_client = is_from_client(r, name) });
}

bool request_may(const struct request *r, enum acl_operation operation, enum acl_resource_type type,
                 struct slice name)
{
    struct slice queue = queue_affected(operation, type, name);
    return check_named(r, operation, type, name) &&
           (queue.n == 0 || (check_named(r, ACL_OP_WRITE, ACL_RESOURCE_TOPIC, queue) &&
                             check_named(r, ACL_OP_ALTER_CONFIGS, ACL_RESOURCE_TOPIC, queue)));
}

bool request_may_quietly(const struct request *r, enum acl_operation operation,
                         enum acl_resource_type type, struct slice name)
{
    struct slice queue = queue_affected(operation, type, name);
    return verdict_on(r, operation, type, name) != AUTHORIZER_DENIED &&
           (queue.n == 0 ||
            (verdict_on(r, ACL_OP_WRITE, ACL_RESOURCE_TOPIC, queue) != AUTHORIZER_DENIED &&
             verdict_on(r, ACL_OP_ALTER_CONFIGS, ACL_RESOURCE_TOPIC, queue) != AUTHORIZER_DENIED));
}

bool request_may_any_topic(const struct request *r, enum acl_operation operation)
{
    return check(r, (struct authorizer_action){ .operation = operation,
                                                .resource_type = ACL_RESOURCE_TOPIC,
                                                .is_any_resource = true });
}

bool request_is_granted_on_cluster(const struct request *r, enum acl_operation operation)
{
    return verdict_on(r, operation, ACL_RESOURCE_CLUSTER, slice_of_text(ACL_CLUSTER_NAME)) ==
           AUTHORIZER_GRANTED;
}

int32_t request_authorized_operations(const struct request *r, enum acl_resource_type type,
                                      struct slice name)
{
    uint32_t operations = acl_operations_of(type);
    for (enum acl_operation operation = ACL_OP_READ; operation < ACL_OP_END; operation++) {
        uint32_t bit = 1U << operation;
        if ((operations & bit) != 0 && !request_may_quietly(r, operation, type, name))
            operations &= ~bit;
    }
    return (int32_t)operations;
}

int32_t request_cluster_authorized_operations(const struct request *r)
{
    int32_t operations =
        request_authorized_operations(r, ACL_RESOURCE_CLUSTER, slice_of_text(ACL_CLUSTER_NAME));
    return (operations & (1 << ACL_OP_DESCRIBE)) != 0 ? operations : 0;
}

enum kafka_error authorization_error_of(enum acl_resource_type type)
{
    if (type == ACL_RESOURCE_TOPIC) return KAFKA_TOPIC_AUTHORIZATION_FAILED;
    if (type == ACL_RESOURCE_GROUP) return KAFKA_GROUP_AUTHORIZATION_FAILED;
    if (type == ACL_RESOURCE_TRANSACTIONAL_ID) return KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    return KAFKA_CLUSTER_AUTHORIZATION_FAILED;
}

struct acl_resource acl_resource_of_configs(int8_t config_resource_type, struct slice name)
{
    if (config_resource_type == CONFIG_RESOURCE_TOPIC)
        return (struct acl_resource){ ACL_RESOURCE_TOPIC, name };
    if (config_resource_type == CONFIG_RESOURCE_GROUP)
        return (struct acl_resource){ ACL_RESOURCE_GROUP, name };
    return (struct acl_resource){ ACL_RESOURCE_CLUSTER, slice_of_text(ACL_CLUSTER_NAME) };
}

struct authorizer_origin request_origin(const struct request *r)
{
    const struct authorizer *a = service_authorizer(r->service);
    return (struct authorizer_origin){
        .mode = authorizer_mode(a),
        .is_super_user = authorizer_is_super_user(a, &r->principal),
    };
}

void request_audit_change(const struct request *r, enum acl_resource_type type, struct slice name,
                          const char *detail, int16_t error_code)
{
    char failure[ACL_BINDING_TEXT_SIZE + 32];
    if (error_code != 0)
        snprintf(failure, sizeof failure, "error_code=%d%s%s", error_code,
                 detail != NULL ? " " : "", detail != NULL ? detail : "");
    request_audit_resource(r, (struct acl_resource){ type, name },
                           (struct audit_event){ .outcome = error_code == 0 ? AUDIT_SUCCESS
                                                                            : AUDIT_FAILURE,
                                                 .detail = error_code == 0 ? detail : failure });
}

void request_audit_resource(const struct request *r, struct acl_resource resource,
                            struct audit_event event)
{
    struct authorizer_client client = request_client(r);
    event.kind = AUDIT_CHANGE;
    event.principal = client.principal;
    event.ip = client.ip;
    event.client_id = client.client_id;
    event.api = client.api;
    event.resource_type = acl_resource_type_name(resource.type);
    event.resource = resource.name;
    audit_record(service_audit(r->service), &event);
}
