/* Turns a lost cluster's metadata into the commands that recreate it, one at a time: settings, users,
 * ACLs, quotas and revocations first, so that no topic is ever unprotected, then the schemas, the
 * topics, and the purges of deleted topics.
 *
 * Every command may be repeated, so a new controller leader starts from a zeroed cursor. */
#ifndef FLOTILLA_CONTROLLER_RESTORE_RESTORE_COMMANDS_H
#define FLOTILLA_CONTROLLER_RESTORE_RESTORE_COMMANDS_H

#include "controller/plan/placement.h"
#include "controller/restore/restore_schemas.h"
#include "controller/restore/restore_source.h"
#include "proto/gen/metadata_commands.h"

struct restore_cursor {
    size_t table, row;
    struct restore_schemas_cursor schemas;
};

struct restore_target {
    struct store *store;
    struct placement_broker *brokers; /* each new topic is counted in */
    size_t brokers_n;
};

enum restore_next { RESTORE_COMMAND, RESTORE_BLOCKED, RESTORE_COMPLETE };

/* COMMAND: `out` is set, borrows from the source and the arena, and the cursor has advanced. BLOCKED: a
 * topic needs more brokers, and `why` says so. The arena must have no limit. */
enum restore_next restore_next_command(const struct restore_source *source,
                                       const struct restore_target *target,
                                       struct restore_cursor *cursor, struct arena *arena,
                                       struct metadata_command *out, struct err *why);
/* There must be enough usable brokers. The arena must have no limit. */
struct command_placement_array restore_place(const struct restore_target *target,
                                             struct arena *arena, const struct topic_row *row);
/* False, with the reason, if the registered or the online brokers are too few for the topic's replicas. */
bool restore_can_place(const struct source_topic *t, const struct restore_target *target,
                       struct err *why);

#endif
