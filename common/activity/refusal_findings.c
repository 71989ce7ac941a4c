/* Says who was refused, on what and why, with the narrowest command that would allow it. */
#include "common/activity/client_findings.h"

#include <inttypes.h>

static const struct resource_words {
    const char *noun, *option;
} RESOURCES[ACL_RESOURCE_END] = {
    [ACL_RESOURCE_TOPIC] = { "topic", "--topic" },
    [ACL_RESOURCE_GROUP] = { "group", "--group" },
    [ACL_RESOURCE_CLUSTER] = { "cluster", "--cluster" },
    [ACL_RESOURCE_TRANSACTIONAL_ID] = { "transactional id", "--transactional-id" },
};

static const char *copy(struct problems *ps, const char *text)
{
    return problems_copy(ps, slice_of_text(text));
}

/* The object leaves out the client id and the reason, so that all brokers agree on it. Only the
 * reason tells apart the clients of one address that fail their handshakes. */
static bool add(struct problems *ps, const struct refusal *r, const char *what, const char *why)
{
    bool precedes_login =
        r->kind == REFUSAL_LOGIN_FAILED ||
        (r->kind == REFUSAL_THROTTLED && r->quota.kind == QUOTA_CONNECTION_CREATION_RATE);
    bool is_unknown =
        (precedes_login || (r->kind == REFUSAL_REJECTED && r->rejection.precedes_login)) &&
        r->principal.kind == PRINCIPAL_ANONYMOUS;
    struct activity_identity id = { r->ip,
                                    is_unknown ? "an unknown user" : principal_text(&r->principal),
                                    .client_id = r->kind == REFUSAL_THROTTLED ? r->name : "",
                                    .software = "" };
    const char *object = problems_text(ps, "%s %s", finding_client(ps, &id), what);
    if (r->kind == REFUSAL_REJECTED && r->rejection.is_handshake)
        object = problems_text(ps, "%s %s", object, why);
    id.client_id = r->client_id;
    enum problem_code code =
        r->kind == REFUSAL_THROTTLED ? FINDING_CLIENT_THROTTLED : FINDING_CLIENT_REFUSED;
    if (!problems_add(ps, code, object, "%s %s: %s", finding_client(ps, &id), what, why))
        return false;
    id.principal = principal_text(&r->principal);
    const char *outcome = r->kind == REFUSAL_THROTTLED ? "delayed" : "failed";
    finding_set_brief(ps, &id,
                      problems_text(ps, "%" PRIu64 " %s %s", r->series.count,
                                    precedes_login ? "logins" : "requests", outcome),
                      r->kind == REFUSAL_REJECTED ? copy(ps, r->rejection.cause)
                      : r->kind == REFUSAL_DENIED ? what
                                                  : copy(ps, why));
    return true;
}

/* ---- denials ---- */

static void suggest_acl(struct problems *ps, const struct refusal *r, const char *description,
                        enum acl_operation operation)
{
    enum acl_resource_type type = r->denial.action.resource_type;
    finding_remedy_for_client(
        ps, &(struct remedy_command){
                description, "acl add", .operands = { copy(ps, principal_text(&r->principal)) },
                .options = { "--operation", acl_operation_name(operation), RESOURCES[type].option,
                             type != ACL_RESOURCE_CLUSTER ? copy(ps, r->name) : NULL } });
}

/* Producers and consumers first fail on Describe, which alone would not get them any further. */
static void suggest_acls(struct problems *ps, const struct refusal *r)
{
    const struct authorizer_action *action = &r->denial.action;
    if (action->operation != ACL_OP_DESCRIBE || action->resource_type == ACL_RESOURCE_CLUSTER) {
        suggest_acl(ps, r, "allow it, if it should have access", action->operation);
        return;
    }
    if (action->resource_type != ACL_RESOURCE_TRANSACTIONAL_ID)
        suggest_acl(ps, r, "allow it, if it should consume", ACL_OP_READ);
    if (action->resource_type != ACL_RESOURCE_GROUP)
        suggest_acl(ps, r, "allow it, if it should produce", ACL_OP_WRITE);
}

