#include "proto/mirror_secrets.h"

bool mirror_registry_has_secrets(const struct mirror_registry *registry)
{
    return registry != NULL && registry->credentials.n > 0;
}

bool mirror_source_has_secrets(const struct mirror_source *source)
{
    return source->password.n > 0 || source->key_pem.n > 0 ||
           mirror_registry_has_secrets(source->registry);
}

/* Brokers keep these only for a restore of the controllers, and copy records without them. */
static bool withhold_registry_secrets(struct mirror_source *source, struct arena *a)
{
    if (!mirror_registry_has_secrets(source->registry)) return true;
    struct mirror_registry *copy = arena_alloc(a, sizeof *copy);
    if (copy == NULL) return false;
    *copy = *source->registry;
    copy->credentials = slice_of_text("");
    source->registry = copy;
    return true;
}

bool mirrors_withhold_secrets(struct stored_mirror_array *mirrors, struct arena *a)
{
    if (mirrors->n == 0) return true;
    struct stored_mirror *copies = arena_array(a, mirrors->n, sizeof *copies);
    if (copies == NULL) return false;
    for (uint32_t i = 0; i < mirrors->n; i++) {
        struct stored_mirror *m = &copies[i];
        *m = mirrors->at[i];
        if (!withhold_registry_secrets(&m->source, a)) return false;
        m->are_secrets_withheld |= mirror_source_has_secrets(&m->source);
        m->source.password = m->source.key_pem = slice_of_text("");
    }
    mirrors->at = copies;
    return true;
}
