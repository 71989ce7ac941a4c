/* The items of a mirror's inventory that only the controller leader can see, because the description
 * has no other field for them. Private to controller/mirror. */
#ifndef FLOTILLA_CONTROLLER_MIRROR_SOURCE_ITEMS_H
#define FLOTILLA_CONTROLLER_MIRROR_SOURCE_ITEMS_H

#include "controller/mirror/mirror_watch.h"

/* Fills in `items` and `access_problem`. Returns false if the arena is full. */
bool source_items_describe(const struct mirror_watch *w, struct arena *a,
                           struct describe_mirrors_mirror *out);

#endif
