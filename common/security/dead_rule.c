#include "common/security/dead_rule.h"

#include <ctype.h>
#include <strings.h>

#include "common/config/name_mistake.h"
#include "common/config/topic.h"
#include "common/security/access_rows.h"
#include "common/security/group_list.h"
#include "common/security/principal.h"
#include "common/security/subject_topic.h"

#define SHOWN(slice) (int)(slice).n, (const char *)(slice).at

static bool dead(struct err *why, const char *text)
{
    err_set(why, "%s", text);
    return true;
}

bool principal_has_known_type(struct slice principal)
{
    return slice_take_prefix(&principal, "User:") || slice_take_prefix(&principal, "Admin:") ||
           slice_take_prefix(&principal, "Node:");
}

static bool is_dead_user(struct slice name, struct err *why)
{
    if (name_mistake_of_user(name, why) != NAME_PLAUSIBLE) return true;
    return !principal_name_is_valid(name) &&
           dead(why, "the name of a user is UTF-8 without control characters");
}

/* No connection comes from an unspecified, multicast or broadcast address. */
static bool is_dead_address(struct slice text, const char *for_every_address, struct err *why)
{
    static const uint8_t ipv4[12] = { [10] = 0xff, 0xff }, zeros[16] = { 0 };
    struct env_ip ip;
    if (!ip_parse(text, &ip)) return false; /* the servers reject it */
    bool is_dead = memcmp(ip.bytes, ipv4, sizeof ipv4) == 0
                       ? ip.bytes[12] == 0 || (ip.bytes[12] & 0xf0) == 0xe0 || ip.bytes[12] == 0xff
                       : ip.bytes[0] == 0xff || memcmp(ip.bytes, zeros, sizeof zeros) == 0;
    err_set(why, "no client connects from %.*s; for every address, %s", SHOWN(text),
            for_every_address);
    return is_dead;
}

/* ---- ACLs ---- */

static bool is_dead_principal(struct slice principal, struct err *why)
{
    struct slice name = principal;
    if (slice_equal_text(principal, ACL_ANY_USER)) return false;
    if (slice_take_prefix(&name, "User:")) return is_dead_user(name, why);
    if (principal_has_known_type(principal))
        return dead(why, "administrators and nodes are super users, to which no ACL applies; lock "
                         "one out with deny_principals or flotilla cert revoke");
    if (name_has_stray_characters(principal, why)) return true;
    if (slice_take_prefix(&name, GROUP_PREFIX))
        return slice_equal_text(name, ACL_WILDCARD) &&
               dead(why, "* is no wildcard for groups; for every user, write '*' on its own");
    if (slice_take_prefix(&name, "Role:"))
        return dead(why, "principals have no roles; name a group or each user");
    if (name.n > 6 && strncasecmp((const char *)name.at, GROUP_PREFIX, 6) == 0) {
        err_set(why, "types are case-sensitive; write " GROUP_PREFIX "%.*s", (int)name.n - 6,
                (const char *)name.at + 6);
        return true;
    }
    if (name.n > 5 && strncasecmp((const char *)name.at, "User:", 5) == 0)
        name = slice_of(name.at + 5, name.n - 5);
    err_set(why, "every client's principal begins with User:; write User:%.*s", SHOWN(name));
    return true;
}

/* In a glob "orders.*" the dot is part of the prefix, and in a regular expression it is not. The
 * first is the usual meaning, unless another separator precedes the dot. */
static bool suggest_prefix(struct slice name, const char *option, struct err *why)
{
    (void)slice_take_prefix(&name, "^");
    if (name.n > 0 && name.at[name.n - 1] == '$') name.n--;
    bool ends_with_star = name.n > 0 && name.at[name.n - 1] == '*';
    while (name.n > 0 && name.at[name.n - 1] == '*') name.n--;
    if (name.n > 0 && name.at[name.n - 1] == '.' &&
        (name.n == 1 || slice_contains(slice_of_text("-_."), (char)name.at[name.n - 2])))
        name.n--;
    if (name.n == 0)
        err_set(why, "for every name, write --%s '*' without --prefixed", option);
    else if (ends_with_star && !slice_contains(name, '*') && !slice_contains(name, '\\'))
        err_set(why, "* is a wildcard only on its own; write --%s %.*s --prefixed", option,
                SHOWN(name));
    else
        err_set(why,
                "* is a wildcard only on its own; give the start of the names with --prefixed");
    return true;
}

