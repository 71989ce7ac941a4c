#include "common/security/authorizer.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/base/metrics.h"
#include "common/base/trace.h"
#include "common/security/audit.h"
#include "common/security/deny_match.h"

struct authorizer {
    struct env *env;
    struct audit *audit;
    enum authorizer_mode mode;
    char **super_users;
    size_t super_users_n;
    const struct acl_set *acls;
    struct group_table *groups;
    uint64_t generation;
    struct metric_family *denials;
    struct trace_ration lines;
    authorizer_denial_cb *on_denial;
    void *on_denial_arg;
};

static const char *const mode_names[] = { "off", "audit", "enforce" };

const char *authorizer_mode_name(enum authorizer_mode mode)
{
    ASSERT(mode <= AUTHORIZER_ENFORCE);
    return mode_names[mode];
}

bool authorizer_mode_parse(struct slice name, enum authorizer_mode *out)
{
    for (enum authorizer_mode mode = AUTHORIZER_OFF; mode <= AUTHORIZER_ENFORCE; mode++) {
        if (!slice_equal_text(name, mode_names[mode])) continue;
        *out = mode;
        return true;
    }
    return false;
}

static void read_mode(void *arg, struct metrics_reading *into)
{
    const struct authorizer *a = arg;
    for (size_t mode = 0; mode < sizeof mode_names / sizeof *mode_names; mode++)
        metrics_emit(into, &mode_names[mode], mode == a->mode);
}

static uint64_t *denials_of(struct authorizer *a, enum acl_resource_type type,
                            enum authorizer_mode mode)
{
    return metric_counter(a->denials,
                          (const char *const[]){ acl_resource_type_name(type), mode_names[mode] });
}

struct authorizer *authorizer_new(struct env *env, struct metrics *metrics, struct audit *audit)
{
    static const char *const mode[] = { "mode" }, *const type_mode[] = { "resource_type", "mode" };
    struct authorizer *a = calloc(1, sizeof *a);
    ASSERT(a != NULL);
    a->env = env;
    a->audit = audit;
    a->groups = group_table_new(env);
    a->denials = metrics_counters(metrics, "authorization_denials_total",
                                  "Operations that the ACLs do not allow, by resource type. In "
                                  "audit mode they went ahead nevertheless.",
                                  type_mode, 2);
    /* An alert on the rate misses the first denial of a series that did not exist before. */
    for (enum acl_resource_type t = ACL_RESOURCE_TOPIC; t <= ACL_RESOURCE_TRANSACTIONAL_ID; t++) {
        (void)denials_of(a, t, AUTHORIZER_AUDIT);
        (void)denials_of(a, t, AUTHORIZER_ENFORCE);
    }
    metrics_read(metrics, METRIC_GAUGE, "authorization_mode",
                 "1 for the authorization mode of this process: off, audit or enforce.", mode, 1,
                 read_mode, a);
    return a;
}

void authorizer_free(struct authorizer *a)
{
    if (a == NULL) return;
    authorizer_clear_super_users(a);
    free(a->super_users);
    group_table_free(a->groups);
    free(a);
}

void authorizer_watch(struct authorizer *a, authorizer_denial_cb *on_denial, void *arg)
{
    a->on_denial = on_denial;
    a->on_denial_arg = arg;
}

void authorizer_set_mode(struct authorizer *a, enum authorizer_mode mode)
{
    a->mode = mode;
    a->generation++;
}

void authorizer_add_super_user(struct authorizer *a, const char *principal)
{
    char **all = ARRAY_RESIZE(a->super_users, a->super_users_n + 1);
    all[a->super_users_n] = strdup(principal);
    ASSERT(all[a->super_users_n] != NULL);
    a->super_users_n++;
    a->generation++;
}

void authorizer_clear_super_users(struct authorizer *a)
{
    while (a->super_users_n > 0) free(a->super_users[--a->super_users_n]);
    a->generation++;
}

void authorizer_set_acls(struct authorizer *a, const struct acl_set *acls)
{
    a->acls = acls;
    a->generation++;
    group_table_forget_acls(a->groups);
}

struct group_table *authorizer_groups(const struct authorizer *a)
{
    return a->groups;
}

enum authorizer_mode authorizer_mode(const struct authorizer *a)
{
    return a->mode;
}

