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
bool access_plan_acls(const struct stored_mirror *mirror, const struct mirror_topic_rows *topics,
                      const struct stored_acl_array *source, const struct stored_acl_array *local,
                      struct arena *a, struct metadata_command_alter_acls *out);

/* *overridden counts the source's quotas for which a local one with another value applies. */
bool access_plan_quotas(const struct stored_mirror *mirror, const struct stored_quota_array *source,
                        const struct stored_quota_array *local, struct arena *a,
                        struct metadata_command_alter_quotas *out, size_t *overridden);

/* Removes the changes that would open one of these copies further. They are about to give up their
 * names, so those changes are meant for their successors. Returns whether there were any. */
bool access_plan_withhold(const struct mirror_topic_rows *deleted,
                          struct metadata_command_alter_acls *x);

/* Whether a local ACL, which no mirror follows, grants access to `topics` that the source does not. */
bool access_plan_allows_more(const struct mirror_topic_rows *topics,
                             const struct stored_acl_array *source, const struct stored_acl *row);

/* Whether an Allow on a selected resource of any kind exists only here, and no mirror follows it. */
bool access_plan_is_local_grant(const struct stored_mirror *mirror,
                                const struct mirror_topic_rows *topics,
                                const struct stored_acl_array *source,
                                const struct stored_acl *row);

/* `rows` is in the order of the table. */
bool access_plan_has_acl(const struct stored_acl_array *rows, const struct stored_acl *row);

#endif
