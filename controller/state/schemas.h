/* Reads the tables of the schema registry. The command change_schemas (apply_schemas.c) is their
 * only writer, and keeps these invariants:
 *
 * - An id never gets a second meaning, not even after its schema was deleted permanently.
 * - Every version has its schema.
 * - Every reference of a parsed schema names a version that exists.
 *
 * Only schemas_state, schemas_subject and schemas_global may be called below feature level 4. Results
 * live in the given arena, which must have no limit. Used only on the event loop. */
#ifndef FLOTILLA_CONTROLLER_STATE_SCHEMAS_H
#define FLOTILLA_CONTROLLER_STATE_SCHEMAS_H

#include "controller/state/store.h"
#include "proto/gen/schema_tables.h"

/* The compressed texts, metadata and references of all schemas. They have to fit into a backup. */
#define LIMIT_SCHEMAS_BYTES MIB(32)
/* Soft-deleted versions count. */
#define LIMIT_SCHEMA_VERSIONS 100000
/* Long enough for a topic's name followed by a record's. */
#define LIMIT_SUBJECT_BYTES 1024
/* The fewest ids that are skipped after a loss: ten times as many as the registry can hold. */
enum { LOST_IDS_MAX = 1000000 };

struct schemas_state {
    uint64_t revision; /* the index of the latest change; 0 if there was none */
    int64_t next_id;   /* above every id ever used; above INT32_MAX if none is left */
    int64_t schemas, versions, size_bytes;
};
struct schemas_state schemas_state(struct store *s);
/* Whether a new version needs AlterConfigs on its topic instead of Write. */
bool schemas_registration_is_restricted(struct store *s);

/* The first id that is safe if ids from `next_id` on may have been acknowledged and then lost. The
 * gap depends on the random number `chance`, so that two recoveries from one state do not meet. */
int64_t schemas_id_after_loss(int64_t next_id, uint64_t chance);
/* Whether the database is so close to the size limit of a backup that it should not grow. The size
 * differs between controllers, so no command may depend on it when it is applied. */
bool schemas_endanger_backup(struct store *s);
/* Whether all of the tables can be read in a few milliseconds. */
bool schemas_are_few(struct store *s);

/* ---- schemas ---- */

bool schemas_get(struct store *s, struct arena *a, int32_t id, struct stored_schema *out);
struct slice schemas_pack_text(struct arena *a, struct slice text);
struct slice schemas_text(struct arena *a, const struct stored_schema *schema);
/* Whether the schema's id means, or once meant, something else here. */
bool schemas_id_conflicts(struct store *s, const struct stored_schema *schema);
/* Whether the stored schema `id` has the same content as `schema`, whose own id does not count. */
bool schemas_has_content(struct store *s, int32_t id, struct stored_schema schema);

enum schema_key {
    SCHEMA_KEY_GUID,
    SCHEMA_KEY_TEXT_HASH,
    SCHEMA_KEY_FINGERPRINT,
    SCHEMA_KEY_NORMALIZED_FINGERPRINT,
};
/* The next id above `after_id` that has this value, or 0. Imports can give equal schemas several ids. */
int32_t schemas_find(struct store *s, enum schema_key key, struct uuid value, int32_t after_id);
/* The next id above `after_id`, or 0. */
int32_t schemas_next_id(struct store *s, int32_t after_id);
/* Replaces *cursor, which starts as zeros, with the next row. */
bool schemas_next_retired(struct store *s, struct retired_schema *cursor);

/* ---- versions ---- */

enum version_filter { VERSIONS_LIVE, VERSIONS_ALL };

/* In these three, out->subject is the given slice. */
bool schemas_version(struct store *s, struct slice subject, int32_t version,
                     struct stored_version *out);
/* The highest version that is not above `version`. */
bool schemas_version_at_most(struct store *s, struct slice subject, int32_t version,
                             enum version_filter filter, struct stored_version *out);
/* Prefers a live version, and then a higher one. */
bool schemas_version_with_id(struct store *s, struct slice subject, int32_t id,
                             struct stored_version *out);

/* Replaces *cursor, which starts as zeros, with the next row by subject and version. */
bool schemas_next_version(struct store *s, struct arena *a, struct stored_version *cursor);
/* The same among the versions that have the schema cursor->id. */
bool schemas_next_use(struct store *s, struct arena *a, struct stored_version *cursor);
/* The next id above `after_id` of a schema that refers to the version, or 0. */
int32_t schemas_next_referrer(struct store *s, const struct stored_version *target,
                              enum version_filter filter, int32_t after_id);
/* The id of a schema of another subject that refers to a version of this one, or 0. */
int32_t schemas_outside_referrer(struct store *s, struct slice subject, enum version_filter filter);

/* ---- subjects ---- */

/* Everything is unset for an unknown subject. */
struct stored_subject schemas_subject(struct store *s, struct slice subject);
/* The global settings. Their compatibility level is the one in force, also if none is stored. */
struct stored_subject schemas_global(struct store *s);
/* Replaces *cursor, which starts as zeros, with the next row. The global settings come first. */
bool schemas_next_subject(struct store *s, struct arena *a, struct stored_subject *cursor);

#endif
