/* Tells a running controller that it has missed a change of the users, ACLs or revocations. It cannot
 * copy them from a broker, so it withholds its own until its replica has caught up.
 *
 * Owned by struct controller and used only on the event loop. */
#ifndef FLOTILLA_CONTROLLER_CONTEXT_PEER_ACCESS_H
#define FLOTILLA_CONTROLLER_CONTEXT_PEER_ACCESS_H

#include "common/env/env.h"

struct controller;

struct peer_access {
    /* The newest version of the access tables that a peer has stated since this controller was last
     * current. */
    uint64_t version;
    /* private */
    void (*review)(struct controller *c);
    struct env_timer timer;
    bool is_stopped;
};

/* `review` is called every second, and when the version has risen. */
void peer_access_start(struct controller *c, void (*review)(struct controller *c));
/* Running calls end with the links. */
void peer_access_stop(struct controller *c);

#endif
