/* Collects the texts of everything that a schema refers to, for the helper. Event loop only. */
#ifndef FLOTILLA_CONTROLLER_REGISTRY_BUNDLE_H
#define FLOTILLA_CONTROLLER_REGISTRY_BUNDLE_H

#include "controller/decode/schema_check.h"
#include "controller/state/schemas.h"

/* Uses the type and the references of `schema`, which need not be stored. The whole bundle, also a
 * copy of `text`, is in the arena. Fails with STATUS_NOT_FOUND, STATUS_INVALID or STATUS_TOO_BIG. */
enum status bundle_load(struct store *s, struct arena *a, const struct stored_schema *schema,
                        struct slice text, struct schema_bundle *out, struct err *err);
/* False if the direct and indirect references give one name two different schemas. */
bool bundle_is_unambiguous(struct store *s, const struct stored_schema *schema, struct err *err);

#endif
