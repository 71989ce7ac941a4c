/* waits -- requests that are answered when something has come true: a topic's replicas run, a name is
 * free. Looked at after each comparison of the reconciler and each change of the metadata. */
#ifndef FLOTILLA_CONTROLLER_API_WAITS_H
#define FLOTILLA_CONTROLLER_API_WAITS_H

#include "controller/context/context.h"

struct wait {
    bool (*is_over)(struct wait *w);
    /* Exactly once, never from inside wait_start. OK; TIMED_OUT; NOT_LEADER: this controller leads
     * no more, or stops. */
    void (*cb)(struct wait *w, enum status result);
    struct controller *controller;
    /* private */
    struct env_timer deadline;
    struct list node;
};

/* The first election of a new raft group is anybody's: so that leaders are spread as the placement
 * intends, the preferred ones take over before the topic is announced as ready. */
enum { WAITS_PREFER_MS = 3000 };

void wait_start(struct controller *c, struct wait *w, uint64_t timeout_ms);

#endif
