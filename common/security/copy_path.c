#include "common/security/copy_path.h"

#include <stdio.h>

#include "common/base/assert.h"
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

/* The number of needs that the candidate meets, or 0 if it lacks a required one. */
static size_t count_met(const struct authorizer *a, const struct authorizer_client *candidate,
                        const struct copy_needs *needs)
{
    size_t met = 0;
    for (size_t i = 0; i < needs->n; i++) {
        bool is_met = authorizer_decide(a, candidate, &needs->at[i]).verdict == AUTHORIZER_GRANTED;
        if (!is_met && i < needs->required_n) return 0;
        met += is_met;
    }
    return met;
}

bool copy_owner_choose(const struct authorizer *a, const struct authorizer_client *caller,
                       const struct copy_needs *needs, struct copy_owner *out)
{
    ASSERT(needs->required_n > 0 && needs->required_n <= needs->n);
    *out = (struct copy_owner){ *caller->principal, *caller->ip };
    out->principal.groups = 0;
    if (caller->principal->groups == 0) return true;
    /* The choice must still be right when the ACLs are enforced later. */
    struct principal principal = out->principal;
    struct authorizer_client candidate = {
        &principal, caller->ip, .origin = { AUTHORIZER_ENFORCE, caller->origin.is_super_user }
    };
    size_t best = count_met(a, &candidate, needs);
    struct slice rest = group_table_export(authorizer_groups(a), caller->principal).list;
    for (struct slice group; best < needs->n && (group = group_list_next(&rest)).n > 0;) {
        size_t met = parse_group(&principal, group) ? count_met(a, &candidate, needs) : 0;
        if (met <= best) continue;
        best = met;
        out->principal = principal;
    }
    return best > 0 ||
           (authorizer_mode(a) != AUTHORIZER_ENFORCE && caller->origin.mode != AUTHORIZER_ENFORCE);
}
