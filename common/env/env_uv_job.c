/* Jobs: each class has as many worker threads as its width. A job beyond the width waits in its
 * class's queue and nowhere else.
 *
 * 1. The event loop gives a job to the first idle worker of its class. That is usually the same
 *    thread, whose stack is still in the cache. libuv's pool would wake all its threads in turn.
 * 2. Thousands of replicas may queue a short job each. Their workers take the next job without
 *    waiting for the event loop, which would otherwise finish only one job per worker and iteration.
 * 3. The worker returns to the event loop, which makes the callbacks and may give it another job.
 *
 * libuv's pool would also cost each sync two more system calls, because its threads share one
 * condition variable. */
#include <errno.h>
#include <linux/ioprio.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/base/assert.h"
#include "common/env/env_uv_loop.h"

enum { FINISHED_MAX = 1024, DESCRIPTORS_RESERVED = 256, DESCRIPTORS_PER_FINISHED = 16 };

/* ---- on a worker's thread ---- */

/* This thread's reads come after all others where the disk's scheduler knows priorities. Not the idle
 * class, which may starve: whoever cuts or closes the file's log waits for its readers. */
static void lower_disk_priority(void)
{
    enum { LOWEST = 7 };
    (void)syscall(SYS_ioprio_set, IOPRIO_WHO_PROCESS, 0,
                  IOPRIO_PRIO_VALUE(IOPRIO_CLASS_BE, LOWEST));
}

/* Hands the worker's job to the event loop, and takes the next one if it may. A job that has recorded
 * a failure ends the run, because only the worker can carry that record. */
static bool hand_back(struct env_uv_worker *worker)
{
    struct env_uv *u = worker->u;
    struct env_uv_class *class = &u->classes[worker->job_class];
    const struct env_failure *failure = env_uv_thread_failure();
    uv_mutex_lock(&u->jobs_mutex);
    bool goes_on = failure->status == STATUS_OK && class->finished_n < class->finished_max &&
                   !list_is_empty(&class->queue);
    if (goes_on) {
        list_push_back(&class->finished, &worker->job->node);
        class->finished_n++;
        worker->job = LIST_ENTRY(list_pop_front(&class->queue), struct env_job, node);
    } else {
        worker->failure = failure->status == STATUS_OK ? NULL : failure;
        list_push_back(&u->workers_returned, &worker->returned);
    }
    uv_mutex_unlock(&u->jobs_mutex);
    env_uv_wakeup_send(u->jobs_finished);
    return goes_on;
}

static void *worker_main(void *arg)
{
    struct env_uv_worker *worker = arg;
    if (worker->job_class == ENV_JOB_IDLE) lower_disk_priority();
    for (;;) {
        while (sem_wait(&worker->has_job) != 0) ASSERT(errno == EINTR);
        if (worker->job == NULL) return NULL;
        env_uv_thread_failure()->status = STATUS_OK;
        do worker->job->work(worker->job);
        while (hand_back(worker));
    }
}

/* ---- on the event loop ---- */

static void worker_give(struct env_uv_worker *worker, struct env_job *job)
{
    worker->is_busy = true;
    worker->job = job;
    worker->u->jobs_running++;
    ASSERT(sem_post(&worker->has_job) == 0);
}

/* All threads start with the first job, so that a limit on threads shows at start-up. Those of the
 * last class wait for its own first job, because most processes have no bucket. */
static void start_workers(struct env_uv *u, unsigned wanted)
{
    for (; u->workers_started < wanted; u->workers_started++) {
        struct env_uv_worker *worker = &u->workers[u->workers_started];
        ASSERT(sem_init(&worker->has_job, 0, 0) == 0);
        int error = pthread_create(&worker->thread, NULL, worker_main, worker);
        if (error != 0)
            env_fatal(&u->env,
                      "cannot start worker threads; raise the limit (ulimit -u, TasksMax=) "
                      "threads=%u error=\"%s\"",
                      wanted, strerror(error));
    }
}

void env_uv_spawn(struct env *env, struct env_job *job)
{
    struct env_uv *u = env_uv_of(env);
    struct env_uv_class *class = &u->classes[job->job_class];
    start_workers(u, job->job_class == ENV_JOB_REMOTE ? WIDTH_ALL : WIDTH_LOCAL);
    for (unsigned i = 0; i < class->width; i++) {
        if (class->workers[i].is_busy) continue;
        worker_give(&class->workers[i], job);
        return;
    }
    uv_mutex_lock(&u->jobs_mutex);
    list_push_back(&class->queue, &job->node);
    uv_mutex_unlock(&u->jobs_mutex);
}

