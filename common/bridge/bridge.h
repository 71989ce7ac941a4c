/* Lets an HTTP thread run an asynchronous operation on the event loop and wait for it.
 *
 * Each HTTP site owns one. bridge_run is for the HTTP threads; everything else runs on the loop. */
#ifndef FLOTILLA_BRIDGE_BRIDGE_H
#define FLOTILLA_BRIDGE_BRIDGE_H

#include <pthread.h>
#include <semaphore.h>

#include "common/env/env.h"

struct bridge;

/* Embedded in the operation, which usually lives on the waiting thread's stack. */
struct bridge_call {
    /* Must lead to one call of bridge_finish, at once or later. */
    void (*start)(struct bridge_call *call);
    /* Asks a started call to finish soon, but not from inside. May be NULL. */
    void (*abandon)(struct bridge_call *call);
    /* private */
    struct list node;
    sem_t finished;
    bool is_rejected;
};

struct bridge *bridge_new(struct env *env);
/* Rejects the calls that have not started and all later ones, and abandons the others. */
void bridge_stop(struct bridge *b);
/* No thread may use it any more. */
void bridge_free(struct bridge *b);

/* Blocks until the call has finished. Returns false if it was rejected. */
bool bridge_run(struct bridge *b, struct bridge_call *call);
/* The call's memory may be gone as soon as this is called. */
void bridge_finish(struct bridge_call *call);

#endif
