/* A job
 *
 * 1 sim_spawn     takes its place in its class's queue
 * 2 begin         a slot of the class is free: the instant of the work and of the end are drawn
 * 3 work_run      the work happens, all at once; what it waited for the disk moves its end
 * 4 done_run      the slot is free again, the next begins; done goes to the loop's next turn
 *
 * A paused process's threads stand still too: 3 and 4 wait for the resume. A crash may come between
 * 2 and 3 in the middle of the work: it is then run with a disk that dies after some operations.
 */
#include <stdlib.h>

#include "tests/sim/env/env_sim.h"
#include "tests/sim/env/env_sim_private.h"

struct sim_job {
    struct sim_event event; /* work, then end */
    struct sim_delivery delivery;
    struct list node;       /* env->jobs: from spawn to done */
    struct list class_node; /* jobs_waiting */
    struct sim_env *env;
    struct env_job *job;
    enum env_job_class job_class;
    uint64_t end_us;
    bool begun, worked, held; /* held: its event came while the process was paused */
};

static const unsigned class_width[ENV_JOB_CLASSES] = {
    [ENV_JOB_HARD_STATE] = 1,     [ENV_JOB_SYNC] = 25,   [ENV_JOB_READ] = 8,
    [ENV_JOB_OTHER] = 4,          [ENV_JOB_IDLE] = 1,    [ENV_JOB_CRYPTO] = 1,
    [ENV_JOB_CLUSTER_CRYPTO] = 1, [ENV_JOB_REMOTE] = 16,
};

static void work_run(struct sim *sim, struct sim_event *ev);
static void done_run(struct sim *sim, struct sim_event *ev);
static void done_deliver(struct sim_delivery *d);

static void begin(struct sim_job *j)
{
    struct sim_env *e = j->env;
    struct sim *sim = e->sim;
    struct rng *dice = &sim->dice_sched;
    uint64_t took_us = sim_draw(dice, sim->opts.job_us[j->job_class]);
    uint64_t work_us = took_us == 0 ? 0 : rng_below(dice, took_us + 1);
    if (sim_chance(dice, sim->opts.job_stall_ppm, 1000000)) {
        uint64_t stall_us = sim_draw(dice, sim->opts.job_stall_us);
        took_us += stall_us;
        work_us += rng_below(dice, 2) * stall_us; /* before its work, or after */
    }
    j->begun = true;
    j->end_us = sim->now_us + took_us;
    e->jobs_running[j->job_class]++;
    sim_event_arm(sim, &j->event, sim->now_us + work_us);
}

static void begin_next(struct sim_env *e, enum env_job_class job_class)
{
    while (e->jobs_running[job_class] < class_width[job_class]) {
        struct list *it = list_pop_front(&e->jobs_waiting[job_class]);
        if (it == NULL) return;
        begin(LIST_ENTRY(it, struct sim_job, class_node));
    }
}

void sim_spawn(struct env *env, struct env_job *job)
{
    struct sim_env *e = sim_env_of(env);
    sim_on_loop(e);
    if (e->life != SIM_ALIVE) return;
    sim_charge(e, SIM_WORK_JOB, 1);
    struct sim_job *j = sim_alloc(sizeof *j);
    j->event.run = work_run;
    j->event.who = 3 + 16 * e->process->number;
    j->delivery.deliver = done_deliver;
    j->delivery.who = 3;
    j->env = e;
    j->job = job;
    j->job_class = job->job_class;
    list_init(&j->node);
    list_init(&j->class_node);
    list_init(&j->delivery.node);
    list_push_back(&e->jobs, &j->node);
    list_push_back(&e->jobs_waiting[j->job_class], &j->class_node);
    begin_next(e, j->job_class);
}

static void work_body(void *arg)
{
    struct sim_job *j = arg;
    j->job->work(j->job);
}

/* Its own account of time: the loop's cost is not the worker's. */
static uint64_t work_costs_us(struct sim_job *j)
{
    struct sim_env *e = j->env;
    ASSERT(e->working == NULL);
    uint64_t loop_cost_us = e->cost_us;
    e->cost_us = 0;
    e->working = j;
    j->worked = true;
    sim_guarded(e, work_body, j);
    e->working = NULL;
    uint64_t cost_us = e->cost_us;
    e->cost_us = loop_cost_us;
    return cost_us;
}

static void work_run(struct sim *sim, struct sim_event *ev)
{
    struct sim_job *j = CONTAINER_OF(ev, struct sim_job, event);
    struct sim_env *e = j->env;
    j->held = e->process->paused;
    if (j->held) return;
    uint64_t end_us = sim->now_us + work_costs_us(j);
    if (e->life != SIM_ALIVE) return; /* its death forgets all jobs */
    if (j->end_us < end_us) j->end_us = end_us;
    j->event.run = done_run;
    sim_event_arm(sim, &j->event, j->end_us);
}

static void done_run(struct sim *sim, struct sim_event *ev)
{
    (void)sim;
    struct sim_job *j = CONTAINER_OF(ev, struct sim_job, event);
    struct sim_env *e = j->env;
    j->held = e->process->paused;
    if (j->held) return;
    e->jobs_running[j->job_class]--;
    begin_next(e, j->job_class);
    sim_deliver(e, &j->delivery);
}

static void done_deliver(struct sim_delivery *d)
{
    struct sim_job *j = CONTAINER_OF(d, struct sim_job, delivery);
    struct env_job *job = j->job;
    list_remove(&j->node);
    free(j);
    job->done(job);
}

void sim_jobs_resume(struct sim_env *e)
{
    LIST_FOR_EACH(it, &e->jobs)
    {
        struct sim_job *j = LIST_ENTRY(it, struct sim_job, node);
        if (j->held) sim_event_arm(e->sim, &j->event, e->sim->now_us);
        j->held = false;
    }
}

bool sim_jobs_any(const struct sim_env *e)
{
    return !list_is_empty(&e->jobs);
}

uint64_t sim_process_jobs_left_ms(const struct sim_process *p)
{
    uint64_t end_us = p->sim->now_us;
    if (p->env->life != SIM_ALIVE) return 0;
    LIST_FOR_EACH(it, &p->env->jobs)
    {
        const struct sim_job *j = LIST_ENTRY(it, struct sim_job, node);
        if (j->end_us > end_us) end_us = j->end_us;
    }
    return (end_us - p->sim->now_us) / 1000;
}

void sim_jobs_end(struct sim_env *e, bool run_some)
{
    struct rng *dice = &e->sim->dice_sched;
    for (struct list *it; (it = list_pop_front(&e->jobs)) != NULL;) {
        struct sim_job *j = LIST_ENTRY(it, struct sim_job, node);
        list_remove(&j->class_node);
        list_remove(&j->delivery.node);
        sim_event_disarm(e->sim, &j->event);
        if (run_some && j->begun && !j->worked && !e->died_inside && rng_below(dice, 2) == 0) {
            e->tear_left = 1 + rng_below(dice, 6);
            work_costs_us(j);
            e->tear_left = 0;
        }
        sim_bury(j->job); /* what its owner frees in spite of that is none the worse */
        free(j);
    }
}