uint64_t authorizer_generation(const struct authorizer *a)
{
    return a->generation;
}

bool authorizer_is_super_user(const struct authorizer *a, const struct principal *principal)
{
    if (principal->kind == PRINCIPAL_ADMIN || principal->kind == PRINCIPAL_NODE) return true;
    for (size_t i = 0; i < a->super_users_n; i++)
        if (principal_matches(principal, a->super_users[i])) return true;
    return false;
}

bool authorizer_locks_out(const struct authorizer *a, const char *entry,
                          const struct principal *caller)
{
    const char *text = principal_text(caller);
    if (principal_matches(caller, entry)) return true;
    enum deny_strength strength = deny_match(slice_of_text(entry), slice_of_text(text));
    if (strength == DENY_UNRELATED || acl_set_has_password(a->acls, slice_of_text(text)))
        return false;
    /* An entry with one attribute has a certain match with its common name. */
    bool is_by_common_name = strchr(text, '=') != NULL ? strchr(entry, '=') == NULL
                                                       : strchr(entry, '=') != strrchr(entry, '=');
    return strength == DENY_CERTAIN || (is_by_common_name && !authorizer_is_super_user(a, caller));
}

static struct acl_decision decide_by_acls(const struct authorizer *a, uint64_t groups,
                                          const struct authorizer_action *action,
                                          struct acl_query *query)
{
    if (groups != 0 && !group_table_complete(a->groups, a->acls, groups, query))
        return (struct acl_decision){ .is_allowed = false };
    if (action->is_any_resource) return acl_set_decide_any(a->acls, query);
    if (action->is_every_resource) return acl_set_decide_every(a->acls, query);
    return groups != 0 ? group_table_decide(a->groups, a->acls, groups, query)
                       : acl_set_decide(a->acls, query);
}

struct authorizer_decision authorizer_decide(const struct authorizer *a,
                                             const struct authorizer_client *client,
                                             const struct authorizer_action *action)
{
    if (client->is_locked_out) return (struct authorizer_decision){ .verdict = AUTHORIZER_DENIED };
    enum authorizer_mode mode = client->origin.mode > a->mode ? client->origin.mode : a->mode;
    if (mode == AUTHORIZER_OFF || client->origin.is_super_user ||
        authorizer_is_super_user(a, client->principal))
        return (struct authorizer_decision){ .verdict = AUTHORIZER_GRANTED };
    struct acl_query query = {
        .principal = slice_of_text(principal_text(client->principal)),
        .host = *client->ip,
        .operation = action->operation,
        .resource_type = action->resource_type,
        .resource_name = action->resource_name,
        .restrictions = client->restrictions,
    };
    struct acl_decision by_acls = decide_by_acls(a, client->principal->groups, action, &query);
    enum authorizer_verdict otherwise =
        mode == AUTHORIZER_AUDIT ? AUTHORIZER_WOULD_DENY : AUTHORIZER_DENIED;
    return (struct authorizer_decision){
        .verdict = by_acls.is_allowed ? AUTHORIZER_GRANTED : otherwise,
        .rule = by_acls.rule,
        .is_presumed = by_acls.is_presumed,
        .is_own = by_acls.is_own,
    };
}

/* Returns false if the client is allowed nothing. */
static bool query_of(const struct authorizer *a, const struct authorizer_client *client,
                     const struct authorizer_action *action, struct acl_query *out)
{
    uint64_t groups = client->principal->groups;
    *out = (struct acl_query){ slice_of_text(principal_text(client->principal)), *client->ip,
                               action->operation, action->resource_type,
                               .resource_name = action->resource_name };
    return groups == 0 || group_table_complete(a->groups, a->acls, groups, out);
}

bool authorizer_exceeds(const struct authorizer *a, const struct authorizer_client *client,
                        const struct authorizer_client *other,
                        const struct authorizer_action *action)
{
    struct acl_query query, other_query;
    if (other->origin.is_super_user || authorizer_is_super_user(a, other->principal)) return false;
    if (client->origin.is_super_user || authorizer_is_super_user(a, client->principal)) return true;
    if (!query_of(a, client, action, &query)) return false;
    if (!query_of(a, other, action, &other_query)) return true;
    if (action->is_any_resource)
        return !acl_set_decide_wherever(a->acls, &query, &other_query).is_allowed;
    return acl_set_decide(a->acls, &query).is_allowed &&
           !acl_set_decide(a->acls, &other_query).is_allowed;
}

