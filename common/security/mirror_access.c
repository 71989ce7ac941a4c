#include "common/security/mirror_access.h"

#include <stdlib.h>

#include "common/base/percent.h"
#include "common/security/access_rows.h"
#include "common/security/group_list.h"
#include "proto/mirror_selection.h"

static void refuse(struct mirror_refusals *refusals, char *text)
{
    refusals->count++;
    if (text == NULL) return;
    for (char *c = text; *c != '\0'; c++)
        if (*c < ' ' || *c > '~') *c = '?';
    refusals->texts[refusals->texts_n++] = text;
}

static bool is_shown(const struct mirror_refusals *refusals)
{
    return refusals->texts_n < MIRROR_REFUSALS_SHOWN;
}

/* Returns the number of rows that are left. */
static uint32_t sort_unique(void *rows, uint32_t n, size_t row_bytes,
                            int (*compare)(const void *, const void *))
{
    if (n == 0) return 0;
    qsort(rows, n, row_bytes, compare);
    char *last = rows;
    uint32_t kept = 1;
    for (uint32_t i = 1; i < n; i++) {
        const char *row = (const char *)rows + i * row_bytes;
        if (compare(last, row) == 0) continue;
        last += row_bytes;
        memmove(last, row, row_bytes);
        kept++;
    }
    return kept;
}

/* ---- ACLs ---- */

int stored_acl_compare(const void *left, const void *right)
{
    const struct stored_acl *a = left, *b = right;
    int order = a->resource_type - b->resource_type;
    if (order == 0) order = slice_compare(a->resource_name, b->resource_name);
    if (order == 0) order = a->pattern_type - b->pattern_type;
    if (order == 0) order = slice_compare(a->principal, b->principal);
    if (order == 0) order = slice_compare(a->host, b->host);
    if (order == 0) order = a->operation - b->operation;
    return order != 0 ? order : a->permission - b->permission;
}

bool mirror_selects_acl(const struct mirror_selection *s, int8_t resource_type, int8_t pattern_type,
                        struct slice name)
{
    if (resource_type != ACL_RESOURCE_TOPIC && resource_type != ACL_RESOURCE_GROUP) return true;
    bool is_topic = resource_type == ACL_RESOURCE_TOPIC;
    const struct string_array *includes = is_topic ? &s->topics : &s->groups;
    if (pattern_type == ACL_PATTERN_PREFIXED) return mirror_selects_prefix(s, includes, name);
    if (slice_equal_text(name, ACL_WILDCARD)) return true;
    return is_topic ? mirror_selects_topic(s, name) : mirror_selects_group(s, name);
}

/* Redpanda and Confluent also apply ACLs to roles, and Group:* may mean every group. Such a row could be
 * stored here, but the members would get what it denies them. */
static bool is_disarmed(const struct acl_binding *acl, struct err *why)
{
    struct slice name = acl->principal;
    err_set(why, "only a user or a named group can match here, so deny each member at the source");
    if (acl->permission != ACL_PERMISSION_DENY || slice_take_prefix(&name, "User:")) return false;
    return !group_is_membership(acl->principal);
}

static void add_acl(const struct describe_acls_resource *r, const struct describe_acls_entry *e,
                    struct arena *a, struct stored_acl_array *rows,
                    struct mirror_refusals *refusals)
{
    struct acl_binding acl = {
        .resource_type = (enum acl_resource_type)r->type,
        .resource_name = r->name,
        .pattern_type = (enum acl_pattern_type)r->pattern_type,
        .principal = e->principal,
        .host = e->host,
        .operation = (enum acl_operation)e->operation,
        .permission = (enum acl_permission)e->permission,
    };
    struct err err;
    if (acl_binding_check(&acl, &err) == STATUS_OK && !is_disarmed(&acl, &err)) {
        rows->at[rows->n] = access_acl_to_row(&acl);
        rows->at[rows->n++].mirror = slice_of_text(e->is_copy ? "source" : "");
        return;
    }
    char text[ACL_BINDING_TEXT_SIZE];
    acl_binding_text(&acl, text);
    refusals->denials += acl.permission == ACL_PERMISSION_DENY;
    refuse(refusals, is_shown(refusals) ? arena_printf(a, "ACL %s: %s", text, err.text) : NULL);
}

bool mirror_acls_plan(const struct mirror_selection *selection,
                      const struct describe_acls_response *source, struct arena *a,
                      struct stored_acl_array *rows, struct mirror_refusals *refusals)
{
    uint32_t total = 0;
    *refusals = (struct mirror_refusals){ .count = 0 };
    for (uint32_t i = 0; i < source->resources.n; i++) total += source->resources.at[i].acls.n;
    if (!stored_acl_array_init(rows, a, total)) return false;
    rows->n = 0;
    for (uint32_t i = 0; i < source->resources.n; i++) {
        const struct describe_acls_resource *r = &source->resources.at[i];
        if (!mirror_selects_acl(selection, r->type, r->pattern_type, r->name)) continue;
        for (uint32_t j = 0; j < r->acls.n; j++) add_acl(r, &r->acls.at[j], a, rows, refusals);
    }
    rows->n = sort_unique(rows->at, rows->n, sizeof *rows->at, stored_acl_compare);
    return true;
}

