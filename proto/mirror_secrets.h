/* Removes the secrets of mirrors from an image whose receiver may not have them. */
#ifndef FLOTILLA_PROTO_MIRROR_SECRETS_H
#define FLOTILLA_PROTO_MIRROR_SECRETS_H

#include "proto/gen/mirror_tables.h"

/* Points `mirrors` at a copy in the arena that has no secrets. Returns false if the arena is full. */
bool mirrors_withhold_secrets(struct stored_mirror_array *mirrors, struct arena *a);
bool mirror_registry_has_secrets(const struct mirror_registry *registry); /* accepts NULL */
bool mirror_source_has_secrets(const struct mirror_source *source);

#endif
