#include "controller/cli/commands/cluster_file/export_acls.h"

#include "common/base/utf8.h"
#include "common/security/dead_rule.h"
#include "common/security/deny_match.h"
#include "controller/cli/commands/cluster_file/live_reading.h"
#include "controller/cli/commands/security/acl_options.h"
#include "proto/mirror_selection.h"

/* A command line takes only so many options, and a longer entry would be hard to review. */
enum { NAMES_PER_ENTRY_MAX = 20 };

/* The file owns its patterns, so it must have every ACL that --prune would otherwise delete. */
static bool is_selected(const struct mirror_selection *s, const struct acl_binding *acl)
{
    bool is_cluster = acl->resource_type == ACL_RESOURCE_CLUSTER;
    if (s->excludes.n == 0 &&
        mirror_patterns_match(&s->topics, is_cluster ? slice_of_text("") : acl->resource_name))
        return true;
    if (is_cluster) return s->topics.n == 0;
    return acl->resource_type == ACL_RESOURCE_GROUP ? mirror_selects_group(s, acl->resource_name)
                                                    : mirror_selects_topic(s, acl->resource_name);
}

/* The members of a group are unknown. */
bool export_deny_may_bind(struct slice denied, struct slice allowed)
{
    return !slice_has_prefix(denied, "User:") || !slice_has_prefix(allowed, "User:") ||
           slice_equal_text(denied, ACL_ANY_USER) || slice_equal_text(allowed, ACL_ANY_USER) ||
           slice_equal(denied, allowed) || deny_match(denied, allowed) != DENY_UNRELATED;
}

static bool is_text(struct slice s)
{
    return utf8_valid_bytes(s) == s.n && !slice_contains(s, '\0');
}

bool export_can_declare_acl(const struct acl_binding *acl, struct err *why)
{
    if (acl_binding_check(acl, why) != STATUS_OK) return false;
    if (acl->permission == ACL_PERMISSION_DENY && dead_rule_deny(acl, why)) return false;
    err_set(why, "flotilla acl add cannot create it");
    if (acl_options_resource_option(acl->resource_type) == NULL) return false;
    if (acl->resource_type == ACL_RESOURCE_CLUSTER &&
        (acl->pattern_type != ACL_PATTERN_LITERAL ||
         !slice_equal_text(acl->resource_name, ACL_CLUSTER_NAME)))
        return false;
    uint32_t operations = acl_operations_of(acl->resource_type) | 1U << ACL_OP_ALL;
    return (operations & 1U << acl->operation) != 0 && is_text(acl->principal) &&
           is_text(acl->resource_name);
}

/* By everything that one entry has only once. */
static int compare_entries(const struct acl_binding *x, const struct acl_binding *y)
{
    int order = slice_compare(x->principal, y->principal);
    if (order == 0) order = (int)x->permission - (int)y->permission;
    if (order == 0) order = slice_compare(x->host, y->host);
    if (order == 0) order = (int)x->resource_type - (int)y->resource_type;
    return order != 0 ? order : (int)x->pattern_type - (int)y->pattern_type;
}

static int compare_resources(const void *a, const void *b)
{
    const struct acl_binding *x = a, *y = b;
    int order = compare_entries(x, y);
    return order != 0 ? order : slice_compare(x->resource_name, y->resource_name);
}

static json_t *string_of(struct slice text)
{
    return json_stringn((const char *)text.at, text.n);
}

static json_t *entry_new(const struct acl_binding *acl, uint32_t operations, struct arena *a)
{
    json_t *words = json_array();
    for (enum acl_operation op = ACL_OP_ALL; op < ACL_OP_END; op++)
        if (operations & 1U << op)
            json_array_append_new(words, json_string(acl_options_operation_word(op, a)));
    return json_pack("{s:o, s:o*, s:o, s:o, s:o*, s:o*}", "principal", string_of(acl->principal),
                     "deny", acl->permission == ACL_PERMISSION_DENY ? json_true() : NULL,
                     "operation", words, acl_options_resource_option(acl->resource_type),
                     acl->resource_type == ACL_RESOURCE_CLUSTER ? json_true() : json_array(),
                     "prefixed", acl->pattern_type == ACL_PATTERN_PREFIXED ? json_true() : NULL,
                     "host",
                     slice_equal_text(acl->host, ACL_WILDCARD) ? NULL : string_of(acl->host));
}

/* The principals of the selected Allows. */
static live_names allowed_principals(const struct live_cluster *live,
                                     const struct mirror_selection *selection)
{
    live_names principals = { 0 };
    for (size_t i = 0; i < live->acls.n; i++)
        if (live->acls.at[i].permission != ACL_PERMISSION_DENY &&
            is_selected(selection, &live->acls.at[i]))
            ARRAY_APPEND(&principals, live->acls.at[i].principal);
    live_names_sort(&principals);
    return principals;
}

/* Without such a Deny, the file could grant more than its cluster does. */
static bool may_limit(const struct acl_binding *acl, const live_names *allowed)
{
    for (size_t i = 0; acl->permission == ACL_PERMISSION_DENY && i < allowed->n; i++)
        if (export_deny_may_bind(acl->principal, allowed->at[i])) return true;
    return false;
}

static void keep_addable(struct live_cluster *live, const struct mirror_selection *selection)
{
    live_names allowed = allowed_principals(live, selection);
    size_t n = 0;
    for (size_t i = 0; i < live->acls.n; i++) {
        const struct acl_binding *acl = &live->acls.at[i];
        char text[ACL_BINDING_TEXT_SIZE];
        struct err why;
        if (!is_selected(selection, acl) && !may_limit(acl, &allowed)) continue;
        if (export_can_declare_acl(acl, &why)) {
            live->acls.at[n++] = *acl;
            continue;
        }
        acl_binding_text(acl, text);
        live_cluster_remark(live, DECLARED_ACL, "%s: %s", text, why.text);
    }
    live->acls.n = n;
    ARRAY_FREE(&allowed);
}

json_t *export_acls(struct live_cluster *live, const struct mirror_selection *selection)
{
    json_t *entries = json_array();
    json_t *open = json_object(); /* by their operations: the entries that may get more names */
    struct err why;
    keep_addable(live, selection);
    const struct acl_binding *acls = live->acls.at;
    if (live->acls.n > 1) qsort(live->acls.at, live->acls.n, sizeof *acls, compare_resources);
    for (size_t first = 0, end = 0; first < live->acls.n; first = end) {
        const struct acl_binding *acl = &acls[first];
        uint32_t operations = 0;
        char key[16];
        for (; end < live->acls.n && compare_resources(acl, &acls[end]) == 0; end++)
            operations |= 1U << acls[end].operation;
        if (first > 0 && compare_entries(acl, acl - 1) != 0) json_object_clear(open);
        snprintf(key, sizeof key, "%u", operations);
        json_t *entry = json_object_get(open, key);
        const char *resource = acl_options_resource_option(acl->resource_type);
        if (entry == NULL ||
            json_array_size(json_object_get(entry, resource)) == NAMES_PER_ENTRY_MAX) {
            entry = entry_new(acl, operations, &live->set.arena);
            json_array_append_new(entries, entry);
            json_object_set(open, key, entry);
        }
        json_array_append_new(json_object_get(entry, resource), string_of(acl->resource_name));
        if (dead_rule_acl(acl, &why)) json_object_set_new(entry, "force", json_true());
    }
    json_decref(open);
    return entries;
}
