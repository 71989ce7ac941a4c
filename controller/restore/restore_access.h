/* Decides who has access to a cluster that is restored from an older backup. It is never wider than
 * in the newest backup, and no grant from after the older one applies to the topics that return:
 *
 * - A user must be in both, and has the newest password and access keys.
 * - An Allow must be in both.
 * - A Deny or a revocation in either one applies.
 *
 * Pure. */
#ifndef FLOTILLA_CONTROLLER_RESTORE_RESTORE_ACCESS_H
#define FLOTILLA_CONTROLLER_RESTORE_RESTORE_ACCESS_H

#include "common/security/access.h"
#include "proto/gen/restore_cluster.h"

/* Adds the differences from `older` to the preview. The caller releases the result. The arena must
 * have no limit. */
struct access *restore_access_narrow(const struct access *older, const struct access *newest,
                                     struct arena *arena, struct restore_cluster_preview *preview);

#endif
