/* Jobs: each class has as many workers as its width, each worker a thread of uv's pool to itself.
 * A job beyond the width waits in its class's queue and nowhere else.
 *
 * Thousands of replicas may queue a short job each. Their workers take the next job without waiting
 * for the event loop, which would otherwise finish only one job per worker and iteration. */
#include <linux/ioprio.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/base/assert.h"
#include "common/env/env_uv_loop.h"

enum { FINISHED_MAX = 1024, DESCRIPTORS_RESERVED = 256, DESCRIPTORS_PER_FINISHED = 16 };

static void worker_start(struct env_uv *u, struct env_uv_worker *worker, struct env_job *job);
static void on_finished(uv_async_t *async);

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
    };
    struct env_uv_worker *next = u->workers;
    for (size_t i = 0; i < ENV_JOB_CLASSES; i++) {
        u->classes[i] = (struct env_uv_class){ .workers = next, .width = widths[i] };
        list_init(&u->classes[i].queue);
        list_init(&u->classes[i].finished);
        next += widths[i];
    }
    ASSERT(next == u->workers + sizeof u->workers / sizeof u->workers[0]);
    u->classes[ENV_JOB_OTHER].finished_max = u->classes[ENV_JOB_READ].finished_max = finished_max();
    ASSERT(uv_mutex_init(&u->jobs_mutex) == 0);
    ASSERT(uv_async_init(&u->loop, &u->jobs_finished, on_finished) == 0);
    u->jobs_finished.data = u;
}

void env_uv_jobs_close(struct env_uv *u)
{
    uv_mutex_lock(&u->jobs_mutex);
    for (size_t i = 0; i < ENV_JOB_CLASSES; i++) u->classes[i].finished_max = 0;
    uv_mutex_unlock(&u->jobs_mutex);
    uv_close((uv_handle_t *)&u->jobs_finished, NULL);
}

static struct env_uv_worker *worker_free(struct env_uv_class *class)
{
    for (unsigned i = 0; i < class->width; i++) {
        if (!class->workers[i].is_busy) return &class->workers[i];
    }
    return NULL;
}

/* This thread's reads come after all others where the disk's scheduler knows priorities. Not the idle
 * class, which may starve: whoever cuts or closes the file's log waits for its readers. */
static void set_disk_priority(bool is_last)
{
    enum { LOWEST = 7 };
    int priority = is_last ? IOPRIO_PRIO_VALUE(IOPRIO_CLASS_BE, LOWEST) : 0;
    (void)syscall(SYS_ioprio_set, IOPRIO_WHO_PROCESS, 0, priority);
}

/* On the worker's thread: hands its job to the event loop if there is another one to take. */
static bool take_next_job(struct env_uv_worker *worker)
{
    struct env_uv *u = env_uv_of(worker->job->env);
    struct env_uv_class *class = &u->classes[worker->job->job_class];
    uv_mutex_lock(&u->jobs_mutex);
    bool goes_on = class->finished_n < class->finished_max && !list_is_empty(&class->queue);
    if (goes_on) {
        list_push_back(&class->finished, &worker->job->node);
        if (class->finished_n++ == 0) uv_async_send(&u->jobs_finished);
        worker->job = LIST_ENTRY(list_pop_front(&class->queue), struct env_job, node);
    }
    uv_mutex_unlock(&u->jobs_mutex);
    return goes_on;
}

static void call_finished(struct env_uv *u, struct env_uv_class *class)
{
    struct list finished;
    list_init(&finished);
    uv_mutex_lock(&u->jobs_mutex);
    list_splice_back(&finished, &class->finished);
    class->finished_n = 0;
    uv_mutex_unlock(&u->jobs_mutex);
    for (struct list *node; (node = list_pop_front(&finished)) != NULL;) {
        struct env_job *job = LIST_ENTRY(node, struct env_job, node);
        job->done(job);
    }
}

static void on_finished(uv_async_t *async)
{
    struct env_uv *u = async->data;
    for (size_t i = 0; i < ENV_JOB_CLASSES; i++) call_finished(u, &u->classes[i]);
}

/* A job that has recorded a failure ends the run, because only the worker can carry that record. */
static void on_work(uv_work_t *work)
{
    struct env_uv_worker *worker = CONTAINER_OF(work, struct env_uv_worker, work);
    bool is_idle = worker->job->job_class == ENV_JOB_IDLE;
    if (is_idle) set_disk_priority(true);
    struct env_failure *failure = env_uv_thread_failure();
    failure->status = STATUS_OK;
    do worker->job->work(worker->job);
    while (failure->status == STATUS_OK && take_next_job(worker));
    worker->failure = *failure;
    if (is_idle) set_disk_priority(false);
}

static void on_done(uv_work_t *work, int canceled)
{
    struct env_uv_worker *worker = CONTAINER_OF(work, struct env_uv_worker, work);
    struct env_job *job = worker->job;
    struct env_uv *u = env_uv_of(job->env);
    struct env_uv_class *class = &u->classes[job->job_class];
    ASSERT(canceled == 0); /* nobody cancels jobs */
    call_finished(u, class);
    if (worker->failure.status != STATUS_OK) *env_uv_thread_failure() = worker->failure;
    worker->is_busy = false;
    class->running--;
    uv_mutex_lock(&u->jobs_mutex);
    struct list *next = list_pop_front(&class->queue);
    uv_mutex_unlock(&u->jobs_mutex);
    if (next != NULL) worker_start(u, worker, LIST_ENTRY(next, struct env_job, node));
    job->done(job); /* last: it may free the job */
}

static void worker_start(struct env_uv *u, struct env_uv_worker *worker, struct env_job *job)
{
    worker->is_busy = true;
    worker->job = job;
    u->classes[job->job_class].running++;
    ASSERT(uv_queue_work(&u->loop, &worker->work, on_work, on_done) == 0);
}

void env_uv_spawn(struct env *env, struct env_job *job)
{
    struct env_uv *u = env_uv_of(env);
    struct env_uv_class *class = &u->classes[job->job_class];
    struct env_uv_worker *worker = worker_free(class);
    ASSERT((worker == NULL) == (class->running == class->width));
    if (worker != NULL) {
        worker_start(u, worker, job);
        return;
    }
    uv_mutex_lock(&u->jobs_mutex);
    list_push_back(&class->queue, &job->node);
    uv_mutex_unlock(&u->jobs_mutex);
}
