/* One incarnation's life
 *
 * 1 incarnation_new   a fresh env, alive
 * 2 sim_turn_arm      something waits (delivery, deferred, timer): the turn's event is armed
 * 3 turn_run          deliveries and timers, then what was deferred; busy for what that cost
 *   ...
 * 4 sim_env_die       by env_fatal (which lands in sim_guarded), by sim_disk_crash_at, by the test:
 *                     from here on its env has no effect and nothing is called back
 * 5 death             when nothing of it is on the stack: jobs torn, peers told (or not), cache
 *                     lost (or not), dispose or burial, handles freed
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "tests/sim/env/env_sim.h"
#include "tests/sim/env/env_sim_private.h"

/* ---- env's functions of time, chance, end ---- */

void sim_on_loop(const struct sim_env *e)
{
    ASSERT(e->working == NULL); /* a job's work may use files, paths, clocks and random only */
}

void sim_spend(struct sim_env *e, uint64_t us)
{
    if (e->guards > 0) e->cost_us += us; /* a test's own call takes no time */
}

static uint64_t env_sim_now_us(struct env *env)
{
    sim_on_loop(sim_env_of(env));
    sim_charge(sim_env_of(env), SIM_WORK_TIME, 1);
    return sim_env_of(env)->sim->now_us;
}

/* Time stands still inside a callback or a work, but what it waited for is seen to take time. */
static uint64_t env_sim_clock_us(struct env *env)
{
    const struct sim_env *e = sim_env_of(env);
    return e->sim->now_us + e->cost_us;
}

static int64_t env_sim_wall_ms(struct env *env)
{
    const struct sim_env *e = sim_env_of(env);
    return e->sim->opts.wall_ms + (int64_t)(env_sim_clock_us(env) / 1000) + e->sim->wall_offset_ms +
           e->process->wall_offset_ms;
}

static void env_sim_random(struct env *env, void *out, size_t n)
{
    struct rng *dice = &sim_env_of(env)->sim->dice_env;
    uint8_t *at = out;
    for (size_t i = 0; i < n; i++) at[i] = (uint8_t)(rng_next(dice) >> 56);
}

static void env_sim_fatal(struct env *env, const char *line)
{
    struct sim_env *e = sim_env_of(env);
    struct sim_guard *g = e->sim->guard;
    if (g == NULL || g->env != e || e->life == SIM_DEAD) {
        fprintf(stderr, "%s: env_fatal outside a turn (use sim_process_call): %s\n",
                e->process->name, line);
        abort();
    }
    if (e->life == SIM_ALIVE) {
        trace_line(&e->trace, TRACE_ERROR, "fatal: %s", line);
        free(e->process->fatal);
        e->process->fatal = strdup(line);
        sim_env_die(e, SIM_KILL);
    }
    e->died_inside = true;
    longjmp(g->jump, 1);
}

static void env_sim_timers_changed(struct env *env)
{
    struct sim_env *e = sim_env_of(env);
    sim_on_loop(e);
    if (e->life == SIM_ALIVE)
        sim_turn_arm(e);
    else
        deadlines_close(&env->timers); /* at most the one just armed: it stays stopped */
}

static void forget_deferred(struct env *env)
{
    while (list_pop_front(&env->deferred) != NULL);
}

static void env_sim_deferred_waiting(struct env *env)
{
    struct sim_env *e = sim_env_of(env);
    sim_on_loop(e);
    if (e->life == SIM_ALIVE)
        sim_turn_arm(e);
    else
        forget_deferred(env);
}

static uint64_t env_sim_descriptor_limit(struct env *env)
{
    size_t files_max = sim_env_of(env)->process->files_max;
    return files_max != 0 ? files_max : UINT64_MAX;
}

static const struct env_ops env_sim_ops = {
    .now_us = env_sim_now_us,
    .clock_us = env_sim_clock_us,
    .wall_ms = env_sim_wall_ms,
    .random = env_sim_random,
    .fatal = env_sim_fatal,
    .timers_changed = env_sim_timers_changed,
    .deferred_waiting = env_sim_deferred_waiting,
    .spawn = sim_spawn,
    .file_open = sim_file_open,
    .make_folder = sim_make_folder,
    .rename = sim_rename,
    .unlink = sim_unlink,
    .remove_folder = sim_remove_folder,
    .sync_folder = sim_sync_folder,
    .list = sim_list,
    .exists = sim_exists,
    .disk = sim_disk_info,
    .listen = sim_listen,
    .dial_start = sim_dial_start,
    .dial_cancel = sim_dial_cancel,
    .resolve_start = sim_resolve_start,
    .resolve_cancel = sim_resolve_cancel,
    .descriptor_limit = env_sim_descriptor_limit,
};

