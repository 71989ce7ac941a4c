/* Counts the reads and jobs that share groups have in flight, so that a broker that stops can
 * wait for them. Owned by struct share_service; event loop only. */
#ifndef FLOTILLA_BROKER_SHARE_SHARE_JOBS_H
#define FLOTILLA_BROKER_SHARE_SHARE_JOBS_H

#include "common/env/env.h"

struct share_jobs {
    struct env *env;
    size_t running;
    void (*on_idle)(struct env_deferred *d); /* NULL until the broker stops */
    struct env_deferred idle;
};

static inline void share_jobs_begin(struct share_jobs *jobs)
{
    jobs->running++;
}

static inline void share_jobs_end(struct share_jobs *jobs)
{
    ASSERT(jobs->running > 0);
    if (--jobs->running == 0 && jobs->on_idle != NULL)
        env_defer(jobs->env, &jobs->idle, jobs->on_idle);
}

#endif
