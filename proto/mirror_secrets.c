#include "proto/mirror_secrets.h"

bool mirror_source_has_secrets(const struct mirror_source *source)
{
    return source->password.n > 0 || source->key_pem.n > 0;
}

bool mirrors_withhold_secrets(struct stored_mirror_array *mirrors, struct arena *a)
{
    if (mirrors->n == 0) return true;
    struct stored_mirror *copies = arena_array(a, mirrors->n, sizeof *copies);
    if (copies == NULL) return false;
    for (uint32_t i = 0; i < mirrors->n; i++) {
        struct stored_mirror *m = &copies[i];
        *m = mirrors->at[i];
        m->are_secrets_withheld |= mirror_source_has_secrets(&m->source);
        m->source.password = m->source.key_pem = slice_of_text("");
    }
    mirrors->at = copies;
    return true;
}
