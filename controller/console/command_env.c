#include "controller/console/command_env.h"

#include <time.h>

#include "common/base/assert.h"

#define HOUR_US UINT64_C(3600000000)

static struct command_env *of(struct env *env)
{
    return CONTAINER_OF(env, struct command_env, env);
}

static uint64_t clock_us(struct env *env)
{
    return env_clock_us(of(env)->real) + of(env)->skipped_us;
}

static int64_t wall_ms(struct env *env)
{
    return env_wall_ms(of(env)->real);
}

static void random_bytes(struct env *env, void *out, size_t n)
{
    env_random(of(env)->real, out, n);
}

static void fatal(struct env *env, const char *line)
{
    env_fatal(of(env)->real, "%s", line);
}

/* command_env_step looks at the timers and the deferred work each time. */
static void ignore_change(struct env *env)
{
}

/* A command reports its failures in its output. */
static void ignore_line(struct trace *t, enum trace_level level, const char *line)
{
}

void command_env_init(struct command_env *e, struct env *real)
{
    static const struct env_ops ops = {
        .now_us = clock_us,
        .clock_us = clock_us,
        .wall_ms = wall_ms,
        .random = random_bytes,
        .fatal = fatal,
        .timers_changed = ignore_change,
        .deferred_waiting = ignore_change,
    };
    *e = (struct command_env){ .real = real,
                               .trace = { .level_min = TRACE_ERROR, .write = ignore_line } };
    env_init(&e->env, &ops, &e->trace);
}

void command_env_close(struct command_env *e)
{
    env_close(&e->env);
}

void command_env_step(void *arg)
{
    struct env *env = &((struct command_env *)arg)->env;
    if (!list_is_empty(&env->deferred)) {
        env_run_deferred(env);
        return;
    }
    const struct deadline *first = deadlines_first(&env->timers);
    ASSERT(first != NULL); /* nothing else could end the wait */
    uint64_t now_us = clock_us(env), left_us = first->at > now_us ? first->at - now_us : 0;
    nanosleep(&(struct timespec){ .tv_sec = (time_t)(left_us / 1000000),
                                  .tv_nsec = (long)(left_us % 1000000) * 1000 },
              NULL);
    env_run_timers(env);
}

void command_env_expire(struct command_env *e)
{
    e->skipped_us += HOUR_US;
}
