/* nearest -- the replica that a reader should read from: in its own rack, if it says where it stands
 * (client.rack, KIP-392). Whoever sets that wishes it: there is no other switch. */
#ifndef FLOTILLA_BROKER_HANDLERS_NEAREST_H
#define FLOTILLA_BROKER_HANDLERS_NEAREST_H

#include "broker/handlers/target.h"

/* The node id of a broker in that rack whose replica is in sync and has all below the offset, and that has
 * the listener on which the reader came. -1: the leader, which is here, serves it: it is in that rack, or
 * nobody else. */
int32_t nearest_replica(const struct broker *b, const struct target *t, struct slice rack,
                        const char *listener, uint64_t offset);

#endif
