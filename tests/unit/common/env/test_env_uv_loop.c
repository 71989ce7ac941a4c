#include <pthread.h>
#include <signal.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "tests/lib/c/test.h"
#include "tests/unit/common/env/env_uv_fixture.h"

/* ---- timers ---- */

struct ring {
    struct env_timer timer;
    struct fixture *f;
    char name;
    uint64_t due_us, rang_us;
};

static char rang[64];

static void on_ring(struct env_timer *t)
{
    struct ring *r = CONTAINER_OF(t, struct ring, timer);
    r->rang_us = env_clock_us(r->f->env);
    rang[strlen(rang)] = r->name;
    if (r->name == 'z') fixture_stop(r->f);
}

static void ring_start(struct fixture *f, struct ring *r, char name, uint64_t delay_us)
{
    *r = (struct ring){ .f = f, .name = name, .due_us = env_now_us(f->env) + delay_us };
    env_timer_start_us(f->env, &r->timer, delay_us, on_ring);
}

TEST(timers_ring_in_the_order_of_their_deadlines_and_never_early)
{
    struct fixture *f = *state;
    struct ring r[5];
    memset(rang, 0, sizeof rang);
    ring_start(f, &r[0], 'z', 20000);
    ring_start(f, &r[1], 'b', 300);
    ring_start(f, &r[2], 'a', 0);
    ring_start(f, &r[3], 'c', 7500);
    ring_start(f, &r[4], 'x', 9000);
    env_timer_stop(f->env, &r[4].timer);
    fixture_run(f);
    assert_string_equal(rang, "abcz");
    for (int i = 0; i < 4; i++) {
        assert_true(r[i].rang_us >= r[i].due_us);
        assert_true(r[i].rang_us < r[i].due_us + 1000000);
    }
}

TEST(coarse_timers_share_steps_of_the_clock_unless_their_delay_is_short)
{
    struct fixture *f = *state;
    struct env_timer timer = { 0 };
    const uint64_t step_us = (uint64_t)ENV_COARSE_STEP_MS * 1000, now_us = env_now_us(f->env);
    for (uint64_t delay_ms = 0; delay_ms < 1000; delay_ms += 7) {
        uint64_t exact_us = now_us + delay_ms * 1000;
        env_timer_start_coarse(f->env, &timer, delay_ms, on_ring);
        if (delay_ms < ENV_COARSE_STEP_MS) {
            assert_int_equal(timer.deadline.at, exact_us);
            continue;
        }
        assert_int_equal(timer.deadline.at % step_us, 0);
        assert_in_range(timer.deadline.at, exact_us - step_us / 2, exact_us + step_us / 2);
    }
    env_timer_stop(f->env, &timer);
}

TEST(a_timer_that_is_started_again_moves)
{
    struct fixture *f = *state;
    struct ring r[2];
    memset(rang, 0, sizeof rang);
    ring_start(f, &r[0], 'a', 1000);
    ring_start(f, &r[1], 'z', 30000);
    env_timer_start(f->env, &r[0].timer, 10, on_ring);
    fixture_run(f);
    assert_string_equal(rang, "az");
    assert_true(r[0].rang_us >= r[0].due_us + 9000);
}

struct repeat {
    struct env_timer timer;
    struct fixture *f;
    int count;
    uint64_t now_us[3];
};

static void on_repeat(struct env_timer *t)
{
    struct repeat *r = CONTAINER_OF(t, struct repeat, timer);
    uint64_t begin_us = env_clock_us(r->f->env);
    r->now_us[r->count] = env_now_us(r->f->env);
    while (env_clock_us(r->f->env) < begin_us + 2000);
    assert_true(env_now_us(r->f->env) == r->now_us[r->count]);
    if (++r->count == 3)
        fixture_stop(r->f);
    else
        env_timer_start(r->f->env, &r->timer, 0, on_repeat);
}

TEST(time_stands_still_in_a_turn_and_a_zero_delay_is_the_next_turn)
{
    struct fixture *f = *state;
    struct repeat r = { .f = f };
    env_timer_start(f->env, &r.timer, 0, on_repeat);
    fixture_run(f);
    assert_int_equal(r.count, 3);
    assert_true(r.now_us[1] >= r.now_us[0] + 2000);
    assert_true(r.now_us[2] >= r.now_us[1] + 2000);
}

/* ---- deferred ---- */

struct late {
    struct env_deferred deferred, more;
    struct env_timer timer;
    struct fixture *f;
    char said[16];
};

