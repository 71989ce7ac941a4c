/* Decides whether a replica has caught up with its Raft group since its process started, so that
 * another member may stop. It uses only what the replica itself has seen of its leader.
 *
 * The caller owns a zeroed struct for each replica, and polls it on the event loop. */
#ifndef FLOTILLA_RAFT_CATCH_UP_H
#define FLOTILLA_RAFT_CATCH_UP_H

#include <stdbool.h>
#include <stdint.h>

struct replica;

struct catch_up {
    /* The first commit index of a leader that a poll saw, or 0. Under load a follower never has the
     * current one, so it needs a goal that does not move. */
    uint64_t goal_index;
};

/* Returns NULL if the replica has caught up, or else a phrase such as "has no leader". `r` may be
 * NULL. */
const char *catch_up_poll(struct catch_up *c, const struct replica *r);
/* Whether the replica is a voter in its own configuration. */
bool catch_up_is_voter(const struct replica *r);

#endif
