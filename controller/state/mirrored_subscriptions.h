/* Keeps the two ends of a copied subscription together when a mirror is promoted.
 *
 * A queue that became writable before its topic would miss what the source forwards from then on. A
 * topic that did so before its queue would forward into a copy, while the source's queue starves. */
#ifndef FLOTILLA_CONTROLLER_STATE_MIRRORED_SUBSCRIPTIONS_H
#define FLOTILLA_CONTROLLER_STATE_MIRRORED_SUBSCRIPTIONS_H

#include "controller/state/store.h"
#include "proto/gen/metadata_commands.h"

struct applying;

/* Whether both ends of a subscription that the mirror copies would be in different phases after the
 * step, or are so now if it is NULL. `why` then names them. */
bool mirrored_subscriptions_are_split(struct store *s, struct slice mirror,
                                      const struct metadata_command_steer_mirror *step,
                                      struct err *why);
/* For a queue that stops being a copy. It loses the subscriptions to topics that no mirror has brought,
 * because a namesake here would feed it with its whole log. */
void mirrored_subscriptions_release(struct applying *a, struct uuid queue_id);

#endif
