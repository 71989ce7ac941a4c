#include "common/security/copy_path.h"

#include <stdio.h>

#include "common/base/assert.h"
#include "common/base/feature_level.h"
#include "common/base/queue_names.h"
#include "common/security/group_list.h"

#define PATH_OF(type, text) .resource_type = (type), .setting = (text), .owner_entry = text ".owner"

static const struct copy_path_type types[COPY_PATH_KINDS] = {
    [COPY_PATH_DELIVERY] = { "delivery", PATH_OF(ACL_RESOURCE_TOPIC, "flotilla.deliver.to") },
    [COPY_PATH_CHECK_REQUESTS] = { "check_requests",
                                   PATH_OF(ACL_RESOURCE_TOPIC, "flotilla.check.topic") },
    [COPY_PATH_DEAD_LETTERS] = { "dead_letters",
                                 PATH_OF(ACL_RESOURCE_GROUP, "errors.deadletterqueue.topic.name"),
                                 .contents_setting = "errors.deadletterqueue.copy.record.enable" },
};

const struct copy_path_type *copy_path_type(enum copy_path_kind kind)
{
    ASSERT(kind < COPY_PATH_KINDS);
    return &types[kind];
}

bool copy_owner_parse(struct slice text, struct copy_owner *out)
{
    const uint8_t *space = text.n > 0 ? memchr(text.at, ' ', text.n) : NULL;
    *out = (struct copy_owner){ .principal.kind = PRINCIPAL_ANONYMOUS };
    if (space == NULL) return false;
    size_t n = (size_t)(space - text.at);
    struct slice rest = slice_of(space, text.n - n), own = acl_restrictions_next(&rest);
    struct copy_owner owner = { .restrictions.names = rest };
    if (!ip_parse(slice_of(text.at, n), &owner.ip) || !principal_parse_owner(&owner.principal, own))
        return false;
    owner.user = owner.principal;
    owner.restrictions.are_groups_unknown = owner.principal.kind == PRINCIPAL_GROUP;
    while (rest.n > 0) {
        struct slice name = acl_restrictions_next(&rest);
        if (slice_equal(name, own)) owner.restrictions.are_groups_unknown = false;
        if (!group_is_principal(name) && group_parts_of(name).n == 0 &&
            !principal_parse(&owner.user, name))
            return false;
    }
    *out = owner;
    return true;
}

/* A stored membership may be stale, so it must not count here. No client has the address of the query, so only a
 * Deny for every host does. The members of a share group choose its dead letters by reading. */
struct acl_restrictions copy_owner_restrictions(const struct copy_owner *owner,
                                                const struct acl_set *acls,
                                                enum copy_path_kind kind,
                                                enum acl_operation operation, struct slice source,
                                                struct slice destination)
{
    bool is_write = operation == ACL_OP_WRITE;
    struct acl_query other_end = {
        .principal = slice_of_text(principal_text(&owner->user)),
        .operation = is_write && kind != COPY_PATH_DEAD_LETTERS ? ACL_OP_WRITE : ACL_OP_READ,
        .resource_type = ACL_RESOURCE_TOPIC,
        .resource_name = is_write ? source : destination,
    };
    if (owner->principal.kind != PRINCIPAL_GROUP || owner->user.kind != PRINCIPAL_USER)
        return owner->restrictions;
    struct acl_decision d = acl_set_decide(acls, &other_end);
    return !d.is_allowed && d.rule != NULL && !d.is_presumed
               ? (struct acl_restrictions){ .are_groups_unknown = false }
               : owner->restrictions;
}

static bool is_granted(const struct authorizer *a, const struct authorizer_client *client,
                       const struct authorizer_action *action)
{
    return authorizer_decide(a, client, action).verdict == AUTHORIZER_GRANTED;
}

/* A group can read any topic, also a queue's group: another topic can be made a queue with it. */
struct copy_needs copy_needs_of_dead_letters(const struct authorizer *a,
                                             const struct authorizer_client *caller,
                                             const struct copy_dead_letters *path)
{
    struct slice queue = queue_name_before(path->group_id, SQS_GROUP_SUFFIX);
    struct authorizer_action read = { ACL_OP_READ, ACL_RESOURCE_TOPIC, queue,
                                      .is_any_resource = queue.n == 0 };
    struct copy_needs needs = {
        .at = { { ACL_OP_WRITE, ACL_RESOURCE_TOPIC, .resource_name = path->destination },
                read,
                { ACL_OP_READ, ACL_RESOURCE_TOPIC, .is_any_resource = true } },
        .required_n = is_granted(a, caller, &read) ? 2 : 1,
        .n = 3,
    };
    if (path->is_destination_missing) {
        needs.at[needs.n++] = (struct authorizer_action){ ACL_OP_CREATE, ACL_RESOURCE_TOPIC,
                                                          .resource_name = path->destination };
        needs.at[needs.n++] =
            (struct authorizer_action){ ACL_OP_CREATE, ACL_RESOURCE_CLUSTER,
                                        .resource_name = slice_of_text(ACL_CLUSTER_NAME) };
    }
    needs.at[needs.n++] = (struct authorizer_action){ ACL_OP_READ, ACL_RESOURCE_GROUP,
                                                      .resource_name = path->group_id };
    return needs;
}

struct choice {
    const struct authorizer *authorizer;
    const struct authorizer_client *caller;
    const struct copy_needs *needs;
    size_t best_score;
    struct principal best;
};