static void on_late_more(struct env_deferred *d)
{
    struct late *l = CONTAINER_OF(d, struct late, more);
    strcat(l->said, "m");
    fixture_stop(l->f);
}

static void on_late_deferred(struct env_deferred *d)
{
    struct late *l = CONTAINER_OF(d, struct late, deferred);
    strcat(l->said, "d");
    env_defer(l->f->env, &l->more, on_late_more);
}

static void on_late_timer(struct env_timer *t)
{
    struct late *l = CONTAINER_OF(t, struct late, timer);
    strcat(l->said, "t");
    env_defer(l->f->env, &l->deferred, on_late_deferred);
    env_defer(l->f->env, &l->deferred, on_late_deferred);
    strcat(l->said, "T");
}

TEST(deferred_work_runs_once_at_the_end_of_the_turn_with_what_it_defers)
{
    struct fixture *f = *state;
    struct late l = { .f = f };
    env_timer_start(f->env, &l.timer, 1, on_late_timer);
    fixture_run(f);
    assert_string_equal(l.said, "tTdm");
}

TEST(the_loop_does_not_sleep_on_deferred_work)
{
    struct fixture *f = *state;
    struct late l = { .f = f };
    uint64_t begin_us = env_clock_us(f->env);
    env_defer(f->env, &l.deferred, on_late_deferred);
    fixture_run(f);
    assert_string_equal(l.said, "dm");
    assert_true(env_clock_us(f->env) - begin_us < 1000000);
}

TEST(a_canceled_deferral_never_comes)
{
    struct fixture *f = *state;
    struct late l = { .f = f };
    env_defer(f->env, &l.deferred, on_late_deferred);
    env_defer_cancel(&l.deferred);
    fixture_run_ms(f, 5);
    assert_string_equal(l.said, "");
}

/* ---- jobs ---- */

enum { BLOCKED = 28 };

struct gate {
    pthread_mutex_t mutex;
    pthread_cond_t opened;
    bool is_open;
    int inside;
};

struct blocked {
    struct env_job job;
    struct gate *gate;
    struct fixture *f;
    int *left;
};

static void wait_at_gate(struct env_job *job)
{
    struct gate *g = CONTAINER_OF(job, struct blocked, job)->gate;
    pthread_mutex_lock(&g->mutex);
    g->inside++;
    while (!g->is_open) pthread_cond_wait(&g->opened, &g->mutex);
    pthread_mutex_unlock(&g->mutex);
}

static void on_through(struct env_job *job)
{
    struct blocked *b = CONTAINER_OF(job, struct blocked, job);
    if (--*b->left == 0) fixture_stop(b->f);
}

struct quick {
    struct env_job job;
    struct fixture *f;
    struct gate *gate;
    pthread_t worked_on, done_on;
    int inside_seen;
};

static void work_quickly(struct env_job *job)
{
    CONTAINER_OF(job, struct quick, job)->worked_on = pthread_self();
}

static int count_inside(struct gate *g)
{
    pthread_mutex_lock(&g->mutex);
    int inside = g->inside;
    pthread_mutex_unlock(&g->mutex);
    return inside;
}

static void on_quick(struct env_job *job)
{
    struct quick *q = CONTAINER_OF(job, struct quick, job);
    q->done_on = pthread_self();
    for (int ms = 0; ms < 30000 && count_inside(q->gate) < 25; ms++) usleep(1000);
    usleep(20000); /* One more job would enter meanwhile. */
    pthread_mutex_lock(&q->gate->mutex);
    q->inside_seen = q->gate->inside;
    q->gate->is_open = true;
    pthread_cond_broadcast(&q->gate->opened);
    pthread_mutex_unlock(&q->gate->mutex);
}

/* 25 syncs run, three wait; a vote passes them all. */
TEST(no_job_waits_behind_another_class_and_a_class_keeps_its_width)
{
    struct fixture *f = *state;
    struct gate gate = { .mutex = PTHREAD_MUTEX_INITIALIZER, .opened = PTHREAD_COND_INITIALIZER };
    struct blocked b[BLOCKED];
    struct quick q = { .f = f, .gate = &gate };
    int left = BLOCKED;
    for (int i = 0; i < BLOCKED; i++) {
        b[i] = (struct blocked){ .gate = &gate, .f = f, .left = &left };
        env_spawn(f->env, &b[i].job, ENV_JOB_SYNC, wait_at_gate, on_through);
    }
    env_spawn(f->env, &q.job, ENV_JOB_HARD_STATE, work_quickly, on_quick);
    fixture_run(f);
    assert_int_equal(q.inside_seen, 25);
    assert_int_equal(gate.inside, BLOCKED);
    assert_false(pthread_equal(q.worked_on, pthread_self()));
    assert_true(pthread_equal(q.done_on, pthread_self()));
}

