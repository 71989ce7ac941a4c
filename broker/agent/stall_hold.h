/* Makes client requests wait after a stall of the event loop, until the broker knows what happened
 * meanwhile. They are then served in their order. Rejecting them would drop records with acks=0 and
 * reorder those of a producer without idempotence. Serving them at once could write to a topic that
 * was deleted during the stall.
 *
 * Owned by struct broker, freed after its client has closed, and used only on the event loop. */
#ifndef FLOTILLA_BROKER_AGENT_STALL_HOLD_H
#define FLOTILLA_BROKER_AGENT_STALL_HOLD_H

#include "broker/metadata/cluster.h"
#include "common/net/connection.h"
#include "common/raft/stall.h"
#include "common/rpc/client.h"

struct stall_hold;

struct stall_hold *stall_hold_new(struct env *env, const struct host *host,
                                  const struct cluster *cluster, struct client *client);
void stall_hold_free(struct stall_hold *s);
struct request_hold stall_hold_for_listener(struct stall_hold *s);

#endif
