/* Lists of settings as the metadata stores them. Nothing here has effects. */
#ifndef FLOTILLA_PROTO_CONFIG_ENTRIES_H
#define FLOTILLA_PROTO_CONFIG_ENTRIES_H

#include "proto/gen/control_common.h"

/* Null if there is no such entry. */
struct slice config_entries_value(const struct config_entry_array *entries, const char *name);
/* Appends the entry that turns `before` into `after`, unless they are equal. Null means not set. The
 * list has room for it. */
void config_entries_add_change(struct config_entry_array *changes, const char *name,
                               struct slice before, struct slice after);

#endif
