/* Accounts for the source's staging topics that have no copy, and that the operator has not excluded.
 * A topic that is promoted without its staging topic leaves its pending messages behind.
 *
 * Owned by struct mirror_watch and used only on the event loop. Free it after the client has closed. */
#ifndef FLOTILLA_CONTROLLER_MIRROR_STAGING_CHECK_H
#define FLOTILLA_CONTROLLER_MIRROR_STAGING_CHECK_H

#include "controller/inventory/mirror_inventory.h"
#include "controller/mirror/mirror_watch.h"

struct staging_check *staging_check_new(struct mirror_watch *w);
void staging_check_free(struct staging_check *c);
void staging_check_step(struct staging_check *c);
/* Whether it is a staging topic without a copy, whose target is known and selected. */
bool staging_check_is_needed(const struct mirror_watch *w, const struct kafka_topic *source);
/* For a topic that is not selected. Adds an item if its messages may belong to a selected topic. */
bool staging_check_list(const struct mirror_watch *w, const struct kafka_topic *source,
                        struct mirror_inventory *inv);
/* Whether such a staging topic may deliver to a topic that is being promoted. */
bool staging_check_holds_back(const struct mirror_watch *w, struct err *why);

#endif
