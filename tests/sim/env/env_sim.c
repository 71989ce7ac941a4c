#include "tests/sim/env/env_sim.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/crc32c.h"
#include "tests/sim/env/env_sim_private.h"

void *sim_alloc(size_t n)
{
    void *at = calloc(1, n == 0 ? 1 : n);
    ASSERT(at != NULL);
    return at;
}

struct sim_opts sim_opts_default(void)
{
    return (struct sim_opts){
        .trace_level = TRACE_DEBUG,
        .trace_lines = 1000,
        .wall_ms = INT64_C(1767225600000), /* 2026-01-01 */
        .turn_us = { 2, 40 },
        .job_us = { [ENV_JOB_HARD_STATE] = { 20, 300 },
                    [ENV_JOB_SYNC] = { 20, 300 },
                    [ENV_JOB_READ] = { 20, 500 },
                    [ENV_JOB_OTHER] = { 20, 500 },
                    [ENV_JOB_IDLE] = { 20, 5000 },
                    [ENV_JOB_CRYPTO] = { 300, 10000 },
                    [ENV_JOB_CLUSTER_CRYPTO] = { 300, 3000 } },
        .job_stall_ppm = 1000,
        .job_stall_us = { 1000, 30000 },
        .link_us = { 100, 1000 },
        .loopback_us = { 10, 50 },
        .heal_us = { 1000, 400000 },
        .resolve_us = { 50, 2000 },
        .stream_buffer_bytes = KIB(256),
        .unacknowledged_ms = { 30000, 45000 },
        .timers_first_percent = 10,
    };
}

struct sim *sim_new(uint64_t seed, const struct sim_opts *opts)
{
    struct sim *sim = sim_alloc(sizeof *sim);
    sim->opts = opts != NULL ? *opts : sim_opts_default();
    sim->opts.print = sim->opts.print || getenv("SIM_PRINT") != NULL;
    ASSERT(sim->opts.trace_lines > 0);
    ASSERT(sim->opts.stream_buffer_bytes > 0);
    struct rng seeds = { seed };
    /* dice apart: one disk operation more does not turn the whole network's luck */
    sim->dice_sched.state = rng_next(&seeds);
    sim->dice_net.state = rng_next(&seeds);
    sim->dice_disk.state = rng_next(&seeds);
    sim->dice_env.state = rng_next(&seeds);
    sim->dice_test.state = rng_next(&seeds);
    deadlines_init(&sim->events);
    list_init(&sim->processes);
    list_init(&sim->disks);
    list_init(&sim->conns);
    list_init(&sim->listeners);
    list_init(&sim->names);
    list_init(&sim->calls);
    sim_mix(sim, seed, 0);
    return sim;
}

/* ---- sim_at ---- */

struct sim_call {
    struct sim_event event;
    struct list node;
    void (*fn)(void *arg);
    void *arg;
};

static void call_run(struct sim *sim, struct sim_event *ev)
{
    (void)sim;
    struct sim_call *c = CONTAINER_OF(ev, struct sim_call, event);
    void (*fn)(void *arg) = c->fn;
    void *arg = c->arg;
    list_remove(&c->node);
    free(c);
    fn(arg);
}

void sim_at(struct sim *sim, uint64_t ms, void (*fn)(void *arg), void *arg)
{
    struct sim_call *c = sim_alloc(sizeof *c);
    c->event.run = call_run;
    c->event.who = 1;
    c->event.is_quiet = true;
    c->fn = fn;
    c->arg = arg;
    list_init(&c->node);
    list_push_back(&sim->calls, &c->node);
    sim_event_arm(sim, &c->event, sim->now_us + ms * 1000);
}

void sim_free(struct sim *sim)
{
    if (sim == NULL) return;
    sim->guard = NULL; /* a test that failed in a callback has left its stack */
    sim->opts.on_death = NULL;
    LIST_FOR_EACH(it, &sim->processes)
    {
        struct sim_process *p = LIST_ENTRY(it, struct sim_process, node);
        p->env->guards = 0;
        if (p->env->life == SIM_ALIVE) sim_process_crash(p, SIM_KILL);
    }
    sim_reap(sim);
    for (struct list *it; (it = list_pop_front(&sim->processes)) != NULL;)
        sim_process_free(LIST_ENTRY(it, struct sim_process, node));
    sim_net_free_all(sim);
    for (struct list *it; (it = list_pop_front(&sim->disks)) != NULL;)
        sim_disk_free(LIST_ENTRY(it, struct sim_disk, node));
    deadlines_close(&sim->events);
    for (struct list *it; (it = list_pop_front(&sim->calls)) != NULL;)
        free(LIST_ENTRY(it, struct sim_call, node));
    free(sim);
}

struct sim_opts *sim_options(struct sim *sim)
{
    return &sim->opts;
}

uint64_t sim_now_us(const struct sim *sim)
{
    return sim->now_us;
}

/* ---- chance and the hash ---- */

uint64_t sim_hash(const struct sim *sim)
{
    return sim->hash;
}

