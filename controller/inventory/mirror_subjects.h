/* Which schemas of a Flotilla's built-in registry a mirror's records may need. The controllers and the
 * command line decide with these pure functions. */
#ifndef FLOTILLA_CONTROLLER_INVENTORY_MIRROR_SUBJECTS_H
#define FLOTILLA_CONTROLLER_INVENTORY_MIRROR_SUBJECTS_H

#include "common/base/err.h"
#include "proto/gen/api_versions.h"
#include "proto/gen/mirror_tables.h"
#include "proto/gen/schema_registry.h"

/* Other registries keep their schemas in this topic, so excluding it leaves the schemas out. */
#define MIRROR_SCHEMAS_TOPIC "_schemas"

bool mirror_excludes_schemas(const struct mirror_selection *s);

/* Another server closes the connection at a request for the subjects, so ask for its features first. */
bool mirror_features_have_registry(const struct api_versions_response *a);

struct schema_registry_request mirror_subjects_request(void);
/* Whether the response to that request has a subject that a selected topic may use. `found` then
 * names it. */
bool mirror_subjects_find(const struct mirror_selection *s,
                          const struct schema_registry_response *a, struct err *found);

#endif
