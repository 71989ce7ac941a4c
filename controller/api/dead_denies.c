#include "controller/api/dead_denies.h"

#include <stdio.h>

#include "common/node/node_security.h"
#include "common/rpc/service.h"
#include "common/security/access.h"
#include "common/security/dead_rule.h"
#include "common/security/deny_match.h"
#include "common/security/distinguished_name.h"
#include "common/security/subject_topic.h"
#include "controller/reconcile/broker_rules.h"
#include "controller/state/schemas.h"

/* Subjects and super users change without the ACLs. */
enum { VERDICT_LIFETIME_MS = 60000 };

static bool names_subject(struct store *store, const struct acl_binding *acl)
{
    struct stored_version cursor = { .subject = acl->resource_name };
    struct arena arena;
    bool is_found = false;
    if (acl->resource_type != ACL_RESOURCE_TOPIC) return false;
    arena_init(&arena, SIZE_MAX);
    while (!is_found && schemas_next_version(store, &arena, &cursor) &&
           slice_starts_with(cursor.subject, acl->resource_name)) {
        is_found = acl_binding_applies_to(acl, subject_topic(cursor.subject));
        cursor.version = INT32_MAX;
    }
    arena_close(&arena);
    return is_found;
}

static bool names_super_user(struct controller *c, const struct acl_binding *acl)
{
    return broker_rules_strictest(c->broker_rules, c->sessions, service_authorizer(c->node.service),
                                  acl->principal)
        .origin.is_super_user;
}

static bool is_dead(struct controller *c, const struct acl_binding *acl, struct err *why)
{
    struct acl_binding unnamed = dead_rule_unnamed(acl);
    if (acl->permission != ACL_PERMISSION_DENY) return false;
    if (names_super_user(c, acl)) {
        err_set(why, "no ACL applies to the brokers' super_users; remove the user there first");
        return true;
    }
    return dead_rule_deny(acl, why) && (!names_subject(metadata_group_store(c->metadata), acl) ||
                                        dead_rule_deny(&unnamed, why));
}

bool dead_denies_judge(struct controller *c, const struct acl_binding *acl, struct err *why)
{
    char text[ACL_BINDING_TEXT_SIZE];
    if (!is_dead(c, acl, why)) return false;
    acl_binding_text(acl, text);
    err_wrap(why, "'%s' would never match", text);
    return true;
}

/* `tls.principal: cn` drops the other attributes of a certificate, so no decision can compare them. */
static bool needs_dropped_attributes(const struct acl_set *acls, const struct acl_binding *acl,
                                     struct err *why)
{
    struct distinguished_name_reader r;
    struct slice subject = acl->principal;
    char user[PRINCIPAL_TEXT_SIZE] = "";
    bool has_others = false;
    if (!slice_take_prefix(&subject, "User:") || !distinguished_name_open(&r, subject))
        return false;
    while (distinguished_name_next(&r)) {
        /* A name in Base64 has no value after its equals sign. */
        has_others |= !r.is_common_name && r.value.n > 0 && r.value.at[0] != '=';
        if (r.is_common_name)
            snprintf(user, sizeof user, "User:%.*s", (int)r.value.n, (const char *)r.value.at);
    }
    struct slice name = slice_of_text(user);
    err_set(
        why,
        "with tls.principal: cn a certificate is known only by its common name; deny %s, or use dn",
        name.n > 0 ? user : "each user");
    return has_others &&
           (name.n == 0 || (acl_set_names(acls, name, acl) && !acl_set_has_password(acls, name)));
}

static bool spells_super_user(const struct config_principals *super_users, struct slice denied,
                              struct err *why)
{
    for (size_t i = 0; i < super_users->count; i++) {
        if (deny_match(denied, slice_of_text(super_users->item[i])) != DENY_CERTAIN) continue;
        err_set(why, "%s is in super_users, to which no ACL applies", super_users->item[i]);
        return true;
    }
    return false;
}

bool dead_denies_doubt(struct controller *c, const struct acl_binding *acl, struct err *why)
{
    const struct acl_set *acls = c->access != NULL ? access_acls(c->access) : NULL;
    /* dead_denies_judge has decided about a topic's name. */
    struct acl_binding open =
        acl->resource_type == ACL_RESOURCE_TOPIC ? dead_rule_unnamed(acl) : *acl;
    bool is_known =
        acl_set_names(acls, acl->principal, NULL) || acl_set_has_password(acls, acl->principal);
    if (acl->permission != ACL_PERMISSION_DENY) return false;
    if (is_known) open.principal = slice_of_text(ACL_ANY_USER);
    const struct config_security *config = node_security_applied(&c->node);
    bool drops_attributes = config->tls.principal != CONFIG_TLS_PRINCIPAL_DN;
    if (!dead_rule_doubts_deny(&open, why) &&
        !spells_super_user(&config->super_users, open.principal, why) &&
        !(drops_attributes && !is_known && needs_dropped_attributes(acls, acl, why)))
        return false;
    char text[ACL_BINDING_TEXT_SIZE];
    acl_binding_text(acl, text);
    err_wrap(why, "'%s' would not bind as meant (flotilla acl add --force adds it anyway)", text);
    return true;
}

bool dead_denies_report(struct controller *c, struct arena *arena,
                        struct cluster_status_response *a)
{
    static const struct acl_filter denies = { ACL_RESOURCE_ANY, .pattern_type = ACL_PATTERN_ANY,
                                              .operation = ACL_OP_ANY,
                                              .permission = ACL_PERMISSION_DENY };
    if (c->access == NULL || (c->live_denies_version == access_version(c->access) &&
                              env_now_ms(c->env) < c->live_denies_until_ms))
        return true;
    struct acl_cursor cursor = acl_set_select(access_acls(c->access), &denies);
    struct err why;
    for (const struct acl_binding *acl; (acl = acl_cursor_next(&cursor)) != NULL;) {
        if (!dead_denies_judge(c, acl, &why)) continue;
        struct slice *verdict = names_super_user(c, acl) ? &a->super_user_deny : &a->dead_deny;
        if (verdict->n == 0) *verdict = arena_slice(arena, slice_of_text(why.text));
        if (verdict->n == 0 || verdict == &a->dead_deny) return verdict->n > 0;
    }
    if (a->super_user_deny.n > 0) return true;
    c->live_denies_version = access_version(c->access);
    c->live_denies_until_ms = env_now_ms(c->env) + VERDICT_LIFETIME_MS;
    return true;
}
