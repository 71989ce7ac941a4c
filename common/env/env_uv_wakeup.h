/* Lets another thread make the event loop run a callback. Created and freed on the loop's thread. */
#ifndef FLOTILLA_ENV_ENV_UV_WAKEUP_H
#define FLOTILLA_ENV_ENV_UV_WAKEUP_H

#include "common/env/env.h"

struct env_uv_wakeup;

/* `env` comes from env_uv_env. */
struct env_uv_wakeup *env_uv_wakeup_new(struct env *env, void (*cb)(void *arg), void *arg);
/* Any thread. Several calls may lead to a single callback. */
void env_uv_wakeup_send(struct env_uv_wakeup *w);
/* No callback comes after this, and no thread may send any more. */
void env_uv_wakeup_free(struct env_uv_wakeup *w);

#endif
