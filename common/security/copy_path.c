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
    char address[IP_TEXT_SIZE];
    snprintf(out, COPY_OWNER_TEXT_SIZE, "%s %s", ip_text(&owner->ip, address),
             principal_text(&owner->principal));
    return out;
}

static bool parse_group(struct principal *p, struct slice text)
{
    size_t n = strlen(GROUP_PREFIX);
    return group_is_principal(text) &&
           principal_init(p, PRINCIPAL_GROUP, slice_of(text.at + n, text.n - n));
}

bool copy_owner_parse(struct slice text, struct copy_owner *out)
{
    const uint8_t *space = text.n > 0 ? memchr(text.at, ' ', text.n) : NULL;
    *out = (struct copy_owner){ .principal.kind = PRINCIPAL_ANONYMOUS };
    if (space == NULL) return false;
    size_t n = (size_t)(space - text.at);
    struct slice owner = slice_of(space + 1, text.n - n - 1);
    return ip_parse(slice_of(text.at, n), &out->ip) &&
           (principal_parse(&out->principal, owner) || parse_group(&out->principal, owner));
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
        .advice = "A group's dead letters can come from any topic.",
    };
    if (path->is_destination_missing) {
        needs.at[needs.n++] = (struct authorizer_action){ ACL_OP_CREATE, ACL_RESOURCE_TOPIC,
                                                          .resource_name = path->destination };
        needs.at[needs.n++] =
            (struct authorizer_action){ ACL_OP_CREATE, ACL_RESOURCE_CLUSTER,
                                        .resource_name = slice_of_text(ACL_CLUSTER_NAME) };
    }
    needs.used_n = needs.n;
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
    const struct acl_binding *deny; /* of the caller, that has made a candidate unfit */
};

/* 0 if a required need is not met. A need for unknown topics counts fully only if the candidate is
 * allowed all that the caller is. */
static size_t score_of(const struct choice *c, const struct authorizer_client *candidate)
{
    const struct acl_binding *deny;
    size_t score = 0;
    for (size_t i = 0; i < c->needs->n; i++) {
        const struct authorizer_action *need = &c->needs->at[i];
        if (is_granted(c->authorizer, candidate, need))
            score += need->is_any_resource &&
                             authorizer_exceeds(c->authorizer, c->caller, candidate, need, &deny)
                         ? 1
                         : 2;
        else if (i < c->needs->required_n)
            return 0;
    }
    return score;
}

static bool evades_deny(struct choice *c, const struct authorizer_client *candidate)
{
    for (size_t i = 0; i < c->needs->used_n; i++)
        if (authorizer_exceeds(c->authorizer, candidate, c->caller, &c->needs->at[i], &c->deny))
            return true;
    return false;
}

static void consider(struct choice *c, const struct principal *principal)
{
    /* The choice must still be right when the ACLs are enforced later. */
    struct authorizer_client candidate = {
        principal, c->caller->ip, .origin = { AUTHORIZER_ENFORCE, c->caller->origin.is_super_user }
    };
    size_t score = score_of(c, &candidate);
    if (score <= c->best_score || evades_deny(c, &candidate)) return;
    c->best_score = score;
    c->best = *principal;
}

static void explain(const struct choice *c, struct copy_refusal *why)
{
    char rule[ACL_BINDING_TEXT_SIZE];
    if (c->deny == NULL) {
        snprintf(why->text, sizeof why->text,
                 "Brokers copy on behalf of one owner, but neither the user nor any single one of "
                 "its groups may both read the source and write to the destination.");
        return;
    }
    acl_binding_text(c->deny, rule);
    const char *advice =
        c->deny->operation == ACL_OP_CREATE ? "Create the destination first." : c->needs->advice;
    snprintf(why->text, sizeof why->text,
             "Brokers would copy for an owner that '%s' does not bind. %s%sA colleague without "
             "that Deny can make this request.",
             rule, advice != NULL ? advice : "", advice != NULL ? " " : "");
}

bool copy_owner_choose(const struct authorizer *a, const struct authorizer_client *caller,
                       const struct copy_needs *needs, struct copy_owner *out,
                       struct copy_refusal *why)
{
    ASSERT(needs->required_n > 0 && needs->required_n <= needs->used_n &&
           needs->used_n <= needs->n);
    *out = (struct copy_owner){ *caller->principal, *caller->ip };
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
    if (c.best_score > 0 ||
        (authorizer_mode(a) != AUTHORIZER_ENFORCE && caller->origin.mode != AUTHORIZER_ENFORCE))
        return true;
    explain(&c, why);
    return false;
}
