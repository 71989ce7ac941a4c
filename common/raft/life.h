/* The bootstrap record of a new replica, for owners that create many directories at once. */
#ifndef FLOTILLA_COMMON_RAFT_LIFE_H
#define FLOTILLA_COMMON_RAFT_LIFE_H

#include "common/raft/replica.h"

/* Fills `out` as replica_create_folder would: for an initial voter with these members or, if
 * members_n is 0, for a replica that joins. `out` points into the returned buffer, which may be NULL
 * and which the caller releases. Any thread. */
struct buf *replica_birth(const struct rlog_id *id, const struct member *members, size_t members_n,
                          struct rlog_birth *out);

#endif
