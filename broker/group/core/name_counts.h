/* A multiset of names. A group uses it to know in constant time how many of its members offer a
 * protocol or prefer an assignor.
 *
 * A zeroed struct is empty. Names are copied. */
#ifndef FLOTILLA_BROKER_GROUP_CORE_NAME_COUNTS_H
#define FLOTILLA_BROKER_GROUP_CORE_NAME_COUNTS_H

#include <stdint.h>

#include "common/base/slice.h"

struct name_counts {
    /* private */
    struct name_count *table;
};

void name_counts_add(struct name_counts *counts, struct slice name);
/* The name must have been added. */
void name_counts_remove(struct name_counts *counts, struct slice name);
uint32_t name_counts_get(const struct name_counts *counts, struct slice name);
void name_counts_each(const struct name_counts *counts, void (*each)(void *arg, struct slice name),
                      void *arg);
void name_counts_close(struct name_counts *counts);

#endif
