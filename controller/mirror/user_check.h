/* Keeps a mirror's users, access keys and revoked certificates in step with its source, and reports
 * where this cluster admits a caller that the source does not. user_plan.h has the decisions.
 *
 * A part of a watch (mirror_watch.h), and private to controller/mirror. */
#ifndef FLOTILLA_CONTROLLER_MIRROR_USER_CHECK_H
#define FLOTILLA_CONTROLLER_MIRROR_USER_CHECK_H

#include "controller/mirror/mirror_watch.h"

struct user_check *user_check_new(struct mirror_watch *w);
void user_check_step(struct user_check *c);
void user_check_list(const struct mirror_watch *w, struct mirror_inventory *inv);
/* Whether a confirmed promotion has to wait for another round. */
bool user_check_holds_back(const struct mirror_watch *w);
/* Whether the source is a Flotilla that has not told its access options. */
bool user_check_lacks_options(const struct mirror_watch *w);
void user_check_free(struct user_check *c);

#endif
