/* Cluster upgrades on the leading controller: which feature levels the processes support, and
 * raising the cluster's level (admin_feature_level in admin_command.h). */
#ifndef FLOTILLA_CONTROLLER_API_UPGRADE_H
#define FLOTILLA_CONTROLLER_API_UPGRADE_H

#include "controller/context/context.h"
#include "proto/gen/cluster_status.h"

/* Lists every controller and broker of the metadata, and the level history. The result is allocated
 * in the arena; NULL means that the arena is full. */
struct cluster_status_upgrade *upgrade_describe(struct controller *c, struct arena *arena);
/* Since when this controller's program has been able to raise the level, by the wall clock. It is 0 at
 * the newest level. */
int64_t upgrade_pending_since_ms(struct controller *c);
/* Builds the command that sets the level. To raise it, every process must be connected and support
 * it. Otherwise `obstacle`, in the arena or static, names them, and the result is
 * UNSUPPORTED_VERSION, or NOT_READY while brokers may still be looking for a new leader, or
 * NO_MEMORY. */
enum status upgrade_prepare(struct controller *c, struct arena *arena, int32_t level,
                            struct metadata_command *out, const char **obstacle);

#endif