static void worker_returned(struct env_uv *u, struct env_uv_worker *worker)
{
    struct env_job *job = worker->job;
    if (worker->failure != NULL) *env_uv_thread_failure() = *worker->failure;
    worker->is_busy = false;
    u->jobs_running--;
    uv_mutex_lock(&u->jobs_mutex);
    struct list *next = list_pop_front(&u->classes[worker->job_class].queue);
    uv_mutex_unlock(&u->jobs_mutex);
    if (next != NULL) worker_give(worker, LIST_ENTRY(next, struct env_job, node));
    job->done(job); /* last: it may free the job */
}

/* A worker's earlier jobs are called back before its last one. */
static void on_finished(void *arg)
{
    struct env_uv *u = arg;
    struct list jobs, workers;
    list_init(&jobs);
    list_init(&workers);
    uv_mutex_lock(&u->jobs_mutex);
    for (size_t i = 0; i < ENV_JOB_CLASSES; i++) {
        list_splice_back(&jobs, &u->classes[i].finished);
        u->classes[i].finished_n = 0;
    }
    list_splice_back(&workers, &u->workers_returned);
    uv_mutex_unlock(&u->jobs_mutex);
    for (struct list *node; (node = list_pop_front(&jobs)) != NULL;) {
        struct env_job *job = LIST_ENTRY(node, struct env_job, node);
        job->done(job);
    }
    for (struct list *node; (node = list_pop_front(&workers)) != NULL;)
        worker_returned(u, LIST_ENTRY(node, struct env_uv_worker, returned));
}

/* ---- life ---- */

/* A finished job may hold two descriptors until its callback. */
static size_t finished_max(void)
{
    uint64_t limit = env_uv_descriptors_limit();
    if (limit < DESCRIPTORS_RESERVED) return 0;
    uint64_t n = (limit - DESCRIPTORS_RESERVED) / DESCRIPTORS_PER_FINISHED;
    return n < FINISHED_MAX ? n : FINISHED_MAX;
}

void env_uv_jobs_init(struct env_uv *u)
{
    static const unsigned widths[ENV_JOB_CLASSES] = {
        [ENV_JOB_HARD_STATE] = WIDTH_HARD_STATE,
        [ENV_JOB_SYNC] = WIDTH_SYNC,
        [ENV_JOB_READ] = WIDTH_READ,
        [ENV_JOB_OTHER] = WIDTH_OTHER,
        [ENV_JOB_IDLE] = WIDTH_IDLE,
        [ENV_JOB_CRYPTO] = WIDTH_CRYPTO,
        [ENV_JOB_CLUSTER_CRYPTO] = WIDTH_CLUSTER_CRYPTO,
        [ENV_JOB_REMOTE] = WIDTH_REMOTE,
    };
    struct env_uv_worker *next = u->workers;
    for (size_t i = 0; i < ENV_JOB_CLASSES; i++) {
        u->classes[i] = (struct env_uv_class){ .workers = next, .width = widths[i] };
        list_init(&u->classes[i].queue);
        list_init(&u->classes[i].finished);
        for (unsigned k = 0; k < widths[i]; k++, next++) {
            *next = (struct env_uv_worker){ .u = u, .job_class = (enum env_job_class)i };
            list_init(&next->returned);
        }
    }
    ASSERT(next == u->workers + WIDTH_ALL);
    u->classes[ENV_JOB_OTHER].finished_max = u->classes[ENV_JOB_READ].finished_max = finished_max();
    list_init(&u->workers_returned);
    ASSERT(uv_mutex_init(&u->jobs_mutex) == 0);
    u->jobs_finished = env_uv_wakeup_new(&u->env, on_finished, u);
}

void env_uv_jobs_close(struct env_uv *u)
{
    while (u->jobs_running > 0) uv_run(&u->loop, UV_RUN_ONCE);
    for (size_t i = 0; i < u->workers_started; i++) {
        u->workers[i].job = NULL;
        ASSERT(sem_post(&u->workers[i].has_job) == 0);
    }
    for (size_t i = 0; i < u->workers_started; i++) {
        pthread_join(u->workers[i].thread, NULL);
        sem_destroy(&u->workers[i].has_job);
    }
    env_uv_wakeup_free(u->jobs_finished);
    uv_mutex_destroy(&u->jobs_mutex);
}
