/* Keeps the durable ends in the hard state file current between votes. Event loop only. */
#ifndef FLOTILLA_STORAGE_HARD_STATE_ENDS_H
#define FLOTILLA_STORAGE_HARD_STATE_ENDS_H

#include "common/storage/hard_state.h"

/* The durable end of a replica whose leader has contradicted a committed entry. No log reaches it,
 * so earlier releases keep the replica stopped too. */
#define HARD_STATE_END_DIVERGED (HARD_STATE_END_UNKNOWN - 1)

/* Raises a replica's durable end with the next round, which the caller does not await. It has no
 * effect while the file grows, so the caller repeats it. */
void hard_state_raise_end(struct hard_state *hs, uint64_t raft_group, uint64_t replica_id,
                          uint64_t durable_end);

#endif
