/* Proposes a change of a queue's settings, so that each change of a subscription in it applies from
 * offsets on. Every client's request passes here, so none needs to wait for a backlog:
 *
 * 1. Ask the leaders of each affected topic for their ends. Every record that was acknowledged before the
 *    request lies below them.
 * 2. Write those offsets into the change (common/config/subscriptions.h), and propose it.
 * 3. Wait until the leaders know of it, so that they apply it to every record that follows the response.
 *
 * If a partition has no leader in step 1, the request fails and changes nothing. Step 3 ends after a few
 * seconds in any case, because the change is stored.
 *
 * Used only on the event loop. It lives in the request's arena. */
#ifndef FLOTILLA_CONTROLLER_API_SUBSCRIPTION_BOUNDS_H
#define FLOTILLA_CONTROLLER_API_SUBSCRIPTION_BOUNDS_H

#include "controller/api/admin.h"

/* Returns false, and does nothing, if the command changes no subscription. Otherwise on_done runs exactly
 * once, maybe from inside. The command's entries must be in the request's arena. */
bool subscription_bounds_propose(struct admin_call *c,
                                 const struct metadata_command_set_topic_configs *command,
                                 void (*on_done)(void *arg, struct admin_outcome outcome),
                                 void *arg);

#endif
