#include "broker/partition/partition_remote.h"

#include "broker/partition/partition_impl.h"

/* A download may have to queue without a promise to wake the partition. */
enum { REMOTE_POLL_MS = 500 };

const struct remote_log *remote_log_of(const struct partition *p, void **state)
{
    *state = p->extensions[EXTENSION_TIERING];
    return *state != NULL ? extension_type_of(p, EXTENSION_TIERING)->remote_log : NULL;
}

uint64_t partition_local_start_offset(const struct partition *p)
{
    void *state;
    const struct remote_log *remote = remote_log_of(p, &state);
    uint64_t offset = remote != NULL ? remote->local_start_offset(state) : 0;
    return offset > p->log_start_offset ? offset : p->log_start_offset;
}

/* A mirror holds back only the log start, and never reads its own log. */
uint64_t partition_first_locally_needed_offset(const struct partition *p)
{
    if (extensions_replace_retention(p)) return 0; /* the bucket has no internal entries */
    return extensions_are_importing(p) ? UINT64_MAX : extensions_first_needed_offset(p);
}

bool partition_is_restoring(const struct partition *p)
{
    const struct extension_type *type = extension_type_of(p, EXTENSION_TIERING);
    return type != NULL &&
           type->remote_log->is_restoring(p->shard->extensions[EXTENSION_TIERING].owner, p);
}

/* ---- waiting for a download ---- */

static void on_wait_over(struct env_timer *t)
{
    struct remote_wait *w = CONTAINER_OF(t, struct remote_wait, timer);
    struct partition *p = w->partition;
    partition_unwatch(&w->watch);
    w->cb(w);
    partition_release(p);
}

static void on_woken(struct partition_watch *watch)
{
    struct remote_wait *w = CONTAINER_OF(watch, struct remote_wait, watch);
    env_timer_start(w->partition->shard->env, &w->timer, 0, on_wait_over);
}

void remote_wait_start(struct partition *p, struct remote_wait *w,
                       void (*cb)(struct remote_wait *w))
{
    *w = (struct remote_wait){ .partition = p, .cb = cb, .watch.cb = on_woken };
    partition_hold(p);
    partition_watch(p, &w->watch);
    env_timer_start(p->shard->env, &w->timer, REMOTE_POLL_MS, on_wait_over);
}