/* ---- turns ---- */

void sim_guarded(struct sim_env *e, void (*fn)(void *arg), void *arg)
{
    struct sim *sim = e->sim;
    struct sim_guard g = { .env = e, .outer = sim->guard };
    const struct sim_env *noted = sim_grave_note(e);
    sim->guard = &g;
    e->guards++;
    e->process->runs++;
    if (setjmp(g.jump) == 0) fn(arg);
    ASSERT(sim->guard == &g);
    sim->guard = g.outer;
    e->guards--;
    sim_grave_note(noted);
}

void sim_deliver(struct sim_env *e, struct sim_delivery *d)
{
    if (e->life != SIM_ALIVE) return;
    if (d->node.next == NULL) list_init(&d->node);
    if (list_is_linked(&d->node)) return;
    list_push_back(&e->inbox, &d->node);
    sim_turn_arm(e);
}

void sim_turn_arm(struct sim_env *e)
{
    if (e->in_turn) return; /* its end looks again */
    const struct deadline *timer = deadlines_first(&e->env.timers);
    bool waits = !list_is_empty(&e->inbox) || !list_is_empty(&e->env.deferred);
    if (e->life != SIM_ALIVE || e->process->paused || (!waits && timer == NULL)) {
        sim_event_disarm(e->sim, &e->turn);
        return;
    }
    uint64_t at_us = waits ? e->sim->now_us : timer->at;
    if (at_us < e->busy_until_us) at_us = e->busy_until_us;
    at_us += e->lateness_us;
    if (!sim_event_is_armed(&e->turn) || e->turn.deadline.at > at_us ||
        (!waits && e->turn.deadline.at != at_us))
        sim_event_arm(e->sim, &e->turn, at_us);
}

static void turn_body(void *arg)
{
    struct sim_env *e = arg;
    struct rng *dice = &e->sim->dice_sched;
    bool timers_first = sim_chance(dice, e->sim->opts.timers_first_percent, 100);
    sim_charge(e, SIM_WORK_TURN, 1);
    list_splice_back(&e->batch, &e->inbox);
    if (timers_first) env_run_timers(&e->env);
    for (struct list *it; (it = list_pop_front(&e->batch)) != NULL;) {
        struct sim_delivery *d = LIST_ENTRY(it, struct sim_delivery, node);
        ASSERT(e->life == SIM_ALIVE); /* the dead letter: sim_env_die empties both lists */
        sim_mix(e->sim, e->sim->now_us, d->who);
        d->deliver(d);
    }
    if (!timers_first) env_run_timers(&e->env);
    env_run_deferred(&e->env);
}

