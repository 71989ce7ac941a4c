/* Remembers which HTTP listener of a process was last at a limit of its connections, for the problem
 * listener_full. Embedded in struct node, and used from any thread. */
#ifndef FLOTILLA_NET_LISTENER_LIMIT_H
#define FLOTILLA_NET_LISTENER_LIMIT_H

#include <stdatomic.h>

#include "common/env/env.h"

/* For how long a listener counts as full afterwards. */
enum { LISTENER_FULL_S = 60 };

struct listener_limit {
    _Atomic(const char *) listener;
    atomic_uint_fast64_t until_us;
};

/* `listener` is static. */
static inline void listener_limit_note(struct listener_limit *l, struct env *env,
                                       const char *listener)
{
    atomic_store(&l->listener, listener);
    atomic_store(&l->until_us, env_clock_us(env) + LISTENER_FULL_S * UINT64_C(1000000));
}

#endif
