/* Chooses the processes that a controller keeps links to: the other controllers always, and the
 * brokers while it leads. Used only on the event loop. */
#ifndef FLOTILLA_CONTROLLER_CONTEXT_PEERS_H
#define FLOTILLA_CONTROLLER_CONTEXT_PEERS_H

#include "controller/context/context.h"

/* Updates the links later in this event-loop iteration. */
void controller_update_peers(struct controller *c);

/* A link to this address is kept from controller_meet to controller_part; see api/admin_nodes. */
struct candidate {
    struct process_id process;
    struct env_address at;
    void (*on_greeted)(struct candidate *x, const struct greeting *theirs);
    void (*on_end)(struct candidate *x); /* parted: this controller leads no more, or stops */
    /* private */
    struct list node;
};
void controller_meet(struct controller *c, struct candidate *x);
void controller_part(struct controller *c, struct candidate *x);
/* Drops every joining controller and calls its on_end. */
void controller_end_candidates(struct controller *c);

#endif
