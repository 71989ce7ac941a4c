/* A controller rejects a user that every broker locks out, as if its own `deny_principals` listed it.
 * Otherwise that user could still administer the cluster on a controller's port.
 *
 * Every controller has the lists from its own links to the brokers (common/config/shared_options.h), so
 * this needs no leader. One broker's list is not enough, because one file must not lock the
 * administrators out of the controllers. Used only on the event loop. */
#ifndef FLOTILLA_NODE_BROKER_LOCKOUT_H
#define FLOTILLA_NODE_BROKER_LOCKOUT_H

#include "common/node/node.h"

/* Consults the connected brokers. While none is connected, their last reports apply. */
bool broker_lockout_binds(const struct node *controller, const struct principal *principal);

#endif
