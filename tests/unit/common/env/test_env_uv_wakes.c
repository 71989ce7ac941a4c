/* How often the event loop wakes I/O threads. */
#include <dlfcn.h>

#include "common/env/env_uv_loop.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/env/env_uv_fixture.h"

enum { THREADS = 4, ROUNDS = 20 };

static _Thread_local size_t signals;
static struct fixture *fixture;
static pthread_barrier_t all_running;
static struct io_transfer transfers[THREADS];
static size_t finished, signals_until_finished;

int pthread_cond_signal(pthread_cond_t *cond)
{
    int (*next)(pthread_cond_t *);
    *(void **)&next = dlsym(RTLD_NEXT, "pthread_cond_signal");
    signals++;
    return next(cond);
}

static void wait_for_the_others(struct io_transfer *t, struct env_uv_scratch *scratch)
{
    pthread_barrier_wait(&all_running);
}

static void on_done(struct io_transfer *t)
{
    signals_until_finished = signals;
    if (++finished == THREADS) fixture_stop(fixture);
}

TEST(transfers_of_one_turn_cost_one_wake_up_and_still_run_in_parallel)
{
    fixture = *state;
    pthread_barrier_init(&all_running, NULL, THREADS);
    for (int round = 0; round < ROUNDS; round++) {
        signals = finished = 0;
        for (size_t i = 0; i < THREADS; i++) {
            transfers[i] = (struct io_transfer){ .work = wait_for_the_others, .done = on_done };
            io_threads_start(fixture->u->io_threads, &transfers[i]);
        }
        fixture_run(fixture);
        assert_int_equal(signals_until_finished, 1);
    }
    pthread_barrier_destroy(&all_running);
}

static int setup(void **state)
{
    return fixture_setup_with(state, (struct env_uv_opts){ .io_threads = THREADS });
}

TEST_FIXTURE(setup, fixture_teardown)
