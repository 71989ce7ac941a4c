#include "common/bridge/bridge.h"

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/env/env_uv_wakeup.h"

struct bridge {
    struct env_uv_wakeup *wakeup;
    struct list started;   /* used only on the loop */
    pthread_mutex_t mutex; /* guards what follows */
    struct list queued;
    bool is_stopped;
};

/* Calls that arrive meanwhile wait for the next iteration, so that they cannot keep the loop here. */
static void on_wakeup(void *arg)
{
    struct bridge *b = arg;
    struct list taken;
    list_init(&taken);
    pthread_mutex_lock(&b->mutex);
    list_splice_back(&taken, &b->queued);
    pthread_mutex_unlock(&b->mutex);
    for (struct list *node; (node = list_pop_front(&taken)) != NULL;) {
        struct bridge_call *call = LIST_ENTRY(node, struct bridge_call, node);
        list_push_back(&b->started, &call->node);
        call->start(call);
    }
}

struct bridge *bridge_new(struct env *env)
{
    struct bridge *b = calloc(1, sizeof *b);
    ASSERT(b != NULL);
    b->wakeup = env_uv_wakeup_new(env, on_wakeup, b);
    list_init(&b->started);
    list_init(&b->queued);
    pthread_mutex_init(&b->mutex, NULL);
    return b;
}

/* Neither side wakes the other while it holds the mutex. The woken thread often preempts the waker,
 * and would then have to wait for it. */
bool bridge_run(struct bridge *b, struct bridge_call *call)
{
    call->is_rejected = false;
    sem_init(&call->finished, 0, 0);
    list_init(&call->node);
    pthread_mutex_lock(&b->mutex);
    bool is_queued = !b->is_stopped;
    if (is_queued) list_push_back(&b->queued, &call->node);
    pthread_mutex_unlock(&b->mutex);
    if (is_queued) {
        env_uv_wakeup_send(b->wakeup);
        while (sem_wait(&call->finished) != 0) ASSERT(errno == EINTR);
    }
    sem_destroy(&call->finished);
    return is_queued && !call->is_rejected;
}

void bridge_finish(struct bridge_call *call)
{
    list_remove(&call->node);
    sem_post(&call->finished);
}

void bridge_stop(struct bridge *b)
{
    pthread_mutex_lock(&b->mutex);
    b->is_stopped = true;
    for (struct list *node; (node = list_pop_front(&b->queued)) != NULL;) {
        struct bridge_call *call = LIST_ENTRY(node, struct bridge_call, node);
        call->is_rejected = true;
        sem_post(&call->finished);
    }
    pthread_mutex_unlock(&b->mutex);
    LIST_FOR_EACH_SAFE(it, &b->started)
    {
        struct bridge_call *call = LIST_ENTRY(it, struct bridge_call, node);
        if (call->abandon != NULL) call->abandon(call);
    }
}

void bridge_free(struct bridge *b)
{
    ASSERT(b->is_stopped);
    ASSERT(list_is_empty(&b->started));
    env_uv_wakeup_free(b->wakeup);
    pthread_mutex_destroy(&b->mutex);
    free(b);
}
