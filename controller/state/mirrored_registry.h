/* The built-in schema registry while a mirror copies another into it.
 *
 * At most one mirror does so at a time, and clients cannot change the registry meanwhile. The command
 * that ends the copying also moves the next id past those that the source may still give out. */
#ifndef FLOTILLA_CONTROLLER_STATE_MIRRORED_REGISTRY_H
#define FLOTILLA_CONTROLLER_STATE_MIRRORED_REGISTRY_H

#include "controller/state/store.h"
#include "proto/gen/mirror_tables.h"

struct applying;

/* After a promotion, new ids start so far above the source's highest. */
enum { PROMOTION_ID_GAP = 10000 };

bool mirror_copies_schemas(const struct stored_mirror *m);
/* The source_version of the mirror that copies schemas, or 0 if none does. `why` gets a sentence
 * for a client whose change is refused. */
uint64_t mirrored_registry_source(struct store *s, struct err *why);
/* What a mirror that starts to copy now gets as its first_copied_id. */
int64_t mirrored_registry_first_id(struct store *s, bool is_reverse);
/* Whether a mirror copies schemas, and its source may have given out this id or GUID since the
 * last copy. The one that a request does not name is zero. */
bool mirrored_registry_expects(struct store *s, int32_t id, struct uuid guid);

/* ---- for the commands ---- */

/* For a mirror that copies no schemas. Its records may still name ids of the source's registry,
 * which must not get another meaning here. */
void mirrored_registry_avoid_source_ids(struct applying *a);

/* Rejects the command if the mirror cannot start to copy schemas. */
void mirrored_registry_begin(struct applying *a, struct stored_mirror *m);

enum copy_end {
    COPY_END_COMPLETE, /* a promotion, which has just read the source */
    COPY_END_ABRUPT,   /* the source may have ids that were never seen here */
};
/* `m` is the mirror before the change. */
void mirrored_registry_end(struct applying *a, const struct stored_mirror *m, enum copy_end how);

#endif
