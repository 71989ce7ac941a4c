/* Finds uploads of records that the partition's log does not have, as after a start from snapshots.
 * New objects must not share a generation with those, because a restore could not tell them apart.
 *
 * Embedded in a tiering leader, which searches once, before it proposes its first object.
 * Used only on the event loop. */
#ifndef FLOTILLA_BROKER_TIERING_LOST_UPLOADS_H
#define FLOTILLA_BROKER_TIERING_LOST_UPLOADS_H

#include "common/remote/remote_key.h"

struct tiered_partition;

enum lost_uploads_state { LOST_UPLOADS_UNKNOWN, LOST_UPLOADS_FOUND, LOST_UPLOADS_NONE };

struct lost_uploads {
    struct tiered_partition *tp;
    enum lost_uploads_state state;
    bool
        has_own_orphans; /* otherwise, an unknown object of this term is from an earlier use of it */
    /* The search has ended. After a failure, the state is still unknown. */
    void (*cb)(struct lost_uploads *u, const struct bucket_result *result);
    struct bucket_request request; /* bucket_cancel ends the search without a callback */
};

void lost_uploads_search(struct lost_uploads *u);
/* Whether a listed key is such an upload. To a deposed leader, those of its successor are too. */
bool lost_uploads_include(const struct lost_uploads *u, const struct remote_key *key);

#endif