/* A Protobuf import or a $ref has its path or URL as its subject, whose ACLs are those of a topic
 * of that name. */
static bool is_schema_path(struct slice name)
{
    for (size_t i = 0; i < name.n; i++)
        if (!isalnum(name.at[i]) && strchr("./:_-", name.at[i]) == NULL) return false;
    return slice_contains(name, '/');
}

static bool names_schema_file(struct slice name)
{
    const uint8_t *dot = is_schema_path(name) ? memrchr(name.at, '.', name.n) : NULL;
    if (dot == NULL) return false;
    struct slice extension = slice_of(dot, name.n - (size_t)(dot - name.at));
    return slice_equal_text(extension, ".proto") || slice_equal_text(extension, ".json") ||
           slice_equal_text(extension, ".avsc");
}

static bool is_dead_name(const struct acl_binding *acl, const char *option, struct err *why)
{
    struct slice name = acl->resource_name;
    bool is_prefixed = acl->pattern_type == ACL_PATTERN_PREFIXED;
    if (!is_prefixed && slice_equal_text(name, ACL_WILDCARD)) return false;
    if (name_has_stray_characters(name, why)) return true;
    if (slice_contains(name, '*')) return suggest_prefix(name, option, why);
    if (slice_contains(name, ',')) {
        err_set(why, "this is one name, not a list; repeat --%s for each", option);
        return true;
    }
    struct slice topic = subject_topic(name);
    if (acl->resource_type == ACL_RESOURCE_TOPIC && topic.n < name.n && names_schema_file(name)) {
        err_set(why, "a subject has the ACLs of the part before its last hyphen; use --topic %.*s",
                (int)topic.n, (const char *)topic.at);
        return true;
    }
    bool is_dots = slice_equal_text(name, ".") || slice_equal_text(name, "..");
    if (acl->resource_type != ACL_RESOURCE_TOPIC || topic_name_is_valid(name) ||
        is_schema_path(name) || (is_prefixed && is_dots))
        return false;
    return dead(why, "the name of a topic has 1 to 249 letters, digits, dots, underscores and "
                     "hyphens");
}

static bool is_dead_resource(const struct acl_binding *acl, struct err *why)
{
    switch (acl->resource_type) {
    case ACL_RESOURCE_TOPIC: return is_dead_name(acl, "topic", why);
    case ACL_RESOURCE_GROUP: return is_dead_name(acl, "group", why);
    case ACL_RESOURCE_TRANSACTIONAL_ID: return is_dead_name(acl, "transactional-id", why);
    case ACL_RESOURCE_CLUSTER: return false;
    default: return dead(why, "this type of resource is for delegation tokens, which do not exist");
    }
}

static bool is_dead_operation(const struct acl_binding *acl, struct err *why)
{
    uint32_t checked = acl_operations_of(acl->resource_type) | 1U << ACL_OP_ALL;
    /* DeleteTopics accepts it, although Kafka does not list it among the cluster's operations. */
    if (acl->resource_type == ACL_RESOURCE_CLUSTER) checked |= 1U << ACL_OP_DELETE;
    err_set(why, "no request needs %s on a %s", acl_operation_name(acl->operation),
            acl_resource_type_name(acl->resource_type));
    return (unsigned)acl->operation >= ACL_OP_END || (checked & 1U << acl->operation) == 0;
}

/* "*Contractors" and "Temps (*)" are names that directories have. */
static bool is_group_pattern(struct slice name)
{
    for (size_t i = 0; i < name.n; i++)
        if (name.at[i] == '*' &&
            (i + 1 == name.n || slice_contains(slice_of_text("-_./@"), (char)name.at[i + 1]) ||
             (i > 0 && name.at[i - 1] != '(')))
            return true;
    return false;
}

