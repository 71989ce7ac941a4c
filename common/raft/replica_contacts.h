/* For callers that rely on replica_may_answer without asking again for each response. */
#ifndef FLOTILLA_RAFT_REPLICA_CONTACTS_H
#define FLOTILLA_RAFT_REPLICA_CONTACTS_H

#include <stdint.h>

struct replica;

/* When a leader's last contact with a majority will be an election timeout old (P3).
 * UINT64_MAX for a sole voter. */
uint64_t replica_majority_expires_ms(const struct replica *r);

#endif
