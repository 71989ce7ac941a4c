#include "controller/mirror/access_plan.h"

#include <stdlib.h>

#include "common/security/acl.h"
#include "common/security/mirror_access.h"

static bool has_acl(const struct stored_acl_array *rows, const struct stored_acl *row)
{
    return rows->n > 0 && bsearch(row, rows->at, rows->n, sizeof *row, stored_acl_compare) != NULL;
}

static bool has_room(uint32_t deletions, uint32_t creations)
{
    return deletions + creations < ACCESS_PLAN_CHANGES_MAX;
}

static bool copy_text(struct arena *a, struct slice *text)
{
    if (text->n == 0) {
        *text = slice_of_text("");
        return true;
    }
    *text = arena_slice(a, *text);
    return !slice_is_null(*text);
}

static bool copy_acl_texts(struct arena *a, struct stored_acl_array *rows)
{
    for (struct stored_acl *row = rows->at; row < rows->at + rows->n; row++)
        if (!copy_text(a, &row->resource_name) || !copy_text(a, &row->principal) ||
            !copy_text(a, &row->host) || !copy_text(a, &row->mirror))
            return false;
    return true;
}

static bool copy_quota_texts(struct arena *a, struct stored_quota_array *rows)
{
    for (struct stored_quota *row = rows->at; row < rows->at + rows->n; row++)
        if (!copy_text(a, &row->user) || !copy_text(a, &row->client_id) ||
            !copy_text(a, &row->ip) || !copy_text(a, &row->key) || !copy_text(a, &row->mirror))
            return false;
    return true;
}

/* Creates the ACLs that have one permission, and deletes those that have the other. */
static void plan_acl_pass(struct slice mirror, const struct stored_acl_array *source,
                          const struct stored_acl_array *local, enum acl_permission created,
                          struct metadata_command_alter_acls *out)
{
    for (uint32_t i = 0; i < source->n && has_room(out->deletions.n, out->creations.n); i++) {
        struct stored_acl row = source->at[i];
        row.mirror = mirror;
        if (row.permission == (int8_t)created && !has_acl(local, &row))
            out->creations.at[out->creations.n++] = row;
    }
    for (uint32_t i = 0; i < local->n && has_room(out->deletions.n, out->creations.n); i++) {
        const struct stored_acl *row = &local->at[i];
        if (row->permission != (int8_t)created && slice_equal(row->mirror, mirror) &&
            !has_acl(source, row))
            out->deletions.at[out->deletions.n++] = *row;
    }
}

bool access_plan_acls(struct slice mirror, const struct stored_acl_array *source,
                      const struct stored_acl_array *local, struct arena *a,
                      struct metadata_command_alter_acls *out)
{
    if (!stored_acl_array_init(&out->deletions, a, ACCESS_PLAN_CHANGES_MAX) ||
        !stored_acl_array_init(&out->creations, a, ACCESS_PLAN_CHANGES_MAX))
        return false;
    out->deletions.n = out->creations.n = 0;
    plan_acl_pass(mirror, source, local, ACL_PERMISSION_DENY, out);
    plan_acl_pass(mirror, source, local, ACL_PERMISSION_ALLOW, out);
    return copy_acl_texts(a, &out->deletions);
}

static const struct stored_quota *find_quota(const struct stored_quota_array *rows,
                                             const struct stored_quota *row)
{
    return rows->n > 0 ? bsearch(row, rows->at, rows->n, sizeof *row, stored_quota_compare) : NULL;
}

bool access_plan_quotas(struct slice mirror, const struct stored_quota_array *source,
                        const struct stored_quota_array *local, struct arena *a,
                        struct metadata_command_alter_quotas *out, size_t *overridden)
{
    if (!stored_quota_array_init(&out->deletions, a, ACCESS_PLAN_CHANGES_MAX) ||
        !stored_quota_array_init(&out->upsertions, a, ACCESS_PLAN_CHANGES_MAX))
        return false;
    out->deletions.n = out->upsertions.n = 0;
    *overridden = 0;
    for (uint32_t i = 0; i < local->n && has_room(out->deletions.n, 0); i++)
        if (slice_equal(local->at[i].mirror, mirror) && find_quota(source, &local->at[i]) == NULL)
            out->deletions.at[out->deletions.n++] = local->at[i];
    for (uint32_t i = 0; i < source->n; i++) {
        struct stored_quota row = source->at[i];
        const struct stored_quota *before = find_quota(local, &row);
        if (before != NULL && before->value == row.value) continue;
        row.mirror = mirror;
        if (before != NULL && !slice_equal(before->mirror, mirror))
            ++*overridden;
        else if (has_room(out->deletions.n, out->upsertions.n))
            out->upsertions.at[out->upsertions.n++] = row;
    }
    return copy_quota_texts(a, &out->deletions);
}
