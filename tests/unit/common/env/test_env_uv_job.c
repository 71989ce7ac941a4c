/* Workers go on with queued jobs while the event loop is busy. */
#include <errno.h>
#include <stdatomic.h>
#include <unistd.h>

#include "common/env/env_uv_loop.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/env/env_uv_fixture.h"

enum { JOBS = 40, FAILING_JOB = 20, DEADLINE_MS = 60000 };

struct run;

struct counted_job {
    struct env_job job;
    struct run *run;
    unsigned callbacks;
    int error;
};

struct run {
    struct fixture *fixture;
    atomic_bool may_begin;
    atomic_uint worked;
    unsigned called;
    struct counted_job jobs[JOBS];
};

static void work(struct env_job *job)
{
    struct counted_job *j = CONTAINER_OF(job, struct counted_job, job);
    while (!j->run->may_begin) usleep(1000);
    if (j == &j->run->jobs[FAILING_JOB]) (void)env_uv_fail(EROFS, "open", "a");
    j->run->worked++;
}

static void on_done(struct env_job *job)
{
    struct counted_job *j = CONTAINER_OF(job, struct counted_job, job);
    j->callbacks++;
    j->error = env_last_failure(job->env, STATUS_DENIED).error;
    if (++j->run->called == JOBS) env_uv_stop(j->run->fixture->u);
}

/* Lets the workers run until so many jobs are done, while the event loop stands still. */
static void spawn_all(struct run *run, size_t finished_max, unsigned expected)
{
    run->fixture->u->classes[ENV_JOB_OTHER].finished_max = finished_max;
    for (size_t i = 0; i < JOBS; i++) {
        run->jobs[i].run = run;
        env_spawn(run->fixture->env, &run->jobs[i].job, ENV_JOB_OTHER, work, on_done);
    }
    run->may_begin = true;
    for (int ms = 0; ms < DEADLINE_MS && run->worked < expected; ms++) usleep(1000);
    assert_int_equal(run->worked, expected);
    assert_int_equal(run->called, 0);
}

TEST(queued_jobs_run_without_the_loop_and_keep_their_failures)
{
    struct run run = { .fixture = *state };
    spawn_all(&run, JOBS, JOBS);
    env_uv_run(run.fixture->u);
    for (size_t i = 0; i < JOBS; i++) assert_int_equal(run.jobs[i].callbacks, 1);
    assert_int_equal(run.jobs[FAILING_JOB].error, EROFS);
}

TEST(workers_stop_when_too_many_callbacks_are_outstanding)
{
    struct run run = { .fixture = *state };
    spawn_all(&run, 5, WIDTH_OTHER + 5);
    env_uv_run(run.fixture->u);
    for (size_t i = 0; i < JOBS; i++) assert_int_equal(run.jobs[i].callbacks, 1);
}

TEST_FIXTURE(fixture_setup, fixture_teardown)
