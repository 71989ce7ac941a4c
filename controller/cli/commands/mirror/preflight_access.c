/* The preflight checks of ACLs, quotas and users. */
#include "common/base/assert.h"
#include "common/security/authorizer.h"
#include "common/security/dead_rule.h"
#include "common/security/group_list.h"
#include "common/security/mirror_access.h"
#include "common/security/subject_topic.h"
#include "controller/cli/client/access_client.h"
#include "controller/cli/client/configs.h"
#include "controller/cli/commands/mirror/extra_acls.h"
#include "controller/cli/commands/mirror/passwords.h"
#include "controller/cli/commands/mirror/preflight_impl.h"

static bool is_enforcing(const struct inspection *x)
{
    for (uint32_t i = 0; i < x->status.security.n; i++)
        if (x->status.security.at[i].authorization == AUTHORIZER_ENFORCE) return true;
    return false;
}

/* `mirror verify` counts these as differences, so they would stop the migration later. */
static void add_refusals(struct inspection *x, const char *area, const struct mirror_refusals *r)
{
    for (size_t i = 0; i < r->texts_n; i++)
        findings_add(x->findings, FINDING_WARNING, area, NULL, "cannot be copied: %s", r->texts[i]);
    if (r->count > 0)
        findings_add(x->findings, FINDING_WARNING, area, NULL,
                     "%zu cannot be copied; delete them at the source, or promote with --skip %s",
                     r->count, area);
}

static void check_group(struct inspection *x, const struct stored_acl *row)
{
    const char *why =
        access_client_why_group_is_dead(x->source->cli, (enum acl_permission)row->permission);
    if (why == NULL) return;
    findings_add(x->findings, FINDING_WARNING, "acls", text_of(x, row->principal),
                 row->permission == ACL_PERMISSION_DENY
                     ? "its Deny cannot match here, which fails the check before the promotion: %s"
                     : "its members lose what it allows, unless you allow each of them: %s",
                 why);
}

/* Empty if the cluster does not tell. Only Flotilla has the key, and shows it only by name. */
static struct slice groups_claim_of(struct remote *r, struct arena *a)
{
    if (r->metadata.brokers.n == 0) return SLICE_NULL;
    struct configs_query query = { CONFIG_RESOURCE_BROKER, slice_of_text(""),
                                   .key = "oauth.groups_claim" };
    struct describe_configs_result_array results;
    (void)configs_ask(r->brokers, r->metadata.brokers.at[0].node_id, query, r->cli->timeout_ms, a,
                      &results, NULL);
    return configs_value(results.at, query.key);
}

/* check_group reports a cluster that reads no claim. */
static void check_claim(struct inspection *x, const struct stored_acl_array *acls)
{
    bool names_group = false;
    for (uint32_t i = 0; i < acls->n; i++) names_group |= group_is_principal(acls->at[i].principal);
    if (!names_group) return;
    struct slice there = groups_claim_of(x->source, &x->arena);
    struct slice here = groups_claim_of(x->local, &x->arena);
    if (there.n > 0 && here.n > 0 && !slice_equal(there, here))
        findings_add(x->findings, FINDING_WARNING, "acls", "oauth.groups_claim",
                     "'%s' at the source, but '%s' here, so the ACLs for groups match other users, "
                     "which fails the check before the promotion; set the same claim here",
                     text_of(x, there), text_of(x, here));
}

static void check_principals(struct inspection *x, const struct stored_acl_array *acls)
{
    for (uint32_t i = 0; i < acls->n; i++) {
        const char *principal = text_of(x, acls->at[i].principal);
        if (group_is_principal(acls->at[i].principal))
            check_group(x, &acls->at[i]);
        else if (!principal_has_known_type(acls->at[i].principal))
            findings_add(
                x->findings, FINDING_WARNING, "acls", principal,
                "only a user or a group can match here, so its members lose what it allows; allow each of them");
        if (strncmp(principal, "User:", 5) != 0 || strcmp(principal, ACL_ANY_USER) == 0 ||
            json_object_get(x->acl_users, principal + 5) != NULL)
            continue;
        bool is_distinguished = strcasestr(principal, "CN=") != NULL;
        json_object_set_new_nocheck(x->acl_users, principal + 5, json_boolean(!is_distinguished));
        if (is_distinguished)
            findings_add(x->findings, FINDING_WARNING, "acls", principal,
                         "a distinguished name matches a certificate only with tls.principal: dn");
    }
}

static void warn_unverifiable(struct inspection *x, const char *area, const struct err *err)
{
    findings_add(x->findings, FINDING_WARNING, area, NULL,
                 "cannot be compared, so the promotion needs --skip %s: %s", area, err->text);
}

/* A running mirror may yet remove them. */
static void check_local_acls(struct inspection *x, const struct stored_acl_array *there)
{
    struct extra_acls_opts extra = { x->source, x->creation->selection, *there,
                                     .suspect_kind =
                                         x->resumed == NULL ? FINDING_BLOCKER : FINDING_WARNING };
    struct describe_acls_response response;
    struct mirror_refusals ignored;
    struct err err;
    if (!inventory_acls(x->local, &x->arena, &response, &err)) {
        warn_unverifiable(x, "acls", &err);
        return;
    }
    bool fits = mirror_acls_plan(extra.selection, &response, &x->arena, &extra.here, &ignored);
    ASSERT(fits);
    extra_acls_report(&extra, x->findings);
}