/* Constant unless the process is charged for it. */
static uint64_t cpu_us(const struct sim_process *p)
{
    struct timespec t = { 0 };
    if (p->is_charged_cpu) clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

void sim_process_charge_cpu(struct sim_process *p)
{
    p->is_charged_cpu = true;
}

uint64_t sim_process_take_longest_turn_us(struct sim_process *p)
{
    uint64_t us = p->longest_turn_us;
    p->longest_turn_us = 0;
    return us;
}

static void turn_begin(struct sim_env *e)
{
    e->process->turn_began_cpu_us = cpu_us(e->process);
    ASSERT(e->life == SIM_ALIVE);
    ASSERT(!e->in_turn);
    sim_event_disarm(e->sim, &e->turn);
    e->in_turn = true;
    e->cost_us = 0;
}

static void turn_end(struct sim_env *e)
{
    struct rng *dice = &e->sim->dice_sched;
    e->in_turn = false;
    e->cost_us += cpu_us(e->process) - e->process->turn_began_cpu_us;
    if (e->cost_us > e->process->longest_turn_us) e->process->longest_turn_us = e->cost_us;
    uint64_t until_us = e->sim->now_us + e->cost_us + sim_draw(dice, e->sim->opts.turn_us);
    if (e->busy_until_us < until_us) e->busy_until_us = until_us;
    e->cost_us = 0;
    e->lateness_us = rng_below(dice, 20);
    if (e->life == SIM_ALIVE) sim_turn_arm(e);
}

static void turn_run(struct sim *sim, struct sim_event *ev)
{
    (void)sim;
    struct sim_env *e = CONTAINER_OF(ev, struct sim_env, turn);
    ASSERT(!e->process->paused);
    turn_begin(e);
    sim_guarded(e, turn_body, e);
    turn_end(e);
}

struct call {
    struct sim_env *env;
    void (*fn)(void *arg);
    void *arg;
};

static void call_body(void *arg)
{
    struct call *c = arg;
    c->fn(c->arg);
    env_run_deferred(&c->env->env);
}

bool sim_process_call(struct sim_process *p, void (*fn)(void *arg), void *arg)
{
    struct sim_env *e = p->env;
    ASSERT(e->life == SIM_ALIVE);
    if (e->in_turn) {
        fn(arg);
        return e->life == SIM_ALIVE;
    }
    struct call c = { e, fn, arg };
    turn_begin(e);
    sim_guarded(e, call_body, &c);
    turn_end(e);
    sim_reap(p->sim);
    return p->env == e && e->life == SIM_ALIVE;
}

/* ---- life and death ---- */

static void trace_write(struct trace *t, enum trace_level level, const char *line);

static struct sim_env *incarnation_new(struct sim_process *p)
{
    struct sim_env *e = sim_alloc(sizeof *e);
    e->trace = (struct trace){ p->sim->opts.trace_level, trace_write };
    env_init(&e->env, &env_sim_ops, &e->trace);
    e->sim = p->sim;
    /* The clocks of real machines are unrelated, so their periodic work must not run in step. */
    e->env.coarse_phase_us = sim_now_us(p->sim) % ((uint64_t)ENV_COARSE_STEP_MS * 1000);
    e->process = p;
    e->turn.run = turn_run;
    e->turn.who = 2 + 16 * p->number;
    e->turn.is_quiet = true;
    list_init(&e->node);
    list_init(&e->inbox);
    list_init(&e->batch);
    for (int i = 0; i < ENV_JOB_CLASSES; i++) list_init(&e->jobs_waiting[i]);
    list_init(&e->jobs);
    list_init(&e->files);
    list_init(&e->streams);
    list_init(&e->listeners);
    list_init(&e->dials);
    list_init(&e->resolves);
    list_push_back(&p->envs, &e->node);
    p->env = e;
    p->incarnation++;
    return e;
}

static struct sim_process *process_new(struct sim *sim, const char *name, struct sim_disk *disk,
                                       uint32_t host)
{
    ASSERT(disk != NULL);
    ASSERT(disk->sim == sim);
    struct sim_process *p = sim_alloc(sizeof *p);
    ASSERT(strlen(name) < sizeof p->name);
    strcpy(p->name, name);
    snprintf(p->ip, sizeof p->ip, "10.0.0.%u", host);
    p->sim = sim;
    p->disk = disk;
    p->host = host;
    p->number = ++sim->processes_made;
    p->lines_capacity = sim->opts.trace_lines;
    p->lines = sim_alloc(p->lines_capacity * sizeof *p->lines);
    list_init(&p->node);
    list_init(&p->envs);
    list_push_back(&sim->processes, &p->node);
    incarnation_new(p);
    return p;
}

struct sim_process *sim_process_new(struct sim *sim, const char *name, struct sim_disk *disk)
{
    ASSERT(sim->hosts < SIM_HOSTS_MAX);
    return process_new(sim, name, disk, ++sim->hosts);
}

struct sim_process *sim_process_new_beside(struct sim_process *beside, const char *name,
                                           struct sim_disk *disk)
{
    return process_new(beside->sim, name, disk, beside->host);
}

void sim_env_die(struct sim_env *e, enum sim_crash how)
{
    ASSERT(e->life == SIM_ALIVE);
    e->life = SIM_DYING;
    e->sim->dying++;
    e->dies_how = how;
    sim_mix(e->sim, how, e->process->number);
    deadlines_close(&e->env.timers);
    forget_deferred(&e->env);
    while (list_pop_front(&e->inbox) != NULL);
    while (list_pop_front(&e->batch) != NULL);
    sim_event_disarm(e->sim, &e->turn);
}

static bool others_live_on(const struct sim_disk *d)
{
    LIST_FOR_EACH(it, &d->sim->processes)
    {
        const struct sim_process *p = LIST_ENTRY(it, struct sim_process, node);
        if (p->disk == d && p->env->life != SIM_DEAD) return true;
    }
    return false;
}

static void death(struct sim_env *e, bool tear_jobs)
{
    struct sim_process *p = e->process;
    ASSERT(e->life == SIM_DYING);
    ASSERT(e->guards == 0);
    e->in_turn = false;
    sim_jobs_end(e, tear_jobs);
    e->life = SIM_DEAD;
    e->sim->dying--;
    p->silent = (e->dies_how & SIM_CRASH_SILENT) != 0;
    p->paused = false;
    sim_net_end(e, p->silent);
    sim_files_detach(e);
    if (e->dies_how & SIM_CRASH_LOSES_CACHE) {
        ASSERT(!others_live_on(p->disk)); /* crash the other processes of this disk first */
        sim_disk_power_loss(p->disk);
    }
    void *root = p->root;
    p->root = NULL;
    bool is_buried = e->died_inside || p->dispose == NULL;
    if (is_buried)
        sim_bury(root);
    else if (root != NULL)
        p->dispose(root);
    p->dispose = NULL;
    sim_net_free(e);
    sim_files_free(e);
    env_close(&e->env);
    sim_grave_close(e, is_buried);
}

void sim_reap(struct sim *sim)
{
    if (sim->dying == 0) return;
    LIST_FOR_EACH(it, &sim->processes)
    {
        struct sim_process *p = LIST_ENTRY(it, struct sim_process, node);
        struct sim_env *e = p->env;
        if (e->life != SIM_DYING || e->guards > 0) continue;
        death(e, false);
        if (sim->opts.on_death != NULL) sim->opts.on_death(sim->opts.on_death_arg, p);
    }
}

void sim_process_crash(struct sim_process *p, enum sim_crash how)
{
    struct sim_env *e = p->env;
    ASSERT(e->life == SIM_ALIVE);
    sim_env_die(e, how);
    if (e->guards == 0) death(e, true);
}

static void nothing_is_left(void *root)
{
}

size_t sim_process_exit(struct sim_process *p)
{
    const struct sim_env *e = p->env;
    ASSERT(e->life == SIM_ALIVE);
    ASSERT(e->guards == 0);
    size_t left = e->env.timers.n;
    const struct list *held[] = { &e->env.deferred, &e->jobs,  &e->files,   &e->streams,
                                  &e->listeners,    &e->dials, &e->resolves };
    for (size_t i = 0; i < sizeof held / sizeof held[0]; i++) LIST_FOR_EACH(it, held[i])
    left++;
    sim_process_set_root(p, NULL, nothing_is_left);
    sim_process_crash(p, SIM_KILL);
    return left;
}

struct env *sim_process_restart(struct sim_process *p)
{
    sim_reap(p->sim);
    ASSERT(p->env->life == SIM_DEAD);
    ASSERT(p->env->guards == 0);
    bool was_silent = p->silent;
    p->silent = false;
    incarnation_new(p);
    if (was_silent) sim_net_host_is_back(p->sim, p->host);
    return &p->env->env;
}

void sim_process_pause(struct sim_process *p)
{
    ASSERT(p->env->life == SIM_ALIVE);
    p->paused = true;
    sim_turn_arm(p->env);
}

void sim_process_resume(struct sim_process *p)
{
    if (!p->paused) return;
    p->paused = false;
    sim_jobs_resume(p->env);
    sim_turn_arm(p->env);
}

bool sim_process_is_paused(const struct sim_process *p)
{
    return p->paused;
}

uint64_t sim_process_stalled_ms(const struct sim_process *p)
{
    const struct sim_env *e = p->env;
    if (e->life != SIM_ALIVE || e->busy_until_us <= p->sim->now_us) return 0;
    return (e->busy_until_us - p->sim->now_us) / 1000;
}

void sim_process_stall(struct sim_process *p, uint64_t ms)
{
    struct sim_env *e = p->env;
    uint64_t until_us = p->sim->now_us + ms * 1000;
    if (e->busy_until_us < until_us) e->busy_until_us = until_us;
    sim_event_disarm(p->sim, &e->turn);
    if (e->life == SIM_ALIVE) sim_turn_arm(e);
}

void sim_process_wall_jump(struct sim_process *p, int64_t by_ms)
{
    p->wall_offset_ms += by_ms;
}

void sim_process_free(struct sim_process *p)
{
    for (struct list *it; (it = list_pop_front(&p->envs)) != NULL;) {
        struct sim_env *e = LIST_ENTRY(it, struct sim_env, node);
        sim_event_disarm(p->sim, &e->turn);
        free(e);
    }
    for (size_t i = 0; i < p->lines_capacity; i++) free(p->lines[i].text);
    free(p->lines);
    free(p->fatal);
    free(p);
}

/* ---- asking ---- */

struct env *sim_process_env(struct sim_process *p)
{
    return &p->env->env;
}

struct sim *sim_process_sim(struct sim_process *p)
{
    return p->sim;
}

struct sim_disk *sim_process_disk(struct sim_process *p)
{
    return p->disk;
}

const char *sim_process_name(const struct sim_process *p)
{
    return p->name;
}

const char *sim_process_ip(const struct sim_process *p)
{
    return p->ip;
}

uint32_t sim_process_incarnation(const struct sim_process *p)
{
    return p->incarnation;
}

bool sim_process_is_alive(const struct sim_process *p)
{
    return p->env->life == SIM_ALIVE;
}

uint64_t sim_process_runs(const struct sim_process *p)
{
    return p->runs;
}

const char *sim_process_fatal(const struct sim_process *p)
{
    return p->fatal;
}

void sim_process_set_root(struct sim_process *p, void *root, void (*dispose)(void *root))
{
    ASSERT(p->env->life == SIM_ALIVE);
    p->root = root;
    p->dispose = dispose;
}

/* ---- traces ---- */

static void line_print(FILE *to, const struct sim_process *p, const struct sim_line *l)
{
    fprintf(to, "%4llu.%06llu %-12s [%s] %s\n", (unsigned long long)(l->at_us / 1000000),
            (unsigned long long)(l->at_us % 1000000), p->name, trace_level_name(l->level), l->text);
}

static void trace_write(struct trace *t, enum trace_level level, const char *text)
{
    struct sim_env *e = CONTAINER_OF(t, struct sim_env, trace);
    struct sim_process *p = e->process;
    if (e->life != SIM_ALIVE) return;
    if (level != TRACE_DEBUG) sim_charge(e, SIM_WORK_LOG_LINE, 1);
    struct sim_line *l = &p->lines[p->lines_begun++ % p->lines_capacity];
    free(l->text);
    *l = (struct sim_line){ e->sim->now_us, e->sim->trace_order++, level, strdup(text) };
    sim_mix_bytes(e->sim, text, strlen(text));
    if (e->sim->opts.print) line_print(stderr, p, l);
}

/* The i-th newest line; NULL if it is not kept. */
static const struct sim_line *line_back(const struct sim_process *p, size_t i)
{
    size_t kept = p->lines_begun < p->lines_capacity ? p->lines_begun : p->lines_capacity;
    return i < kept ? &p->lines[(p->lines_begun - 1 - i) % p->lines_capacity] : NULL;
}

size_t sim_process_trace_count(const struct sim_process *p, const char *needle)
{
    size_t n = 0;
    const struct sim_line *l;
    for (size_t i = 0; (l = line_back(p, i)) != NULL; i++) n += strstr(l->text, needle) != NULL;
    return n;
}

const char *sim_process_trace_find(const struct sim_process *p, const char *needle)
{
    const struct sim_line *l;
    for (size_t i = 0; (l = line_back(p, i)) != NULL; i++)
        if (strstr(l->text, needle) != NULL) return l->text;
    return NULL;
}

/* Prints the lines of `order` and later, one process's line at a time. */
void sim_print_tail(const struct sim *sim, size_t lines)
{
    uint64_t next = sim->trace_order > lines ? sim->trace_order - lines : 0;
    for (bool found = true; found; next++) {
        const struct sim_process *best_process = NULL;
        const struct sim_line *best = NULL, *l;
        LIST_FOR_EACH(it, &sim->processes)
        {
            const struct sim_process *p = LIST_ENTRY(it, struct sim_process, node);
            for (size_t i = 0; (l = line_back(p, i)) != NULL && l->order >= next; i++)
                if (best == NULL || l->order < best->order) {
                    best = l;
                    best_process = p;
                }
        }
        found = best != NULL;
        if (found) {
            line_print(stderr, best_process, best);
            next = best->order;
        }
    }
}
