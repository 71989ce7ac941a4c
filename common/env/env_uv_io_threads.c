#include "common/env/env_uv_io_threads.h"

#include <pthread.h>
#include <stdlib.h>
#include <time.h>

#include "common/base/assert.h"
#include "common/env/env_uv_wakeup.h"

/* Bounds the time that a Raft message can wait in the queue, and the memory that is lent. */
enum { IN_FLIGHT_PER_THREAD = 16 };

struct io_thread {
    struct io_threads *all;
    pthread_t id;
    struct env_uv_scratch scratch;
};

struct io_threads {
    pthread_mutex_t mutex; /* of the next four members, and of each transfer's state and node */
    struct list queued, finished;
    bool is_closing;
    bool is_awaited; /* the event loop waits in io_threads_recall */
    pthread_cond_t has_work, has_finished;
    struct env_uv_wakeup *wakeup;
    /* Used only by the event loop. */
    size_t in_flight;
    bool is_wake_due;
    uint64_t transfers;
    unsigned count;
    struct io_thread threads[];
};

/* ---- on an I/O thread ---- */

/* Returns NULL when the thread must exit. The event loop wakes only one thread, so each wakes
 * the next while transfers are left. */
static struct io_transfer *take_next(struct io_threads *all)
{
    pthread_mutex_lock(&all->mutex);
    while (list_is_empty(&all->queued) && !all->is_closing)
        pthread_cond_wait(&all->has_work, &all->mutex);
    struct list *node = list_pop_front(&all->queued);
    struct io_transfer *t = node != NULL ? LIST_ENTRY(node, struct io_transfer, node) : NULL;
    if (t != NULL) t->state = IO_TRANSFER_RUNNING;
    bool has_more = !list_is_empty(&all->queued);
    pthread_mutex_unlock(&all->mutex);
    if (has_more) pthread_cond_signal(&all->has_work);
    return t;
}

static void hand_back(struct io_threads *all, struct io_transfer *t)
{
    pthread_mutex_lock(&all->mutex);
    t->state = IO_TRANSFER_FINISHED;
    list_push_back(&all->finished, &t->node);
    if (all->is_awaited) pthread_cond_signal(&all->has_finished);
    pthread_mutex_unlock(&all->mutex);
    env_uv_wakeup_send(all->wakeup);
}

static void *thread_main(void *arg)
{
    struct io_thread *self = arg;
    pthread_setname_np(pthread_self(), "flotilla-io");
    for (struct io_transfer *t; (t = take_next(self->all)) != NULL;) {
        t->work(t, &self->scratch);
        hand_back(self->all, t);
    }
    return NULL;
}

/* ---- on the event loop ---- */

/* Transfers that these callbacks start are reported in a later turn, so that timers are not starved.
 * A callback may recall a transfer that is still in the batch. */
static void on_wakeup(void *arg)
{
    struct io_threads *all = arg;
    struct list batch;
    list_init(&batch);
    pthread_mutex_lock(&all->mutex);
    list_splice_back(&batch, &all->finished);
    pthread_mutex_unlock(&all->mutex);
    for (struct list *node; (node = list_pop_front(&batch)) != NULL;) {
        struct io_transfer *t = LIST_ENTRY(node, struct io_transfer, node);
        all->in_flight--;
        t->done(t);
    }
}

bool io_threads_have_room(const struct io_threads *all)
{
    return all != NULL && all->in_flight < (size_t)all->count * IN_FLIGHT_PER_THREAD;
}

void io_threads_start(struct io_threads *all, struct io_transfer *t)
{
    all->in_flight++;
    all->transfers++;
    list_init(&t->node);
    pthread_mutex_lock(&all->mutex);
    t->state = IO_TRANSFER_QUEUED;
    list_push_back(&all->queued, &t->node);
    pthread_mutex_unlock(&all->mutex);
    all->is_wake_due = true;
}

void io_threads_wake(struct io_threads *all)
{
    if (all == NULL || !all->is_wake_due) return;
    all->is_wake_due = false;
    pthread_cond_signal(&all->has_work);
}

void io_threads_recall(struct io_threads *all, struct io_transfer *t)
{
    pthread_mutex_lock(&all->mutex);
    all->is_awaited = true;
    while (t->state == IO_TRANSFER_RUNNING) pthread_cond_wait(&all->has_finished, &all->mutex);
    all->is_awaited = false;
    list_remove(&t->node);
    pthread_mutex_unlock(&all->mutex);
    all->in_flight--;
}

static double cpu_seconds_of(pthread_t thread)
{
    clockid_t clock;
    struct timespec used;
    if (pthread_getcpuclockid(thread, &clock) != 0 || clock_gettime(clock, &used) != 0) return 0;
    return (double)used.tv_sec + (double)used.tv_nsec / 1e9;
}

struct env_uv_io_stats io_threads_stats(const struct io_threads *all)
{
    struct env_uv_io_stats stats = { .loop_cpu_seconds = cpu_seconds_of(pthread_self()) };
    if (all == NULL) return stats;
    stats.threads = all->count;
    stats.transfers = all->transfers;
    for (unsigned i = 0; i < all->count; i++)
        stats.threads_cpu_seconds += cpu_seconds_of(all->threads[i].id);
    return stats;
}

/* ---- life ---- */

static void start_threads(struct io_threads *all, unsigned count, struct trace *trace)
{
    for (; all->count < count; all->count++) {
        struct io_thread *thread = &all->threads[all->count];
        thread->all = all;
        int error = pthread_create(&thread->id, NULL, thread_main, thread);
        if (error == 0) continue;
        TRACE_WARN(trace, "cannot start all I/O threads started=%u wanted=%u error=\"%s\"",
                   all->count, count, strerror(error));
        break;
    }
}

struct io_threads *io_threads_new(struct env *env, unsigned count)
{
    if (count == 0) return NULL;
    struct io_threads *all = calloc(1, sizeof *all + count * sizeof *all->threads);
    ASSERT(all != NULL);
    pthread_mutex_init(&all->mutex, NULL);
    pthread_cond_init(&all->has_work, NULL);
    pthread_cond_init(&all->has_finished, NULL);
    list_init(&all->queued);
    list_init(&all->finished);
    all->wakeup = env_uv_wakeup_new(env, on_wakeup, all);
    start_threads(all, count, env->trace);
    return all;
}

void io_threads_close(struct io_threads *all)
{
    if (all == NULL) return;
    ASSERT(all->in_flight == 0);
    pthread_mutex_lock(&all->mutex);
    all->is_closing = true;
    pthread_mutex_unlock(&all->mutex);
    pthread_cond_broadcast(&all->has_work);
    for (unsigned i = 0; i < all->count; i++) pthread_join(all->threads[i].id, NULL);
    pthread_cond_destroy(&all->has_work);
    pthread_cond_destroy(&all->has_finished);
    pthread_mutex_destroy(&all->mutex);
    env_uv_wakeup_free(all->wakeup);
    free(all);
}