/* 0 if a required need is not met. A need for unknown topics counts fully only if the candidate is
 * allowed all that the caller is. */
static size_t score_of(const struct choice *c, const struct authorizer_client *candidate)
{
    size_t score = 0;
    for (size_t i = 0; i < c->needs->n; i++) {
        const struct authorizer_action *need = &c->needs->at[i];
        if (is_granted(c->authorizer, candidate, need))
            score += need->is_any_resource &&
                             authorizer_exceeds(c->authorizer, c->caller, candidate, need)
                         ? 1
                         : 2;
        else if (i < c->needs->required_n)
            return 0;
    }
    return score;
}

static void consider(struct choice *c, const struct principal *principal)
{
    /* The choice must still be right when the ACLs are enforced later. */
    struct authorizer_client candidate = {
        principal, c->caller->ip, .origin = { AUTHORIZER_ENFORCE, c->caller->origin.is_super_user }
    };
    size_t score = score_of(c, &candidate);
    if (score <= c->best_score) return;
    c->best_score = score;
    c->best = *principal;
}

/* Below level 8, restrictions are printable principals, in this many bytes. */
enum { LEVEL_7_RESTRICTIONS_BYTES_MAX = 700 };

struct restrictions {
    const struct authorizer *authorizer;
    int32_t feature_level;
    bool is_denied_only; /* it leaves out the groups that no Deny binds at present */
    char *at;
    size_t n;
};

/* Returns false if the name does not fit. A Deny takes a control character for a space. */
static bool restrict_by(struct restrictions *r, struct slice name)
{
    struct principal parsed;
    bool is_new = r->feature_level >= FEATURE_LEVEL_8;
    size_t bytes_max = is_new ? COPY_OWNER_RESTRICTIONS_BYTES_MAX : LEVEL_7_RESTRICTIONS_BYTES_MAX;
    if (r->n + 1 + name.n > bytes_max || !(is_new || principal_parse_owner(&parsed, name)))
        return false;
    r->at[r->n++] = '\t';
    for (size_t i = 0; i < name.n; i++) r->at[r->n++] = (char)(name.at[i] < ' ' ? ' ' : name.at[i]);
    r->at[r->n] = '\0';
    return true;
}

/* The mode does not matter, because the ACLs may be enforced later. */
static bool write_restrictions(struct restrictions r, const struct principal *caller,
                               const struct principal *owner)
{
    struct slice rest = group_table_export(authorizer_groups(r.authorizer), caller).list;
    bool fits = group_list_count(rest) > 0; /* or else the handle has expired */
    if (owner->kind == PRINCIPAL_GROUP)
        fits = fits && restrict_by(&r, slice_of_text(principal_text(caller)));
    if (r.is_denied_only) fits = fits && restrict_by(&r, slice_of_text(GROUPS_UNKNOWN));
    for (struct slice group; fits && (group = group_list_next(&rest)).n > 0;)
        if (!r.is_denied_only || authorizer_denies_name(r.authorizer, group))
            fits = restrict_by(&r, group);
    return fits;
}

static bool write_owner(const struct choice *c, int32_t feature_level,
                        char out[COPY_OWNER_TEXT_SIZE])
{
    const struct authorizer_client *caller = c->caller;
    char address[IP_TEXT_SIZE];
    int n = snprintf(out, COPY_OWNER_TEXT_SIZE, "%s %s", ip_text(caller->ip, address),
                     principal_text(&c->best));
    if (caller->principal->groups == 0 || caller->origin.is_super_user ||
        authorizer_is_super_user(c->authorizer, caller->principal))
        return true;
    struct restrictions r = { c->authorizer, feature_level, .at = out + n };
    if (write_restrictions(r, caller->principal, &c->best)) return true;
    r.is_denied_only = true;
    return write_restrictions(r, caller->principal, &c->best);
}

bool copy_owner_choose(const struct authorizer *a, const struct authorizer_client *caller,
                       const struct copy_needs *needs, int32_t feature_level,
                       char out[COPY_OWNER_TEXT_SIZE], struct copy_refusal *why)
{
    ASSERT(needs->required_n > 0 && needs->required_n <= needs->n);
    struct principal principal = *caller->principal;
    principal.groups = 0;
    struct choice c = { a, caller, needs, .best = principal };
    if (caller->principal->groups == 0) return write_owner(&c, feature_level, out);
    consider(&c, &principal);
    struct slice rest = group_table_export(authorizer_groups(a), caller->principal).list;
    for (struct slice group; c.best_score < 2 * needs->n && (group = group_list_next(&rest)).n > 0;)
        if (group_is_membership(group) && principal_parse_owner(&principal, group))
            consider(&c, &principal);
    if (!write_owner(&c, feature_level, out)) {
        snprintf(out, COPY_OWNER_TEXT_SIZE, "unknown");
        snprintf(
            why->text, sizeof why->text,
            "Brokers must obey the caller's Deny ACLs when they copy, but its groups that a "
            "Deny binds are too many or too long to be stored%s. A user with fewer such groups "
            "can make this request.",
            feature_level < FEATURE_LEVEL_8 ? " until the upgrade is finalized" : "");
        return false;
    }
    if (c.best_score > 0 ||
        (authorizer_mode(a) != AUTHORIZER_ENFORCE && caller->origin.mode != AUTHORIZER_ENFORCE))
        return true;
    snprintf(why->text, sizeof why->text,
             "Brokers copy on behalf of one owner, but neither the user nor any single one of "
             "its groups may both read the source and write to the destination.");
    return false;
}
