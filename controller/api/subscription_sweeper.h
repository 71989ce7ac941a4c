/* Removes from the metadata what subscriptions no longer need:
 *
 * - A subscription that has ended, once its backlog is forwarded.
 * - The earlier periods of any other, once their records are forwarded and they are an hour old. Mirrors
 *   and backups copy the progress later than the setting, so a failover or a restore may still need them.
 * - The notes of losses (stored_subscriptions.h), after a day.
 *
 * It also stores such a note for each loss that a broker reports, including those of share groups.
 *
 * It keeps no state that a new leader would miss. Owned by struct controller, and used only on the event
 * loop. */
#ifndef FLOTILLA_CONTROLLER_API_SUBSCRIPTION_SWEEPER_H
#define FLOTILLA_CONTROLLER_API_SUBSCRIPTION_SWEEPER_H

#include "controller/context/context.h"

struct subscription_sweeper *subscription_sweeper_new(struct controller *c);
/* After the controller's calls and commands have ended. Accepts NULL. */
void subscription_sweeper_free(struct subscription_sweeper *take_s);
/* Call it when the metadata has changed, and when this controller begins to lead. */
void subscription_sweeper_poke(struct subscription_sweeper *s);
/* Call it before the sessions take the heartbeat. */
void subscription_sweeper_note_heartbeat(struct subscription_sweeper *s,
                                         const struct broker_heartbeat_request *q);
/* False if the metadata surely has no note of a loss. */
bool subscription_sweeper_may_have_losses(const struct subscription_sweeper *s);

#endif
