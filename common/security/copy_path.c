#include "common/security/copy_path.h"

#include <stdio.h>

#include "common/base/assert.h"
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

const char *copy_owner_text(const struct copy_owner *owner, char out[COPY_OWNER_TEXT_SIZE])
{
    static_assert(IP_TEXT_SIZE + PRINCIPAL_TEXT_SIZE + COPY_OWNER_RESTRICTIONS_BYTES_MAX <=
                      COPY_OWNER_TEXT_SIZE,
                  "no restriction is cut off");
    char address[IP_TEXT_SIZE];
    if (owner->is_incomplete)
        snprintf(out, COPY_OWNER_TEXT_SIZE, "unknown");
    else
        snprintf(out, COPY_OWNER_TEXT_SIZE, "%s %s%s", ip_text(&owner->ip, address),
                 principal_text(&owner->principal), owner->restrictions);
    return out;
}

static bool parse_group(struct principal *p, struct slice text)
{
    size_t n = strlen(GROUP_PREFIX);
    return group_is_principal(text) &&
           principal_init(p, PRINCIPAL_GROUP, slice_of(text.at + n, text.n - n));
}

/* Parses the text up to the next tab, and leaves the tab in *rest. */
static bool take_principal(struct slice *rest, struct principal *out)
{
    const uint8_t *tab = memchr(rest->at, '\t', rest->n);
    struct slice text = slice_of(rest->at, tab != NULL ? (size_t)(tab - rest->at) : rest->n);
    *rest = slice_of(rest->at + text.n, rest->n - text.n);
    return principal_parse(out, text) || parse_group(out, text);
}

bool copy_owner_next_restriction(struct slice *rest, struct principal *out)
{
    if (rest->n == 0) return false;
    *rest = slice_of(rest->at + 1, rest->n - 1);
    return take_principal(rest, out);
}

bool copy_owner_parse(struct slice text, struct copy_owner *out)
{
    const uint8_t *space = text.n > 0 ? memchr(text.at, ' ', text.n) : NULL;
    *out = (struct copy_owner){ .principal.kind = PRINCIPAL_ANONYMOUS };
    if (space == NULL) return false;
    size_t n = (size_t)(space - text.at);
    struct slice rest = slice_of(space + 1, text.n - n - 1);
    struct principal owner, restriction;
    if (!ip_parse(slice_of(text.at, n), &out->ip) || !take_principal(&rest, &owner) ||
        rest.n > COPY_OWNER_RESTRICTIONS_BYTES_MAX)
        return false;
    for (struct slice unread = rest; unread.n > 0;)
        if (!copy_owner_next_restriction(&unread, &restriction)) return false;
    out->principal = owner;
    memcpy(out->restrictions, rest.at, rest.n);
    return true;
}

bool copy_owner_is_restricted(const struct authorizer *a, const struct copy_owner *owner,
                              const struct authorizer_action *action, struct principal *denied)
{
    struct authorizer_client client = { denied, .ip = &owner->ip };
    struct slice rest = slice_of_text(owner->restrictions);
    while (copy_owner_next_restriction(&rest, denied)) {
        const struct acl_binding *rule = authorizer_decide(a, &client, action).rule;
        if (rule != NULL && rule->permission == ACL_PERMISSION_DENY) return true;
    }
    return false;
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

/* A principal that is not the owner becomes a restriction if a Deny names it. */
static void restrict_by(const struct authorizer *a, struct slice principal,
                        struct copy_owner *owner, size_t *count)
{
    if (owner->is_incomplete || slice_equal_text(principal, principal_text(&owner->principal)) ||
        !authorizer_denies_name(a, principal))
        return;
    struct principal parsed;
    size_t n = strlen(owner->restrictions);
    owner->is_incomplete =
        ++*count > COPY_OWNER_RESTRICTIONS_MAX ||
        n + 1 + principal.n > COPY_OWNER_RESTRICTIONS_BYTES_MAX ||
        !(principal_parse(&parsed, principal) || parse_group(&parsed, principal));
    if (owner->is_incomplete) return;
    owner->restrictions[n] = '\t';
    memcpy(owner->restrictions + n + 1, principal.at, principal.n);
}

/* The mode does not matter, because the ACLs may be enforced later. */
static void add_restrictions(const struct authorizer *a, const struct authorizer_client *caller,
                             struct copy_owner *owner)
{
    if (caller->origin.is_super_user || authorizer_is_super_user(a, caller->principal)) return;
    size_t count = 0;
    restrict_by(a, slice_of_text(principal_text(caller->principal)), owner, &count);
    struct slice rest = group_table_export(authorizer_groups(a), caller->principal).list;
    owner->is_incomplete |= group_list_count(rest) == 0; /* the handle has expired */
    for (struct slice group; !owner->is_incomplete && (group = group_list_next(&rest)).n > 0;)
        restrict_by(a, group, owner, &count);
}

bool copy_owner_choose(const struct authorizer *a, const struct authorizer_client *caller,
                       const struct copy_needs *needs, struct copy_owner *out,
                       struct copy_refusal *why)
{
    ASSERT(needs->required_n > 0 && needs->required_n <= needs->n);
    *out = (struct copy_owner){ .principal = *caller->principal, .ip = *caller->ip };
    out->principal.groups = 0;
    if (caller->principal->groups == 0) return true;
    struct choice c = { a, caller, needs, .best = out->principal };
    struct principal principal = out->principal;
    consider(&c, &principal);
    struct slice rest = group_table_export(authorizer_groups(a), caller->principal).list;
    for (struct slice group; c.best_score < 2 * needs->n && (group = group_list_next(&rest)).n > 0;)
        if (parse_group(&principal, group)) consider(&c, &principal);
    out->principal = c.best;
    ASSERT(out->principal.groups == 0);
    add_restrictions(a, caller, out);
    if (out->is_incomplete) {
        snprintf(
            why->text, sizeof why->text,
            "Brokers must obey the caller's Deny ACLs when they copy, but can store at most %d "
            "of its principals that a Deny names, in %d bytes, each with a printable name of at "
            "most %d bytes. A user with fewer such groups can make this request.",
            COPY_OWNER_RESTRICTIONS_MAX, COPY_OWNER_RESTRICTIONS_BYTES_MAX, PRINCIPAL_NAME_MAX);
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
