#include "common/env/env_uv_wakeup.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/env/env_uv_loop.h"

struct env_uv_wakeup {
    uv_async_t async;
    void (*cb)(void *arg);
    void *arg;
};

static void on_async(uv_async_t *async)
{
    struct env_uv_wakeup *w = async->data;
    w->cb(w->arg);
}

struct env_uv_wakeup *env_uv_wakeup_new(struct env *env, void (*cb)(void *arg), void *arg)
{
    struct env_uv_wakeup *w = calloc(1, sizeof *w);
    ASSERT(w != NULL);
    int failed = uv_async_init(&env_uv_of(env)->loop, &w->async, on_async);
    ASSERT(failed == 0);
    w->async.data = w;
    w->cb = cb;
    w->arg = arg;
    return w;
}

void env_uv_wakeup_send(struct env_uv_wakeup *w)
{
    uv_async_send(&w->async);
}

static void on_closed(uv_handle_t *handle)
{
    free(handle->data);
}

void env_uv_wakeup_free(struct env_uv_wakeup *w)
{
    uv_close((uv_handle_t *)&w->async, on_closed);
}
