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
    if (r == NULL) return (struct visibility){ .describes_all = true, .describes_cluster = true };
    return (struct visibility){ r,
                                describes_every(r, ACL_RESOURCE_TOPIC) &&
                                    describes_every(r, ACL_RESOURCE_GROUP),
                                request_may_quietly(r, ACL_OP_DESCRIBE, ACL_RESOURCE_CLUSTER,
                                                    slice_of_text(ACL_CLUSTER_NAME)) };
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

static bool is_own_client(struct visibility v, const struct problem *f)
{
    return v.request != NULL && v.request->principal.kind != PRINCIPAL_ANONYMOUS &&
           slice_equal_text(f->object_kind, "client") && f->brief != NULL &&
           slice_equal_text(f->brief->principal, principal_text(&v.request->principal));
}

/* Without Describe on the cluster, users see only the clients that log in under their own name. */
static bool shows_finding(struct visibility v, const struct problem *f)
{
    if (v.describes_cluster || !slice_equal_text(f->object_kind, "client"))
        return visibility_allows(v, ACL_OP_DESCRIBE, f->topic, f->group);
    return is_own_client(v, f) && may(v, ACL_OP_DESCRIBE, ACL_RESOURCE_TOPIC, f->topic) &&
           may(v, ACL_OP_DESCRIBE, ACL_RESOURCE_GROUP, f->group);
}

/* A user who has lost its ACLs may not describe what its clients are denied. It gets a finding that
 * is built only from what those clients have sent. The reason and the remedies could quote an ACL.
 * A response can pass this twice, on the controller and on a broker. */
static void merge_redacted(const struct problem *f, struct problems *ps)
{
    struct problem_brief brief = *f->brief;
    if (!f->is_name_from_client) {
        brief.cause = slice_of_text("has trouble with a topic or group that it may not describe");
        brief.impact = slice_of_text("unknown");
    }
    struct slice text = slice_of_text(
        problems_text(ps, "%s at %s %s", problems_copy(ps, brief.principal),
                      problems_copy(ps, brief.address), problems_copy(ps, brief.cause)));
    struct remedy ask;
    remedy_init(&ask);
    ask.action = slice_of_text(remedy_action_name(REMEDY_REPAIR));
    ask.description = slice_of_text("ask an administrator for access, or stop the application");
    problems_merge(ps,
                   &(struct problem){ .code = f->code,
                                      .severity = f->severity,
                                      .object_kind = f->object_kind,
                                      .object = text,
                                      .message = text,
                                      .brief = &brief,
                                      .is_name_from_client = f->is_name_from_client,
                                      .remedies = { .at = &ask, .n = 1 },
                                      .topic = f->is_name_from_client ? f->topic : SLICE_NULL,
                                      .group = f->is_name_from_client ? f->group : SLICE_NULL });
}

bool visibility_merge_findings(struct visibility v, const struct problem_array *findings,
                               struct problems *ps)
{
    bool is_complete = true;
    for (uint32_t i = 0; i < findings->n; i++) {
        struct problem f = findings->at[i];
        if (!v.describes_all || !v.describes_cluster) f.omitted = 0;
        is_complete &=
            f.omitted == findings->at[i].omitted && problem_code_of(f.code) != PROBLEM_CODES;
        if (shows_finding(v, &f))
            problems_merge(ps, &f);
        else if (is_own_client(v, &f))
            merge_redacted(&f, ps);
    }
    return is_complete && !ps->is_incomplete;
}

void visibility_keep_findings(struct request *r, struct cluster_status_response *status)
{
    const struct cluster_status_response all = *status;
    cluster_status_response_init(status);
    status->error_code = all.error_code;
    status->error_message = all.error_message;
    status->findings = (struct problem_array){ 0 };
    struct problems visible = { .arena = &r->arena, .list = &status->findings };
    status->may_lack_findings =
        !visibility_merge_findings(visibility_of(r), &all.findings, &visible) ||
        all.may_lack_findings || all.brokers_without_findings.n > 0 || all.findings.is_null;
    if (visible.is_incomplete) status->findings.n = 0;
}
