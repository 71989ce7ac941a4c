/* Changes the tables of the schema registry (schemas.h). Private to controller/state. */
#ifndef FLOTILLA_CONTROLLER_STATE_APPLY_SCHEMAS_H
#define FLOTILLA_CONTROLLER_STATE_APPLY_SCHEMAS_H

#include "controller/state/applying.h"

/* Rejects with STATUS_FENCED if the checked revision is outdated, STATUS_CONFLICT if an id, a GUID
 * or a version would get a second meaning, STATUS_BUSY if a deleted version is referenced,
 * STATUS_TOO_BIG if the registry is full, and STATUS_INVALID otherwise. */
void apply_change_schemas(struct applying *a, const struct metadata_command_change_schemas *x);

/* Within the transaction of a recovery or a command: see schemas_id_after_loss. */
void schemas_skip_lost_ids(struct store *s, uint64_t chance);
/* Stores the global compatibility level that is in force, before an upgrade changes the default. */
void schemas_keep_compatibility(struct store *s);

#endif