static void suggest_deletion(struct problems *ps, const struct acl_binding *rule)
{
    struct remedy_command command = {
        "delete that ACL, if it is a mistake", "acl delete",
        .operands = { problems_copy(ps, rule->principal) },
        .options = { "--deny", "--operation", acl_operation_name(rule->operation), "--host",
                     problems_copy(ps, rule->host), RESOURCES[rule->resource_type].option,
                     rule->resource_type != ACL_RESOURCE_CLUSTER
                         ? problems_copy(ps, rule->resource_name)
                         : NULL,
                     rule->pattern_type == ACL_PATTERN_PREFIXED ? "--prefixed" : NULL }
    };
    remedy_run(ps, &command);
}

static const char *denial_reason(struct problems *ps, const struct refusal *r,
                                 struct authorizer_decision now)
{
    char rule[ACL_BINDING_TEXT_SIZE];
    if (now.verdict != AUTHORIZER_DENIED) return "it has been allowed since";
    if (r->denial.is_locked_out) return "the principal is in deny_principals";
    if (now.rule == NULL) return "no ACL allows it";
    acl_binding_text(now.rule, rule);
    if (now.is_presumed)
        return problems_text(ps, "the ACL \"%s\" may name it, and it has no Allow of its own",
                             rule);
    return problems_text(ps, "the ACL \"%s\" forbids it", rule);
}

static void explain_denial(const struct refusals *all, const struct refusal *r, struct problems *ps)
{
    const struct authorizer_action *action = &r->denial.action;
    enum acl_resource_type type = action->resource_type;
    struct authorizer_decision now = refusal_review(all, r);
    const char *noun = RESOURCES[type].noun;
    ASSERT(noun != NULL);
    const char *resource = type == ACL_RESOURCE_CLUSTER ? "the cluster"
                           : action->is_any_resource    ? problems_text(ps, "every %s", noun)
                                                        : problems_text(ps, "%s %s", noun, r->name);
    const char *what =
        problems_text(ps, "was denied %s on %s", acl_operation_name(action->operation), resource);
    if (!add(ps, r, what, denial_reason(ps, r, now))) return;
    if (type == ACL_RESOURCE_TOPIC && !action->is_any_resource)
        problems_set_topic(ps, copy(ps, r->name));
    if (type == ACL_RESOURCE_GROUP) problems_set_group(ps, copy(ps, r->name));
    ps->list->at[ps->list->n - 1].is_name_from_client = action->is_name_from_client;
    if (now.verdict != AUTHORIZER_DENIED) return;
    if (now.rule != NULL && !now.is_presumed)
        suggest_deletion(ps, now.rule);
    else if (r->is_exact && !r->denial.is_locked_out)
        suggest_acls(ps, r);
    else
        remedy_act(ps, REMEDY_REPAIR, REMEDY_NO_NODE,
                   "stop the application, or give it access to the %s that it needs", noun);
}

/* ---- rejections, logins and quotas ---- */

static void explain_rejection(const struct refusal *r, struct problems *ps)
{
    enum acl_resource_type type = r->rejection.resource_type;
    bool has_name = r->name[0] != '\0';
    const char *noun = r->rejection.is_of_queue ? "queue" : RESOURCES[type].noun;
    const char *what = problems_text(ps, "was rejected with %s%s", r->rejection.cause,
                                     has_name ? problems_text(ps, " on %s %s", noun, r->name) : "");
    if (!add(ps, r, what,
             r->rejection.reason[0] != '\0' ? r->rejection.reason : "a retry cannot succeed"))
        return;
    if (has_name && type == ACL_RESOURCE_TOPIC) problems_set_topic(ps, copy(ps, r->name));
    if (has_name && type == ACL_RESOURCE_GROUP) problems_set_group(ps, copy(ps, r->name));
    remedy_act(ps, REMEDY_REPAIR, REMEDY_NO_NODE, "%s", r->rejection.advice);
}