struct chain {
    struct env_job job;
    struct fixture *f;
    int left;
};

static void work_nothing(struct env_job *job)
{
}

static void on_chain(struct env_job *job)
{
    struct chain *c = CONTAINER_OF(job, struct chain, job);
    if (--c->left == 0)
        fixture_stop(c->f);
    else
        env_spawn(c->f->env, job, ENV_JOB_HARD_STATE, work_nothing, on_chain);
}

TEST(a_job_may_be_spawned_again_from_its_own_done)
{
    struct fixture *f = *state;
    struct chain c = { .f = f, .left = 50 };
    env_spawn(f->env, &c.job, ENV_JOB_HARD_STATE, work_nothing, on_chain);
    fixture_run(f);
    assert_int_equal(c.left, 0);
}

/* ---- signals, lines, the end ---- */

static unsigned counts[4];
static struct fixture *signal_fixture;

static void on_signal(void *arg, int number, unsigned count)
{
    counts[count] = (unsigned)number;
    if (count == 2)
        fixture_stop(signal_fixture);
    else
        raise(SIGINT);
}

static int setup_with_signals(void **state)
{
    return fixture_setup_with(state, (struct env_uv_opts){ .on_signal = on_signal });
}

TEST_WITH(the_first_signal_and_the_second_are_told_apart, setup_with_signals, fixture_teardown)
{
    signal_fixture = *state;
    raise(SIGTERM);
    raise(SIGPIPE); /* ignored */
    fixture_run(signal_fixture);
    assert_int_equal(counts[1], SIGTERM);
    assert_int_equal(counts[2], SIGINT);
}

TEST(a_line_has_utc_time_level_and_text_and_stays_one_line)
{
    struct fixture *f = *state;
    int year, month, day, hour, minute, second, ms, end = 0;
    TRACE_DEBUG(f->env->trace, "below the level");
    TRACE_WARN(f->env->trace, "one\ntwo %d", 3);
    const char *line = fixture_lines(f);
    assert_int_equal(sscanf(line, "%4d-%2d-%2dT%2d:%2d:%2d.%3dZ [WARN] one two 3%n", &year, &month,
                            &day, &hour, &minute, &second, &ms, &end),
                     7);
    assert_string_equal(line + end, "\n");
}

/* As a pager, a terminal, or what keeps a container's lines may do. */
TEST(who_stops_reading_lines_does_not_hold_up_the_loop)
{
    struct fixture *f = *state;
    static char lines[1 << 20];
    int ends[2], status;
    assert_int_equal(pipe(ends), 0);
    pid_t child = fork();
    if (child == 0) {
        struct env_uv *u = env_uv_new(&(struct env_uv_opts){ .trace_fd = ends[1] });
        for (int i = 0; i < 2000; i++)
            TRACE_INFO(env_uv_env(u)->trace, "line %d, and some more for a full pipe", i);
        assert_true(read(ends[0], lines, sizeof lines) > 0);
        TRACE_INFO(env_uv_env(u)->trace, "somebody reads again");
        ssize_t n = read(ends[0], lines, sizeof lines - 1);
        lines[n > 0 ? n : 0] = '\0';
        TRACE_INFO(f->env->trace, "%s", lines);
        env_fatal(env_uv_env(u), "the end");
    }
    fixture_run_ms(f, 2000);
    if (waitpid(child, &status, WNOHANG) != child) {
        kill(child, SIGKILL);
        waitpid(child, &status, 0);
    }
    close(ends[0]);
    close(ends[1]);
    assert_true(WIFEXITED(status));
    assert_int_equal(WEXITSTATUS(status), 70);
    assert_non_null(strstr(fixture_lines(f), "somebody reads again dropped_lines="));
}

