/* What a host needs from its owner because the nodes may run from snapshots. Event loop only. */
#ifndef FLOTILLA_RAFT_HOST_RESTORE_H
#define FLOTILLA_RAFT_HOST_RESTORE_H

#include "common/raft/host.h"

/* Committed offsets, forwarding and tiering take such a leap for a forced recovery. The margin is
 * for the elections since the process started. */
enum { RESTORE_SKIPPED_TERMS = REFOUND_TERMS_MISSED_MAX * 12 / 10 };

/* Moves each replica from before this process that many terms beyond the one at its start. */
void host_skip_terms(struct host *h);
/* host_receive with the sender's incarnation id, which shows a term that is led a second time. */
enum status host_receive_from(struct host *h, struct process_id from, uint64_t incarnation,
                              struct piece frame);

struct replica;
/* Reopens the replica in this term, unless it has reached it. A leader thus resigns, and the group
 * elects one in a later term. The step must be one that the other replicas accept (guard.c). */
void replica_raise_term(struct replica *r, uint32_t term);

#endif
