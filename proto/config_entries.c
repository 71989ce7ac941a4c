#include "proto/config_entries.h"

struct slice config_entries_value(const struct config_entry_array *entries, const char *name)
{
    for (uint32_t i = 0; i < entries->n; i++)
        if (slice_equal_text(entries->at[i].name, name)) return entries->at[i].value;
    return SLICE_NULL;
}

void config_entries_add_change(struct config_entry_array *changes, const char *name,
                               struct slice before, struct slice after)
{
    if (slice_is_null(before) != slice_is_null(after) || !slice_equal(before, after))
        changes->at[changes->n++] = (struct config_entry){ slice_of_text(name), after };
}
