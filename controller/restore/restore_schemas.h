/* Turns the schema registry in a lost cluster's backup into commands. Each one is small, so that
 * applying many at once does not stall the event loop, and may be repeated. */
#ifndef FLOTILLA_CONTROLLER_RESTORE_RESTORE_SCHEMAS_H
#define FLOTILLA_CONTROLLER_RESTORE_RESTORE_SCHEMAS_H

#include "controller/state/schemas.h"
#include "proto/gen/metadata_commands.h"

/* The last row that was turned into a command. It starts as zeros, and can be copied. */
struct restore_schemas_cursor {
    size_t table;
    int32_t number; /* an id or a version */
    bool has_subject;
    char subject[LIMIT_SUBJECT_BYTES + 1];
};

/* Returns false when nothing is left. The command is in the arena, which must have no limit. */
bool restore_schemas_next(struct store *backup, struct restore_schemas_cursor *cursor,
                          struct arena *arena, struct metadata_command_change_schemas *out);

#endif
