/* Tells the compactor how far the consumer groups have read a partition, so that it keeps the
 * tombstones that they still need. docs/internals/compaction.md has the design.
 *
 * Owned by struct broker and used only on the event loop. */
#ifndef FLOTILLA_BROKER_COORDINATOR_TOMBSTONE_READERS_H
#define FLOTILLA_BROKER_COORDINATOR_TOMBSTONE_READERS_H

#include "broker/coordinator/leader_channel.h"
#include "broker/partition/compactor.h"

struct tombstone_readers;

/* Makes itself the compactor's commit finder. */
struct tombstone_readers *tombstone_readers_new(struct env *env, const struct cluster *cluster,
                                                struct leader_channel *channel,
                                                struct compactor *compactor);
/* The compactor has stopped, and the channel has ended. */
void tombstone_readers_free(struct tombstone_readers *r);

#endif