static void explain_login(const struct refusal *r, struct problems *ps)
{
    const char *what =
        problems_text(ps, "failed to log in%s%s", r->name[0] != '\0' ? " with " : "", r->name);
    if (!add(ps, r, what, r->login_reason)) return;
    remedy_act(ps, REMEDY_REPAIR, REMEDY_NO_NODE, "correct the application's credentials");
    enum auth_method method = auth_method_of(slice_of_text(r->name));
    bool has_password =
        method == AUTH_PLAIN || method == AUTH_SCRAM_SHA_256 || method == AUTH_SCRAM_SHA_512;
    if (r->principal.kind == PRINCIPAL_USER && has_password)
        remedy_run(ps, &(struct remedy_command){
                           "set a new password, which all of the user's clients then need",
                           "user password",
                           .operands = { problems_copy(ps, principal_name(&r->principal)) } });
}

static void suggest_raise(struct problems *ps, const struct refusal *r)
{
    const struct quota *limit = &r->quota.limit;
    char address[IP_TEXT_SIZE];
    struct remedy_command command = { "double its quota, if the load is intended", "quota set",
                                      .operands = { problems_text(ps, "%s=%.15g",
                                                                  quota_kind_name(r->quota.kind),
                                                                  2 * limit->value) } };
    const char **option = command.options;
    if (r->quota.kind == QUOTA_CONNECTION_CREATION_RATE) {
        *option++ = "--ip";
        *option++ = copy(ps, ip_text(&r->ip, address));
    } else if (limit->is_per_user) {
        *option++ = "--for-user";
        *option++ = r->principal.kind == PRINCIPAL_ADMIN
                        ? copy(ps, principal_text(&r->principal))
                        : problems_copy(ps, principal_name(&r->principal));
    }
    if (limit->is_per_client_id) {
        *option++ = r->is_exact ? "--client-id" : "--default-client-id";
        *option = r->is_exact ? copy(ps, r->client_id) : NULL;
    }
    finding_remedy_for_client(ps, &command);
}

static void explain_throttle(const struct refusal *r, struct problems *ps)
{
    enum quota_kind kind = r->quota.kind;
    const char *limit = kind == QUOTA_PRODUCER_BYTE_RATE || kind == QUOTA_CONSUMER_BYTE_RATE
                            ? finding_byte_rate(ps, r->quota.limit.value)
                            : problems_text(ps, "%g", r->quota.limit.value);
    if (add(ps, r, problems_text(ps, "was throttled by %s", quota_kind_name(kind)),
            problems_text(ps, "it exceeded its quota of %s", limit)))
        suggest_raise(ps, r);
}

void refusal_explain(const struct refusals *all, const struct refusal *r, struct problems *ps)
{
    switch (r->kind) {
    case REFUSAL_DENIED: explain_denial(all, r, ps); break;
    case REFUSAL_LOGIN_FAILED: explain_login(r, ps); break;
    case REFUSAL_THROTTLED: explain_throttle(r, ps); break;
    case REFUSAL_REJECTED: explain_rejection(r, ps); break;
    }
}

/* The controller filters findings only by topic and group, so none may name a transactional id. */
void refusals_add_findings(const struct refusals *all, uint64_t now_ms, struct problems *ps)
{
    const struct refusal *r = NULL;
    while ((r = recent_table_older(&all->table, r, now_ms, REFUSALS_KEEP_MS)) != NULL) {
        if (!refusal_is_ongoing(all, r, now_ms)) continue;
        if (r->kind != REFUSAL_DENIED ||
            r->denial.action.resource_type != ACL_RESOURCE_TRANSACTIONAL_ID)
            refusal_explain(all, r, ps);
        else if (add(ps, r, "was denied a transactional id", "the ACLs do not allow it"))
            remedy_run(ps, &(struct remedy_command){ "see the id, and the command that allows it",
                                                     "cluster connections",
                                                     .options = { "--clients" } });
    }
}
