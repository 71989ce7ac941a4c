/* Reads the aliases of the schema registry. An alias is another name for a subject, its target, and
 * hides any versions of its own. The target is not resolved again, so aliases cannot loop.
 *
 * There are none below feature level 5. Results live in the given arena, which must have no limit.
 * Used only on the event loop. */
#ifndef FLOTILLA_CONTROLLER_STATE_SCHEMA_ALIASES_H
#define FLOTILLA_CONTROLLER_STATE_SCHEMA_ALIASES_H

#include "controller/state/schemas.h"

/* A permission check may read all aliases of one subject. */
#define LIMIT_SCHEMA_ALIASES 10000

/* The null slice if the subject is no alias. */
struct slice schema_alias_target(struct store *s, struct arena *a, struct slice subject);
/* Replaces *cursor, which starts as zeros, with the next alias by name. */
bool schema_alias_next(struct store *s, struct arena *a, struct stored_alias *cursor);
/* The same among the aliases of cursor->target. */
bool schema_alias_next_of_target(struct store *s, struct arena *a, struct stored_alias *cursor);

#endif