/* A Deny binds a subject in any spelling (deny_match.h). */
static bool is_doubtful_denied(struct slice principal, struct err *why)
{
    struct slice name = principal;
    if (slice_equal_text(principal, ACL_ANY_USER)) return false;
    if (slice_take_prefix(&name, "User:")) {
        if (name.n > 6 && strncasecmp((const char *)name.at, GROUP_PREFIX, 6) == 0)
            return dead(why, "this names a user; for a group, omit User:");
        return slice_contains(name, '=') ? name_mistake_of_user(name, why) == NAME_MISTAKEN
                                         : is_dead_user(name, why);
    }
    if (is_dead_principal(principal, why)) return true;
    (void)slice_take_prefix(&name, GROUP_PREFIX);
    if (name_has_stray_characters(name, why)) return true;
    if (is_group_pattern(name) || (name.n > 0 && name.at[name.n - 1] == '/'))
        return dead(
            why,
            "* is no wildcard in the name of a group, and a path ends with a name; name each group, or its parent");
    return !slice_contains(name, '=') && (slice_contains(name, ',') || slice_contains(name, ';')) &&
           dead(why, "this is one name, not a list; name each group on its own");
}

static bool has_dead_names(const struct acl_binding *acl, struct err *why)
{
    return (acl->permission == ACL_PERMISSION_DENY ? is_doubtful_denied(acl->principal, why)
                                                   : is_dead_principal(acl->principal, why)) ||
           is_dead_resource(acl, why) || is_dead_address(acl->host, "omit --host", why);
}

bool dead_rule_acl(const struct acl_binding *acl, struct err *why)
{
    return has_dead_names(acl, why) || is_dead_operation(acl, why);
}

bool dead_rule_doubts_deny(const struct acl_binding *acl, struct err *why)
{
    return acl->permission == ACL_PERMISSION_DENY &&
           acl->resource_type < ACL_RESOURCE_DELEGATION_TOKEN && has_dead_names(acl, why);
}

/* Users, groups and transactional ids can have any name. */
bool dead_rule_deny(const struct acl_binding *acl, struct err *why)
{
    struct acl_binding provable =
        acl->resource_type == ACL_RESOURCE_TOPIC ? *acl : dead_rule_unnamed(acl);
    struct slice name = acl->principal;
    if (group_is_membership(name) || (slice_take_prefix(&name, "User:") && name.n > 0))
        provable.principal = slice_of_text(ACL_ANY_USER);
    return dead_rule_doubts_deny(&provable, why);
}

struct acl_binding dead_rule_unnamed(const struct acl_binding *acl)
{
    struct acl_binding unnamed = *acl;
    unnamed.resource_name = slice_of_text(ACL_WILDCARD);
    unnamed.pattern_type = ACL_PATTERN_LITERAL;
    return unnamed;
}

/* ---- quotas ---- */

bool dead_rule_quota(struct slice type, struct slice name, struct err *why)
{
    if (slice_is_null(name)) return false;
    if (slice_equal_text(name, "*") || slice_equal_text(name, "<default>")) {
        err_set(why, "this name is taken literally; for the default, use --default-%.*s",
                SHOWN(type));
        return true;
    }
    if (slice_equal_text(type, ACCESS_ENTITY_IP))
        return is_dead_address(name, "use --default-ip", why);
    if (slice_equal_text(type, ACCESS_ENTITY_CLIENT_ID))
        return name_has_stray_characters(name, why) ||
               (slice_contains(name, '*') &&
                dead(why, "* is no wildcard in a client id; name each one")) ||
               (slice_contains(name, ',') &&
                dead(why, "this is one client id, not a list; name each one"));
    if (slice_take_prefix(&name, "Node:"))
        return dead(why, "the cluster's own nodes are exempt from quotas");
    if (group_is_principal(name))
        return dead(why, "a quota cannot apply to a group; name each user, or use --default-user");
    (void)slice_take_prefix(&name, "Admin:");
    return is_dead_user(name, why);
}
