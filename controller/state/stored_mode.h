/* The cluster's authorization mode, as rows among the cluster's settings. Feature level 8.
 *
 * A change of the mode is also a change of the access tables (common/security/access.h). The mode
 * therefore reaches each node, and its disk, in the same step as the ACLs. */
#ifndef FLOTILLA_CONTROLLER_STATE_STORED_MODE_H
#define FLOTILLA_CONTROLLER_STATE_STORED_MODE_H

#include "common/base/arena.h"
#include "common/security/authorizer.h"

/* The name of the mode. Without the row, the mode is off. */
#define STORED_MODE_ROW "authorization"
/* The wall-clock time since which enforced ACLs can be evaded. No client can set it. */
#define STORED_MODE_GAP_ROW "_authorization.gap.since.ms"
/* A broker's shared options (common/config/shared_options.h), which a restore compares with its own. */
#define STORED_MODE_OPTIONS_ROW "_authorization.options"
/* The result of common/config/options_in_force.h. It travels with the ACLs, as the mode does. */
#define STORED_MODE_IN_FORCE_ROW "_authorization.in.force"

struct store;

enum authorizer_mode stored_mode(struct store *s);
/* 0 if there is no gap. */
int64_t stored_mode_gap_since_ms(struct store *s);
/* Empty without the row. The arena must have no limit. */
struct slice stored_mode_options(struct store *s, struct arena *a);
struct slice stored_mode_in_force(struct store *s, struct arena *a);
bool stored_mode_owns_row(const char *name);

#endif
