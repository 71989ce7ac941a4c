/* Lists the SCRAM users of a mirror's source every 30 s. A password cannot be read from a cluster, so
 * the inventory can only name the users that are missing here, those whose access keys differ, and
 * on a standby those that the source has deleted.
 *
 * A part of a watch (mirror_watch.h), and private to controller/mirror. */
#ifndef FLOTILLA_CONTROLLER_MIRROR_USER_CHECK_H
#define FLOTILLA_CONTROLLER_MIRROR_USER_CHECK_H

#include "controller/mirror/mirror_watch.h"

struct user_check *user_check_new(struct mirror_watch *w);
void user_check_step(struct user_check *c);
void user_check_list(const struct mirror_watch *w, struct mirror_inventory *inv);
void user_check_free(struct user_check *c);

#endif
