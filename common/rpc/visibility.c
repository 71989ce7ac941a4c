#include "common/rpc/visibility.h"

#include "common/rpc/service.h"

static bool describes_every(const struct request *r, enum acl_resource_type type)
{
    struct authorizer_client client = request_client(r);
    struct authorizer_action action = { ACL_OP_DESCRIBE, type, .is_every_resource = true };
    return authorizer_decide(service_authorizer(r->service), &client, &action).verdict !=
           AUTHORIZER_DENIED;
}

struct visibility visibility_of(const struct request *r)
{
    return (struct visibility){ r, r == NULL || (describes_every(r, ACL_RESOURCE_TOPIC) &&
                                                 describes_every(r, ACL_RESOURCE_GROUP)) };
}

static bool may(struct visibility v, enum acl_operation operation, enum acl_resource_type type,
                struct slice name)
{
    return v.request == NULL || slice_is_null(name) ||
           request_may_quietly(v.request, operation, type, name);
}

bool visibility_allows(struct visibility v, enum acl_operation operation, struct slice topic,
                       struct slice group)
{
    if (slice_is_null(topic) && slice_is_null(group))
        return may(v, operation, ACL_RESOURCE_CLUSTER, slice_of_text(ACL_CLUSTER_NAME));
    return may(v, operation, ACL_RESOURCE_TOPIC, topic) &&
           may(v, operation, ACL_RESOURCE_GROUP, group);
}

bool visibility_merge_findings(struct visibility v, const struct problem_array *findings,
                               struct problems *ps)
{
    bool is_complete = true;
    for (uint32_t i = 0; i < findings->n; i++) {
        struct problem f = findings->at[i];
        if (!v.describes_all) f.omitted = 0;
        is_complete &=
            f.omitted == findings->at[i].omitted && problem_code_of(f.code) != PROBLEM_CODES;
        if (visibility_allows(v, ACL_OP_DESCRIBE, f.topic, f.group)) problems_merge(ps, &f);
    }
    return is_complete && !ps->is_incomplete;
}
