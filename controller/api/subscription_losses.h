/* Reports the notes of what subscriptions and share groups have missed (stored_subscriptions.h) in the
 * status. A broker's own report ends when it restarts, and a deleted topic has no broker. */
#ifndef FLOTILLA_CONTROLLER_API_SUBSCRIPTION_LOSSES_H
#define FLOTILLA_CONTROLLER_API_SUBSCRIPTION_LOSSES_H

#include "common/health/problems.h"
#include "controller/context/context.h"
#include "proto/gen/cluster_status.h"

/* `s` has the brokers' reports, which it does not repeat. The findings go to `own`. Returns false if the
 * arena is full. */
bool subscription_losses_report(struct controller *c, struct cluster_status_response *s,
                                struct problems *own);

#endif
