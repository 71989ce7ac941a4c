/* Finds out whether the source's built-in registry has schemas that the mirror neither copies nor excludes.
 * Another registry keeps its schemas in a topic, which is copied like any other.
 *
 * Owned by struct mirror_watch and used only on the event loop. Free it after the client has closed. */
#ifndef FLOTILLA_CONTROLLER_MIRROR_REGISTRY_CHECK_H
#define FLOTILLA_CONTROLLER_MIRROR_REGISTRY_CHECK_H

#include "controller/mirror/mirror_watch.h"

struct registry_check *registry_check_new(struct mirror_watch *w);
void registry_check_free(struct registry_check *c);
void registry_check_step(struct registry_check *c);
void registry_check_list(const struct mirror_watch *w, struct mirror_inventory *inv);

#endif
