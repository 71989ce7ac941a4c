/* Jobs: each class has as many workers as its width, each worker a thread of uv's pool to itself.
 * A job beyond the width waits in its class's queue and nowhere else. */
#include <linux/ioprio.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/base/assert.h"
#include "common/env/env_uv_loop.h"

static void worker_start(struct env_uv *u, struct env_uv_worker *worker, struct env_job *job);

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
        next += widths[i];
    }
    ASSERT(next == u->workers + sizeof u->workers / sizeof u->workers[0]);
}

static struct env_uv_worker *worker_free(struct env_uv_class *class)
{
    for (unsigned i = 0; i < class->width; i++) {
        if (class->workers[i].job == NULL) return &class->workers[i];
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

static void on_work(uv_work_t *work)
{
    struct env_uv_worker *worker = CONTAINER_OF(work, struct env_uv_worker, work);
    bool is_idle = worker->job->job_class == ENV_JOB_IDLE;
    if (is_idle) set_disk_priority(true);
    struct env_failure *failure = env_uv_thread_failure();
    failure->status = STATUS_OK;
    worker->job->work(worker->job);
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
    if (worker->failure.status != STATUS_OK) *env_uv_thread_failure() = worker->failure;
    worker->job = NULL;
    class->running--;
    struct list *next = list_pop_front(&class->queue);
    if (next != NULL) worker_start(u, worker, LIST_ENTRY(next, struct env_job, node));
    job->done(job); /* last: it may free the job */
}

static void worker_start(struct env_uv *u, struct env_uv_worker *worker, struct env_job *job)
{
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
    if (worker == NULL)
        list_push_back(&class->queue, &job->node);
    else
        worker_start(u, worker, job);
}
