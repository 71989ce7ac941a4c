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
bool access_plan_quotas(struct slice mirror, const struct stored_quota_array *source,
                        const struct stored_quota_array *local, struct arena *a,
                        struct metadata_command_alter_quotas *out, size_t *overridden);

#endif