/* What is opened next would get the number of stderr, and our lines. */
TEST(who_is_started_without_stderr_writes_its_lines_nowhere_else)
{
    int status;
    pid_t child = fork();
    if (child == 0) {
        struct stat nowhere, found;
        for (int fd = 0; fd <= STDERR_FILENO; fd++) close(fd);
        env_uv_new(&(struct env_uv_opts){ 0 });
        bool is_safe = stat("/dev/null", &nowhere) == 0;
        for (int fd = 0; fd <= STDERR_FILENO; fd++)
            is_safe = is_safe && fstat(fd, &found) == 0 && found.st_rdev == nowhere.st_rdev;
        _exit(is_safe ? 0 : 1);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
}

TEST(fatal_says_why_and_ends_the_process_at_once)
{
    struct fixture *f = *state;
    int status;
    pid_t child = fork();
    if (child == 0) env_fatal(f->env, "segment %d: fdatasync failed", 7);
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status));
    assert_int_equal(WEXITSTATUS(status), 70);
    assert_non_null(strstr(fixture_lines(f), "[ERROR] fatal: segment 7: fdatasync failed\n"));
}

static int setup_with_watch(void **state)
{
    return fixture_setup_with(state, (struct env_uv_opts){ .trace_level_min = TRACE_INFO,
                                                           .stands_still_ms_max = 600 });
}

static void on_hang(struct env_timer *t)
{
    sleep(60); /* as a write to a disk that hangs */
}

TEST_WITH(a_loop_that_stands_still_for_good_says_so_and_ends, setup_with_watch, fixture_teardown)
{
    struct fixture *f = *state;
    int status;
    fixture_run_ms(f, 1500); /* one that has nothing to do is none */
    assert_string_equal(fixture_lines(f), "");
    pid_t child = fork();
    if (child == 0) {
        struct env_uv *u = env_uv_new(
            &(struct env_uv_opts){ .trace_fd = f->trace_pipe[1], .stands_still_ms_max = 600 });
        struct env_timer hang = { 0 };
        env_timer_start(env_uv_env(u), &hang, 10, on_hang);
        env_uv_run(u);
        _exit(0);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status));
    assert_int_equal(WEXITSTATUS(status), 70);
    const char *lines = fixture_lines(f);
    assert_non_null(
        strstr(lines, "[WARN] event loop is stalled; check for a hung disk stalled_ms=100"));
    assert_non_null(
        strstr(lines,
               "[ERROR] fatal: event loop is stalled; check for a hung disk stalled_ms=600"));
}

TEST(a_stop_before_the_run_is_kept)
{
    struct fixture *f = *state;
    env_uv_stop(f->u);
    env_uv_run(f->u);
}

TEST(random_bytes_differ_and_the_wall_clock_is_of_this_century)
{
    struct fixture *f = *state;
    uint8_t a[16] = { 0 }, b[16] = { 0 };
    env_random(f->env, a, sizeof a);
    env_random(f->env, b, sizeof b);
    assert_memory_not_equal(a, b, sizeof a);
    assert_true(env_wall_ms(f->env) > INT64_C(1700000000000));
}

TEST(a_descriptor_limit_that_stays_too_low_is_said)
{
    struct fixture *f = *state;
    int status;
    pid_t child = fork(); /* limits cannot be undone */
    if (child == 0) {
        struct env_uv_opts opts = { .trace_fd = f->trace_pipe[1],
                                    .descriptors_wanted = UINT64_C(1) << 40 };
        env_uv_free(env_uv_new(&opts));
        _exit(env_uv_descriptors_limit() > 0 && env_uv_descriptors_open() > 0 ? 0 : 1);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
    assert_non_null(strstr(fixture_lines(f), "[WARN] file descriptor limit is low"));
}

static uint64_t cpu_us(void)
{
    struct timespec now;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

/* The loop does it for each look at the metrics or the health page. */
TEST(counting_descriptors_costs_little_however_many_are_open)
{
    enum { MANY = 800, LOOKS = 100 };
    struct stat st;
    int open_more[MANY];
    if (stat("/proc/self/fd", &st) != 0 || st.st_size == 0)
        SKIP("the kernel is older than Linux 6.2");
    uint64_t few = env_uv_descriptors_open(), begin_us = cpu_us();
    for (int i = 0; i < LOOKS; i++) env_uv_descriptors_open();
    uint64_t few_us = cpu_us() - begin_us;
    for (int i = 0; i < MANY; i++) open_more[i] = dup(STDERR_FILENO);
    uint64_t many = env_uv_descriptors_open();
    begin_us = cpu_us();
    for (int i = 0; i < LOOKS; i++) env_uv_descriptors_open();
    uint64_t many_us = cpu_us() - begin_us;
    for (int i = 0; i < MANY; i++) close(open_more[i]);
    assert_int_equal(many, few + MANY);
    assert_true(many_us < 5 * few_us + 1000);
}

TEST_FIXTURE(fixture_setup, fixture_teardown)
