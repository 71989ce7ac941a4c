/* reserve -- room for a start on a disk that has none: a file in the data folder that holds nothing. A
 * start writes identity and hard states anew, and whoever restarts a process because its disk is full
 * wants to delete topics then, which is written down, too. So is a deletion at a broker that runs.
 * life    reserve_open: made in the background whenever it is missing and there is room -> reserve_close, after
 *         which on_closed comes once. reserve_give_up (blocking, with the folder locked) at any time
 * owner   struct node; loop thread */
#ifndef FLOTILLA_IDENTITY_RESERVE_H
#define FLOTILLA_IDENTITY_RESERVE_H

#include "common/env/env.h"

struct reserve {
    /* private */
    struct env *env;
    const char *folder;
    struct env_timer look;
    struct env_job job;
    bool is_running, is_made;
    void (*on_closed)(void *arg);
    void *arg;
    struct env_deferred closed;
};

/* False: the disk has room, or there is no reserve. */
bool reserve_give_up(struct env *env, const char *folder);
/* `folder` outlives it. */
void reserve_open(struct reserve *r, struct env *env, const char *folder);
void reserve_close(struct reserve *r, void (*on_closed)(void *arg), void *arg);

#endif
