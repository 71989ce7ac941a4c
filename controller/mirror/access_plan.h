/* Decides how a mirror changes the ACLs and quotas. Everything is pure.
 *
 * A mirror deletes and overwrites only rows that carry its name. Both lists are in the order of the
 * tables. A plan borrows nothing from `local`, because applying it frees the rows that it deletes. The
 * functions return false if the arena is full. */
#ifndef FLOTILLA_CONTROLLER_MIRROR_ACCESS_PLAN_H
#define FLOTILLA_CONTROLLER_MIRROR_ACCESS_PLAN_H

#include "controller/state/query_mirrors.h"

/* Of one command, which then stays far below LIMIT_COMMAND_BYTES. The next one does the rest. */
enum { ACCESS_PLAN_CHANGES_MAX = 2000 };

/* Changes that restrict come first, so no state between two commands allows more than both the old
 * and the new rules do.
 *
 * Excluding a group or a promoted topic must not change who may use it. Its ACLs therefore lose
 * their mark and stay. `topics` are the mirror's. */
bool access_plan_acls(const struct stored_mirror *mirror, int32_t feature_level,
                      const struct mirror_topic_rows *topics, const struct stored_acl_array *source,
                      const struct stored_acl_array *local, struct arena *a,
                      struct metadata_command_alter_acls *out);

/* *overridden counts the source's quotas for which a local one with another value applies. */
bool access_plan_quotas(const struct stored_mirror *mirror, int32_t feature_level,
                        const struct stored_quota_array *source,
                        const struct stored_quota_array *local, struct arena *a,
                        struct metadata_command_alter_quotas *out, size_t *overridden);

/* A mirror's topics, by whether the source still has them. Both lists are ordered by name. */
struct source_losses {
    struct mirror_topic_rows lost, present;
};

/* A source that has none of its topics has lost its disks. That is a disaster, and no change to copy. */
static inline bool source_is_emptied(const struct source_losses *l)
{
    return l->lost.n > 0 && l->present.n == 0;
}

/* Whether an ACL stays although the source lacks it: the copy of a lost topic stays too, and its
 * clients will need their permissions. */
bool access_plan_keeps_acl(const struct stored_mirror *mirror, const struct source_losses *l,
                           const struct stored_acl *row);

/* Whether a local ACL, which no mirror follows, grants access to `topics` that the source does not. */
bool access_plan_allows_more(const struct mirror_topic_rows *topics,
                             const struct stored_acl_array *source, const struct stored_acl *row);

/* `rows` is in the order of the table. */
bool access_plan_has_acl(const struct stored_acl_array *rows, const struct stored_acl *row);

#endif
