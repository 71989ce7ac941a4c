/* Plans the changes to the copied ACLs and quotas.
 *
 * A mirror marks each ACL and quota that it copies, and changes only the marked rules. While it
 * copies, deleting such a rule here gets POLICY_VIOLATION, because the rule would return.
 *
 * A rule loses its mark when an operator writes it, when its group or promoted topic is
 * excluded, and when the mirror is deleted. The next mirror of the same source inherits those of a
 * deleted one (copied_users.h). `mirror delete --delete-topics` deletes the marked
 * rules instead. If some topics are promoted, it deletes only the ACLs on the others. */
#include "controller/mirror/access_plan.h"

#include <stdlib.h>

#include "common/security/acl.h"
#include "common/security/mirror_access.h"

static const struct stored_acl *find_acl(const struct stored_acl_array *rows,
                                         const struct stored_acl *row)
{
    return rows->n > 0 ? bsearch(row, rows->at, rows->n, sizeof *row, stored_acl_compare) : NULL;
}

bool access_plan_has_acl(const struct stored_acl_array *rows, const struct stored_acl *row)
{
    return find_acl(rows, row) != NULL;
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
    for (size_t i = 0; i < rows->n; i++) {
        struct stored_acl *row = &rows->at[i];
        if (!copy_text(a, &row->resource_name) || !copy_text(a, &row->principal) ||
            !copy_text(a, &row->host) || !copy_text(a, &row->mirror))
            return false;
    }
    return true;
}

static bool copy_quota_texts(struct arena *a, struct stored_quota_array *rows)
{
    for (size_t i = 0; i < rows->n; i++) {
        struct stored_quota *row = &rows->at[i];
        if (!copy_text(a, &row->user) || !copy_text(a, &row->client_id) ||
            !copy_text(a, &row->ip) || !copy_text(a, &row->key) || !copy_text(a, &row->mirror))
            return false;
    }
    return true;
}

static bool applies_to(const struct stored_acl *row, const struct mirror_topic_rows *topics,
                       size_t i)
{
    if (i == topics->n) return false;
    struct slice name = slice_of_text(topics->at[i].name);
    if (row->pattern_type == ACL_PATTERN_PREFIXED && name.n > row->resource_name.n)
        name.n = row->resource_name.n;
    return slice_equal(name, row->resource_name);
}

