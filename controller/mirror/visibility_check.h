/* Finds out whether the source shows all its groups to the mirror's user. It hides some in silence from
 * a user without Describe on the cluster.
 *
 * Owned by struct mirror_watch and used only on the event loop. Free it after the client has closed. */
#ifndef FLOTILLA_CONTROLLER_MIRROR_VISIBILITY_CHECK_H
#define FLOTILLA_CONTROLLER_MIRROR_VISIBILITY_CHECK_H

#include "controller/inventory/mirror_inventory.h"
#include "controller/mirror/mirror_watch.h"

struct visibility_check *visibility_check_new(struct mirror_watch *w);
void visibility_check_free(struct visibility_check *c);
void visibility_check_step(struct visibility_check *c);
void visibility_check_list(const struct mirror_watch *w, struct mirror_inventory *inv);

#endif