void sim_mix(struct sim *sim, uint64_t a, uint64_t b)
{
    struct rng r = { sim->hash ^ a * UINT64_C(0x9e3779b97f4a7c15) };
    sim->hash = rng_next(&r) ^ b;
    r.state = sim->hash;
    sim->hash = rng_next(&r);
}

void sim_mix_bytes(struct sim *sim, const void *at, size_t n)
{
    sim_mix(sim, n == 0 ? 0 : crc32c(0, at, n), n);
}

uint64_t sim_random(struct sim *sim, uint64_t below)
{
    return rng_below(&sim->dice_test, below);
}

uint64_t sim_draw(struct rng *dice, struct sim_range range)
{
    ASSERT(range.min <= range.max);
    return range.min == range.max ? range.min
                                  : range.min + rng_below(dice, range.max - range.min + 1);
}

bool sim_chance(struct rng *dice, uint64_t of, uint64_t in)
{
    return of != 0 && rng_below(dice, in) < of;
}

/* ---- events ---- */

void sim_event_arm(struct sim *sim, struct sim_event *ev, uint64_t at_us)
{
    ASSERT(ev->run != NULL);
    sim->quiet_armed += ev->is_quiet && !sim_event_is_armed(ev);
    deadlines_arm(&sim->events, &ev->deadline, at_us > sim->now_us ? at_us : sim->now_us);
}

void sim_event_disarm(struct sim *sim, struct sim_event *ev)
{
    if (!sim_event_is_armed(ev)) return;
    sim->quiet_armed -= ev->is_quiet;
    deadlines_disarm(&sim->events, &ev->deadline);
}

/* Runs the first event if it comes no later than `until_us`. */
static bool step_until(struct sim *sim, uint64_t until_us)
{
    ASSERT(sim->guard == NULL); /* nobody may run the world from inside one of its processes */
    sim_reap(sim);
    struct deadline *d = deadlines_first(&sim->events);
    if (d == NULL || d->at > until_us) return false;
    struct sim_event *ev = CONTAINER_OF(d, struct sim_event, deadline);
    sim_event_disarm(sim, ev);
    ASSERT(d->at >= sim->now_us);
    sim->now_us = d->at;
    sim_mix(sim, sim->now_us, ev->who);
    ev->run(sim, ev);
    sim_reap(sim);
    return true;
}

bool sim_step(struct sim *sim)
{
    return step_until(sim, UINT64_MAX);
}

void sim_run_for(struct sim *sim, uint64_t ms)
{
    uint64_t end_us = sim->now_us + ms * 1000;
    while (step_until(sim, end_us));
    sim->now_us = end_us;
}

bool sim_run_until(struct sim *sim, bool (*predicate)(void *arg), void *arg, uint64_t max_ms)
{
    uint64_t end_us = sim->now_us + max_ms * 1000;
    while (!predicate(arg)) {
        if (step_until(sim, end_us)) continue;
        sim->now_us = end_us;
        return predicate(arg);
    }
    return true;
}

static bool process_moves(const struct sim_process *p)
{
    const struct sim_env *e = p->env;
    if (e->life != SIM_ALIVE || p->paused) return false;
    const struct deadline *timer = deadlines_first(&e->env.timers);
    return !list_is_empty(&e->inbox) || !list_is_empty(&e->env.deferred) ||
           (timer != NULL && timer->at <= p->sim->now_us);
}

static bool world_moves(const struct sim *sim)
{
    if (sim->events.n > sim->quiet_armed) return true;
    LIST_FOR_EACH(it, &sim->processes)
    if (process_moves(LIST_ENTRY(it, struct sim_process, node))) return true;
    return false;
}

bool sim_run_until_idle(struct sim *sim, uint64_t max_ms)
{
    uint64_t end_us = sim->now_us + max_ms * 1000;
    sim_reap(sim);
    while (world_moves(sim))
        if (!step_until(sim, end_us)) return false;
    return true;
}

void sim_wall_jump(struct sim *sim, int64_t by_ms)
{
    sim->wall_offset_ms += by_ms;
}

/* ---- one process with a disk ---- */

struct sim_single sim_single_new(uint64_t seed, const struct sim_opts *opts,
                                 const struct sim_disk_opts *disk_opts)
{
    struct sim_single s = { .sim = sim_new(seed, opts) };
    s.disk = sim_disk_new(s.sim, disk_opts);
    s.process = sim_process_new(s.sim, "single", s.disk);
    s.env = sim_process_env(s.process);
    return s;
}

void sim_single_free(struct sim_single *s)
{
    if (sim_process_is_alive(s->process) && s->process->dispose == NULL)
        (void)sim_process_exit(s->process);
    sim_free(s->sim);
    *s = (struct sim_single){ 0 };
}

void sim_single_settle(struct sim_single *s)
{
    bool idle = sim_run_until_idle(s->sim, 3600 * 1000);
    ASSERT(idle);
}

void sim_single_reboot(struct sim_single *s, enum sim_crash how)
{
    sim_reap(s->sim);
    if (sim_process_is_alive(s->process))
        sim_process_crash(s->process, how);
    else if (how & SIM_CRASH_LOSES_CACHE)
        sim_disk_power_loss(s->disk);
    s->env = sim_process_restart(s->process);
}