static void check_acls(struct inspection *x)
{
    struct describe_acls_response response;
    struct stored_acl_array acls;
    struct mirror_refusals refusals;
    struct err err;
    if (!inventory_acls(x->source, &x->arena, &response, &err)) {
        findings_add(x->findings, FINDING_BLOCKER, "permissions", NULL,
                     "cannot list the ACLs, which needs Describe on the cluster (--no-acls leaves "
                     "them out): %s",
                     err.text);
        return;
    }
    bool fits = mirror_acls_plan(x->creation->selection, &response, &x->arena, &acls, &refusals);
    ASSERT(fits);
    x->acls = acls;
    x->out->acls = acls.n;
    add_refusals(x, "acls", &refusals);
    check_principals(x, &acls);
    check_claim(x, &acls);
    if (!x->verify->skips[VERIFY_ACLS]) check_local_acls(x, &acls);
    if (acls.n > 0 && !is_enforcing(x))
        findings_add(
            x->findings, FINDING_WARNING, "acls", NULL,
            "they are copied, but have no effect until this cluster has authorization: enforce");
    else if (is_enforcing(x))
        findings_add(x->findings, acls.n > 0 ? FINDING_NOTE : FINDING_WARNING, "acls", NULL,
                     "this cluster denies what no ACL allows; the source's super.users and "
                     "allow.everyone.if.no.acl.found do not carry over");
}

static void check_quotas(struct inspection *x)
{
    struct describe_client_quotas_response response;
    struct stored_quota_array quotas;
    struct mirror_refusals refusals;
    struct err err;
    if (!inventory_quotas(x->source, &x->arena, &response, &err)) {
        findings_add(x->findings, FINDING_BLOCKER, "permissions", NULL,
                     "cannot list the quotas, which needs Kafka 2.6 and DescribeConfigs on the "
                     "cluster (--no-quotas leaves them out): %s",
                     err.text);
        return;
    }
    bool fits = mirror_quotas_plan(&response, &x->arena, &quotas, &refusals);
    ASSERT(fits);
    x->out->quotas = quotas.n;
    add_refusals(x, "quotas", &refusals);
    if (!x->verify->skips[VERIFY_QUOTAS] && !inventory_quotas(x->local, &x->arena, &response, &err))
        warn_unverifiable(x, "quotas", &err);
}

static void check_users(struct inspection *x)
{
    struct err err;
    json_t *source = inventory_users(x->source, &err);
    json_t *local = inventory_users(x->local, source != NULL ? &err : &(struct err){ "" });
    const char *user;
    const json_t *value;
    if (source == NULL || local == NULL)
        warn_unverifiable(x, "users", &err);
    else if (x->is_dry_run && !x->verify->skips[VERIFY_USERS])
        passwords_compare(x->source, source, local, FINDING_WARNING, x->findings);
    json_object_foreach(local != NULL ? source : NULL, user, value)
    {
        if ((json_integer_value(value) & ~tree_number(local, user)) != 0 &&
            !slice_equal_text(x->creation->source->user, user))
            findings_add(x->findings, FINDING_WARNING, "users", user,
                         "passwords are not copied; before the promotion, run flotilla user import "
                         "or flotilla user create");
    }
    json_object_foreach(local != NULL ? x->acl_users : NULL, user, value)
    {
        if (json_is_true(value) && json_object_get(source, user) == NULL &&
            json_object_get(local, user) == NULL)
            findings_add(
                x->findings, FINDING_WARNING, "users", user,
                "named in ACLs, but not known as a SCRAM user; needs a password, certificate or "
                "token here, as Flotilla has no Kerberos");
    }
    json_decref(source);
    json_decref(local);
}

/* No request shows the policies, so the comparison of ACLs passes without them. */
static void warn_of_iam_gaps(struct inspection *x)
{
    if (!slice_equal_text(x->creation->source->mechanism, MECHANISM_MSK_IAM)) return;
    findings_add(
        x->findings, FINDING_WARNING, "acls", NULL,
        "IAM policies are neither copied nor compared, and applications cannot log in here "
        "with IAM; create users and ACLs for them before they move");
    findings_add(
        x->findings, FINDING_WARNING, "source", NULL,
        "only the controller leader's IAM login was tried; each broker and controller needs the same `mirror` options and role");
}

void preflight_check_access(struct inspection *x)
{
    warn_of_iam_gaps(x);
    if (!x->creation->skips_acls) check_acls(x);
    if (!x->creation->skips_quotas) check_quotas(x);
    check_users(x);
}

/* A wildcard does not count, because it is usually an administrator's. */
static bool has_copied_acl(const struct inspection *x, struct slice topic)
{
    for (uint32_t i = 0; i < x->acls.n; i++) {
        const struct stored_acl *acl = &x->acls.at[i];
        struct slice name = topic;
        if (acl->pattern_type == ACL_PATTERN_PREFIXED && name.n > acl->resource_name.n)
            name.n = acl->resource_name.n;
        if (acl->resource_type == ACL_RESOURCE_TOPIC && acl->permission == ACL_PERMISSION_ALLOW &&
            slice_equal(name, acl->resource_name))
            return true;
    }
    return false;
}

void preflight_check_subject_access(struct inspection *x, const struct string_array *subjects)
{
    if (!is_enforcing(x)) return;
    findings_add(
        x->findings, FINDING_NOTE, "schemas", NULL,
        "the topics' ACLs also apply to the registry here, so serializers must log in to it as their Kafka user");
    for (uint32_t i = 0; i < subjects->n; i++) {
        struct slice topic = subject_topic(subjects->at[i]);
        if (remote_topic(x->source, topic) == NULL && !has_copied_acl(x, topic))
            findings_add(
                x->findings, FINDING_WARNING, "schemas", text_of(x, subjects->at[i]),
                "the subject belongs to no topic, so its clients will be denied; at the source, allow them Read on a topic with the subject's name, up to its last hyphen");
    }
}