bool authorizer_denies_name(const struct authorizer *a, struct slice name)
{
    return acl_set_may_name(a->acls, name, true);
}

static struct acl_decision on_topic(const struct authorizer *a,
                                    const struct authorizer_client *client,
                                    enum acl_operation operation, struct slice topic)
{
    struct authorizer_action action = { operation, ACL_RESOURCE_TOPIC, .resource_name = topic };
    struct authorizer_decision d = authorizer_decide(a, client, &action);
    return (struct acl_decision){ d.verdict == AUTHORIZER_GRANTED, d.rule, d.is_presumed,
                                  d.is_own };
}

bool authorizer_denies_onward(const struct authorizer *a, const struct authorizer_client *client,
                              enum acl_operation operation, struct slice first, struct slice second)
{
    return acl_denies_onward(on_topic(a, client, operation, first),
                             on_topic(a, client, operation, second));
}

static void trace_denial(struct authorizer *a, const struct audit_event *denial, const char *reason)
{
    char left_out[TRACE_LEFT_OUT_SIZE], address[IP_TEXT_SIZE];
    char principal[TRACE_ESCAPED_SIZE], resource[TRACE_ESCAPED_SIZE];
    if (!trace_ration_take(&a->lines, env_now_us(a->env), left_out)) return;
    TRACE_INFO(a->env->trace,
               "%s principal=\"%s\" address=%s api=%s operation=%s resource_type=%s "
               "resource=\"%s\" reason=%s%s",
               denial->outcome == AUDIT_DENIED ? "access denied"
                                               : "access allowed only by audit mode",
               trace_escape(slice_of_text(principal_text(denial->principal)), principal),
               ip_text(denial->ip, address), denial->api != NULL ? denial->api : "none",
               denial->operation, denial->resource_type, trace_escape(denial->resource, resource),
               reason, left_out);
}

static void report_denial(struct authorizer *a, const struct authorizer_client *client,
                          const struct authorizer_action *action,
                          struct authorizer_decision decision)
{
    bool is_enforced = decision.verdict == AUTHORIZER_DENIED;
    char rule[ACL_BINDING_TEXT_SIZE];
    if (decision.rule != NULL) acl_binding_text(decision.rule, rule);
    struct audit_event denial = {
        .kind = AUDIT_AUTHORIZATION,
        .outcome = is_enforced ? AUDIT_DENIED : AUDIT_WOULD_DENY,
        .principal = client->principal,
        .ip = client->ip,
        .client_id = client->client_id,
        .api = client->api,
        .resource_type = acl_resource_type_name(action->resource_type),
        .resource = action->is_any_resource ? slice_of_text(ACL_WILDCARD) : action->resource_name,
        .operation = acl_operation_name(action->operation),
        .rule = decision.rule != NULL ? rule : NULL,
        .detail = client->is_locked_out ? "the principal is in deny_principals" : client->detail,
    };
    const char *reason = decision.rule != NULL ? "deny_acl" : "no_matching_acl";
    if (decision.is_presumed) reason = "deny_acl_may_name_caller";
    /* A Deny that stops a copy path is reported under the principal that it names. */
    struct principal named;
    if (client->restrictions.names.n > 0 && decision.rule != NULL && !decision.is_presumed &&
        !slice_equal_text(decision.rule->principal, ACL_ANY_USER) &&
        principal_parse_owner(&named, decision.rule->principal))
        denial.principal = &named;
    ++*denials_of(a, action->resource_type, is_enforced ? AUTHORIZER_ENFORCE : AUTHORIZER_AUDIT);
    audit_record(a->audit, &denial);
    if (is_enforced && a->on_denial != NULL) a->on_denial(a->on_denial_arg, client, action);
    trace_denial(a, &denial, client->is_locked_out ? "deny_principals" : reason);
}

bool authorizer_check(struct authorizer *a, const struct authorizer_client *client,
                      const struct authorizer_action *action)
{
    struct authorizer_decision decision = authorizer_decide(a, client, action);
    if (decision.verdict != AUTHORIZER_GRANTED) report_denial(a, client, action, decision);
    return decision.verdict != AUTHORIZER_DENIED;
}