/* The names that begin with a prefix follow it directly. */
static size_t first_candidate(const struct stored_acl *row, const struct mirror_topic_rows *topics)
{
    size_t low = 0, high = topics->n;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (slice_compare(slice_of_text(topics->at[middle].name), row->resource_name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool applies_to_any(const struct stored_acl *row, const struct mirror_topic_rows *topics)
{
    return applies_to(row, topics, first_candidate(row, topics));
}

/* Clearing promoted topics out of the old cluster must not change who may use them here. A
 * standby's copy of a deleted topic does not count, because its name will pass to another topic. */
static bool applies_only_to_promoted(const struct stored_mirror *mirror,
                                     const struct stored_acl *row,
                                     const struct mirror_topic_rows *topics)
{
    size_t first = first_candidate(row, topics), i = first;
    for (; applies_to(row, topics, i); i++)
        if (topics->at[i].stored.phase != MIRROR_PHASE_ENDED ||
            (mirror->is_standby && topics->at[i].stored.is_source_deleted))
            return false;
    return row->resource_type == ACL_RESOURCE_TOPIC && i > first;
}

bool access_plan_is_local_grant(const struct stored_mirror *mirror,
                                const struct mirror_topic_rows *topics,
                                const struct stored_acl_array *source, const struct stored_acl *row)
{
    return row->mirror.n == 0 && row->permission == ACL_PERMISSION_ALLOW &&
           mirror_selects_acl(&mirror->selection, row->resource_type, row->pattern_type,
                              row->resource_name) &&
           !access_plan_has_acl(source, row) && !applies_only_to_promoted(mirror, row, topics);
}

static bool withhold(const struct mirror_topic_rows *deleted, struct stored_acl_array *rows,
                     enum acl_permission permission)
{
    uint32_t before = rows->n;
    rows->n = 0;
    for (const struct stored_acl *row = rows->at; row < rows->at + before; row++)
        if (row->permission != (int8_t)permission || row->resource_type != ACL_RESOURCE_TOPIC ||
            !applies_to_any(row, deleted))
            rows->at[rows->n++] = *row;
    return rows->n < before;
}

bool access_plan_withhold(const struct mirror_topic_rows *deleted,
                          struct metadata_command_alter_acls *x)
{
    bool has_withheld = withhold(deleted, &x->creations, ACL_PERMISSION_ALLOW);
    return withhold(deleted, &x->deletions, ACL_PERMISSION_DENY) || has_withheld;
}

bool access_plan_allows_more(const struct mirror_topic_rows *topics,
                             const struct stored_acl_array *source, const struct stored_acl *row)
{
    return row->mirror.n == 0 && row->permission == ACL_PERMISSION_ALLOW &&
           row->resource_type == ACL_RESOURCE_TOPIC && !access_plan_has_acl(source, row) &&
           (slice_equal_text(row->resource_name, ACL_WILDCARD) || applies_to_any(row, topics));
}

struct acl_planning {
    const struct stored_mirror *mirror;
    const struct mirror_topic_rows *topics;
    const struct stored_acl_array *source, *local;
    struct metadata_command_alter_acls *out;
    bool adopts;
};

static bool should_outlive_mark(const struct acl_planning *p, const struct stored_acl *row)
{
    if (applies_only_to_promoted(p->mirror, row, p->topics)) return true;
    return !mirror_selects_acl(&p->mirror->selection, row->resource_type, row->pattern_type,
                               row->resource_name) &&
           (row->resource_type == ACL_RESOURCE_GROUP || applies_to_any(row, p->topics));
}

/* Creates the ACLs that have one permission, and deletes those that have the other. */
static void plan_acl_pass(const struct acl_planning *p, enum acl_permission created)
{
    struct stored_acl_array *creations = &p->out->creations, *deletions = &p->out->deletions;
    for (uint32_t i = 0; i < p->source->n && has_room(deletions->n, creations->n); i++) {
        struct stored_acl row = p->source->at[i];
        const struct stored_acl *before = find_acl(p->local, &row);
        /* The source has only kept its copy of an Allow that was revoked here. */
        if (before == NULL && row.mirror.n > 0 && row.permission == ACL_PERMISSION_ALLOW) continue;
        row.mirror = p->mirror->name;
        bool is_new = before == NULL || (before->mirror.n == 0 && p->adopts);
        if (row.permission == (int8_t)created && is_new) creations->at[creations->n++] = row;
    }
    for (uint32_t i = 0; i < p->local->n && has_room(deletions->n, creations->n); i++) {
        struct stored_acl row = p->local->at[i];
        if (row.permission == (int8_t)created || !slice_equal(row.mirror, p->mirror->name) ||
            access_plan_has_acl(p->source, &row))
            continue;
        if (should_outlive_mark(p, &row)) {
            row.mirror = slice_of_text("");
            creations->at[creations->n++] = row;
        } else {
            deletions->at[deletions->n++] = row;
        }
    }
}

bool access_plan_acls(const struct stored_mirror *mirror, const struct mirror_topic_rows *topics,
                      const struct stored_acl_array *source, const struct stored_acl_array *local,
                      struct arena *a, struct metadata_command_alter_acls *out)
{
    const struct acl_planning p = { mirror, topics, source, local, out, mirror->is_standby };
    if (!stored_acl_array_init(&out->deletions, a, ACCESS_PLAN_CHANGES_MAX) ||
        !stored_acl_array_init(&out->creations, a, ACCESS_PLAN_CHANGES_MAX))
        return false;
    out->deletions.n = out->creations.n = 0;
    plan_acl_pass(&p, ACL_PERMISSION_DENY);
    plan_acl_pass(&p, ACL_PERMISSION_ALLOW);
    return copy_acl_texts(a, &out->deletions) && copy_acl_texts(a, &out->creations);
}

static const struct stored_quota *find_quota(const struct stored_quota_array *rows,
                                             const struct stored_quota *row)
{
    return rows->n > 0 ? bsearch(row, rows->at, rows->n, sizeof *row, stored_quota_compare) : NULL;
}

bool access_plan_quotas(const struct stored_mirror *mirror, const struct stored_quota_array *source,
                        const struct stored_quota_array *local, struct arena *a,
                        struct metadata_command_alter_quotas *out, size_t *overridden)
{
    if (!stored_quota_array_init(&out->deletions, a, ACCESS_PLAN_CHANGES_MAX) ||
        !stored_quota_array_init(&out->upsertions, a, ACCESS_PLAN_CHANGES_MAX))
        return false;
    out->deletions.n = out->upsertions.n = 0;
    *overridden = 0;
    for (uint32_t i = 0; i < local->n && has_room(out->deletions.n, 0); i++)
        if (slice_equal(local->at[i].mirror, mirror->name) &&
            find_quota(source, &local->at[i]) == NULL)
            out->deletions.at[out->deletions.n++] = local->at[i];
    for (uint32_t i = 0; i < source->n; i++) {
        struct stored_quota row = source->at[i];
        const struct stored_quota *before = find_quota(local, &row);
        bool is_new = before == NULL || (before->mirror.n == 0 && mirror->is_standby);
        if (!is_new && before->value == row.value) continue;
        row.mirror = mirror->name;
        if (!is_new && !slice_equal(before->mirror, mirror->name))
            ++*overridden;
        else if (has_room(out->deletions.n, out->upsertions.n))
            out->upsertions.at[out->upsertions.n++] = row;
    }
    return copy_quota_texts(a, &out->deletions);
}
