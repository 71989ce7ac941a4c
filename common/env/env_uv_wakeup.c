/* uv_async_t would do the same, but before libuv 1.45 its receiver spins until the sender has returned
 * from its system call. The woken event loop often preempts that very sender. */
#include "common/env/env_uv_wakeup.h"

#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "common/base/assert.h"
#include "common/env/env_uv_loop.h"

struct env_uv_wakeup {
    uv_poll_t poll;
    int fd;
    atomic_bool is_pending;
    void (*cb)(void *arg);
    void *arg;
};

/* The flag is cleared after the read and before the callback, so no signal is lost. */
static void on_readable(uv_poll_t *poll, int error, int events)
{
    struct env_uv_wakeup *w = poll->data;
    eventfd_t count;
    (void)eventfd_read(w->fd, &count);
    if (atomic_exchange(&w->is_pending, false)) w->cb(w->arg);
}

struct env_uv_wakeup *env_uv_wakeup_new(struct env *env, void (*cb)(void *arg), void *arg)
{
    struct env_uv_wakeup *w = calloc(1, sizeof *w);
    ASSERT(w != NULL);
    w->fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    ASSERT(w->fd >= 0);
    w->poll.data = w;
    w->cb = cb;
    w->arg = arg;
    ASSERT(uv_poll_init(&env_uv_of(env)->loop, &w->poll, w->fd) == 0);
    ASSERT(uv_poll_start(&w->poll, UV_READABLE, on_readable) == 0);
    return w;
}

void env_uv_wakeup_send(struct env_uv_wakeup *w)
{
    if (!atomic_exchange(&w->is_pending, true)) ASSERT(eventfd_write(w->fd, 1) == 0);
}

static void on_closed(uv_handle_t *handle)
{
    free(handle->data);
}

void env_uv_wakeup_free(struct env_uv_wakeup *w)
{
    uv_close((uv_handle_t *)&w->poll, on_closed);
    close(w->fd);
}