uint32_t stored_acls_count_group_denials(const struct stored_acl_array *rows)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < rows->n; i++)
        count += rows->at[i].permission == ACL_PERMISSION_DENY &&
                 group_is_membership(rows->at[i].principal);
    return count;
}

/* ---- quotas ---- */

int stored_quota_compare(const void *left, const void *right)
{
    const struct stored_quota *a = left, *b = right;
    struct quota_entity of_a = access_quota_entity(a), of_b = access_quota_entity(b);
    int order = access_quota_entity_compare(&of_a, &of_b);
    return order != 0 ? order : slice_compare(a->key, b->key);
}

static const char *parse_entity(const struct describe_client_quotas_entry *entry, struct arena *a,
                                struct quota_entity *entity)
{
    for (uint32_t i = 0; i < entry->entity.n; i++) {
        const char *why =
            access_quota_add_part(entity, entry->entity.at[i].type, entry->entity.at[i].name);
        if (why != NULL) return why;
    }
    return access_quota_finish_entity(entity, a);
}

static char *refusal_text(const struct describe_client_quotas_entry *entry, struct slice key,
                          const char *why, struct arena *a)
{
    char key_text[64], type[32] = "", name[128] = "<default>";
    slice_to_text(key, key_text, sizeof key_text);
    if (entry->entity.n > 0) slice_to_text(entry->entity.at[0].type, type, sizeof type);
    if (entry->entity.n > 0 && !slice_is_null(entry->entity.at[0].name))
        slice_to_text(entry->entity.at[0].name, name, sizeof name);
    return arena_printf(a, "quota %s of %s %s: %s", key_text, type, name, why);
}

static void add_quotas(const struct describe_client_quotas_entry *entry, struct arena *a,
                       struct stored_quota_array *rows, struct mirror_refusals *refusals)
{
    struct quota_entity entity = { 0 };
    const char *entity_error = parse_entity(entry, a, &entity);
    for (uint32_t i = 0; i < entry->values.n; i++) {
        const struct describe_client_quotas_value *v = &entry->values.at[i];
        enum quota_kind kind = quota_kind_of(v->key);
        const char *why = entity_error;
        if (why == NULL) why = quota_kind_check(&entity, kind);
        if (why == NULL) why = quota_value_check(kind, v->value);
        if (why == NULL)
            rows->at[rows->n++] = access_quota_to_row(&entity, kind, v->value);
        else
            refuse(refusals, is_shown(refusals) ? refusal_text(entry, v->key, why, a) : NULL);
    }
}

bool mirror_quotas_plan(const struct describe_client_quotas_response *source, struct arena *a,
                        struct stored_quota_array *rows, struct mirror_refusals *refusals)
{
    uint32_t total = 0;
    *refusals = (struct mirror_refusals){ .count = 0 };
    for (uint32_t i = 0; i < source->entries.n; i++) total += source->entries.at[i].values.n;
    if (!stored_quota_array_init(rows, a, total)) return false;
    rows->n = 0;
    for (uint32_t i = 0; i < source->entries.n; i++)
        add_quotas(&source->entries.at[i], a, rows, refusals);
    rows->n = sort_unique(rows->at, rows->n, sizeof *rows->at, stored_quota_compare);
    return true;
}

/* ---- users ---- */

static bool has_user(const struct describe_user_scram_credentials_result_array *users,
                     struct slice name)
{
    for (uint32_t i = 0; i < users->n; i++)
        if (users->at[i].error_code == 0 && slice_equal(users->at[i].user, name)) return true;
    return false;
}

/* A null slice unless the listed name could be the encoding of another. */
static struct slice decoded_name(const struct describe_user_scram_credentials_result_array *listed,
                                 uint32_t i, struct arena *a)
{
    struct slice name = listed->at[i].user;
    char *out =
        slice_contains(name, '%') && percent_is_valid(name) ? arena_alloc(a, name.n + 1) : NULL;
    if (out == NULL) return SLICE_NULL;
    name = percent_decode(name, PERCENT_SEGMENT, out);
    return has_user(listed, name) ? SLICE_NULL : name;
}

bool mirror_users_doubt(const struct describe_user_scram_credentials_result_array *listed,
                        struct arena *a, struct describe_user_scram_credentials_request *out)
{
    *out = (struct describe_user_scram_credentials_request){
        .users.at = arena_array(a, listed->n, sizeof *out->users.at)
    };
    for (uint32_t i = 0; out->users.at != NULL && i < listed->n; i++) {
        struct slice name = decoded_name(listed, i, a);
        if (name.n > 0) out->users.at[out->users.n++].name = name;
    }
    return out->users.n > 0;
}

void mirror_users_rename(struct describe_user_scram_credentials_result_array *listed,
                         const struct describe_user_scram_credentials_response *by_name,
                         struct arena *a)
{
    for (uint32_t i = 0; by_name != NULL && i < listed->n; i++) {
        struct slice name = decoded_name(listed, i, a);
        if (name.n > 0 && has_user(&by_name->results, name)) listed->at[i].user = name;
    }
}
