/* The ACL checks of request handlers, on brokers and controllers.
 *
 * A handler checks each resource before it looks the resource up, validates the request or changes
 * anything, so that a denied client learns nothing. It answers a denial with the error code of the
 * resource's type. docs/reference/permissions.md lists what each API needs. */
#ifndef FLOTILLA_RPC_AUTHORIZE_H
#define FLOTILLA_RPC_AUTHORIZE_H

#include "common/rpc/request.h"
#include "common/security/authorizer.h"
#include "proto/kafka_error.h"

/* request->forwarded: what a controller knows of a request that reached it through a broker. */
struct forwarded_client {
    const struct api *api;
    struct authorizer_origin origin;
};

/* For code that asks the authorizer itself. Valid as long as the request. */
struct authorizer_client request_client(const struct request *r);

/* Puts the client and its groups into `q`, which borrows them until the caller returns to the loop. */
struct forward_request;
void forward_set_client(struct forward_request *q, const struct group_table *table,
                        const struct principal *client);

/* Whether the request may go ahead. A denial is counted, logged and audited. */
bool request_may(const struct request *r, enum acl_operation operation, enum acl_resource_type type,
                 struct slice name);
/* The same without a report, for omitting resources from a listing. */
bool request_may_quietly(const struct request *r, enum acl_operation operation,
                         enum acl_resource_type type, struct slice name);

static inline bool request_may_topic(const struct request *r, enum acl_operation operation,
                                     struct slice name)
{
    return request_may(r, operation, ACL_RESOURCE_TOPIC, name);
}

static inline bool request_may_group(const struct request *r, enum acl_operation operation,
                                     struct slice id)
{
    return request_may(r, operation, ACL_RESOURCE_GROUP, id);
}

static inline bool request_may_transactional_id(const struct request *r,
                                                enum acl_operation operation, struct slice id)
{
    return request_may(r, operation, ACL_RESOURCE_TRANSACTIONAL_ID, id);
}

static inline bool request_may_cluster(const struct request *r, enum acl_operation operation)
{
    return request_may(r, operation, ACL_RESOURCE_CLUSTER, slice_of_text(ACL_CLUSTER_NAME));
}

/* Whether the operation is allowed on at least one topic. */
bool request_may_any_topic(const struct request *r, enum acl_operation operation);

/* For the first of two permissions of which either suffices. It reports nothing, and it ignores the
 * audit mode, so that the check of the second permission still runs and reports. */
bool request_is_granted_on_cluster(const struct request *r, enum acl_operation operation);

/* The authorized_operations field of a response. */
int32_t request_authorized_operations(const struct request *r, enum acl_resource_type type,
                                      struct slice name);
/* The same for the cluster, which is 0 without Describe on it. */
int32_t request_cluster_authorized_operations(const struct request *r);

/* The error code for a denial on this type of resource. */
enum kafka_error authorization_error_of(enum acl_resource_type type);

struct acl_resource {
    enum acl_resource_type type;
    struct slice name;
};
/* What guards a resource of DescribeConfigs or AlterConfigs: the topic, the group, or for every
 * other type the cluster. */
struct acl_resource acl_resource_of_configs(int8_t config_resource_type, struct slice name);

/* What a broker tells the controller about the client of a request that it forwards. */
struct authorizer_origin request_origin(const struct request *r);

/* Records the outcome of an administrative change in the audit log. `detail` says what was to
 * change and may be NULL. An `error_code` of 0 is success. */
void request_audit_change(const struct request *r, enum acl_resource_type type, struct slice name,
                          const char *detail, int16_t error_code);
/* The same with further fields. It fills in the kind, the client and the resource. */
void request_audit_resource(const struct request *r, struct acl_resource resource,
                            struct audit_event event);

#endif
