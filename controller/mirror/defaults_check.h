/* Compares the topic defaults of a standby's source with those of this cluster's brokers. A topic that is
 * created after a switch gets the latter, and keeps them when it returns to the source.
 *
 * Owned by struct mirror_watch and used only on the event loop. Free it after the client has closed. */
#ifndef FLOTILLA_CONTROLLER_MIRROR_DEFAULTS_CHECK_H
#define FLOTILLA_CONTROLLER_MIRROR_DEFAULTS_CHECK_H

#include "controller/mirror/mirror_watch.h"

struct defaults_check *defaults_check_new(struct mirror_watch *w);
void defaults_check_free(struct defaults_check *c);
void defaults_check_step(struct defaults_check *c);
void defaults_check_list(const struct mirror_watch *w, struct mirror_inventory *inv);

#endif
