/* env_sim -- the second backend of struct env: a world of processes over virtual time, in one OS
 * process, on one thread. Same seed, same calls: the same run to the last event (sim_hash).
 *
 * life    sim_new -> sim_disk_new, sim_process_new -> sim_run_* -> sim_free (ends all that lives)
 * turn    what happens to a process (bytes, finished jobs, timers) gathers and runs as one loop
 *         turn: deliveries and timers, then what was deferred. env_now_us is the turn's. A process
 *         that is busy (the last turn's cost, a blocking disk operation on its loop) takes the next
 *         turn later, with more in it.
 * jobs    a job's work runs at one instant between its start and its done, with loop functions
 *         forbidden (asserted); classes are FIFO and as wide as in the real backend.
 * death   env_fatal, sim_process_crash, sim_disk_crash_at: no callback ever runs again in that
 *         incarnation (asserted); every effect of its env is a no-op then, disk answers IO.
 * memory  what the env gave to a dead incarnation is freed by the simulator. What its program
 *         allocated is freed by the dispose function, called with the dead env still in place. If
 *         the program was left in the middle of a function (env_fatal) or has no dispose, it is
 *         buried: kept reachable, so that LeakSanitizer reports only leaks of the living.
 * owner   the test that made the struct sim; processes and disks belong to it. */
#ifndef FLOTILLA_TESTS_SIM_ENV_ENV_SIM_H
#define FLOTILLA_TESTS_SIM_ENV_ENV_SIM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/env/env.h"
#include "tests/sim/env/env_sim_disk.h"

struct sim;
struct sim_process;

/* ---- the world --------------------------------------------------------------------------------- */

struct sim_opts {
    bool print; /* every trace line to stderr, as SIM_PRINT=1 in the environment does */
    enum trace_level trace_level;
    size_t trace_lines;                       /* kept per process, the newest */
    int64_t wall_ms;                          /* the wall clock when the world begins */
    struct sim_range turn_us;                 /* what a turn costs: the loop is busy that long */
    struct sim_range job_us[ENV_JOB_CLASSES]; /* from a job's start to its done, disk time apart */
    uint32_t job_stall_ppm;                   /* chance that a job waits job_stall_us more */
    struct sim_range job_stall_us;
    struct sim_range link_us;     /* one way between two hosts */
    struct sim_range loopback_us; /* one way within a host */
    struct sim_range heal_us;     /* what a cut stalled comes this long after the heal */
    uint32_t link_reset_ppm;      /* chance per segment that its stream is reset */
    struct sim_range resolve_us;
    struct sim_range unacknowledged_ms; /* a stream that nothing passes ends with UNREACHABLE */
    size_t stream_buffer_bytes; /* per direction, both kernels' buffers: what a write gets rid of
                                     while nobody reads */
    uint32_t
        timers_first_percent; /* turns in which timers run before deliveries, as after a stop of all */
    /* A process ended by itself (env_fatal, sim_disk_crash_at); may restart it. NULL = nothing. */
    void (*on_death)(void *arg, struct sim_process *p);
    void *on_death_arg;
};

struct sim_opts sim_opts_default(void);
/* opts NULL: the default ones. */
struct sim *sim_new(uint64_t seed, const struct sim_opts *opts);
void sim_free(struct sim *sim);
/* May be changed between two runs (delays, chances). */
struct sim_opts *sim_options(struct sim *sim);

uint64_t sim_now_us(const struct sim *sim);
static inline uint64_t sim_now_ms(const struct sim *sim)
{
    return sim_now_us(sim) / 1000;
}
/* Over every event, disk operation, byte sent and trace line so far. */
uint64_t sim_hash(const struct sim *sim);
/* The test's own dice: deterministic, apart from the world's. */
uint64_t sim_random(struct sim *sim, uint64_t below);

/* One event; false when nothing will ever happen again. */
bool sim_step(struct sim *sim);
void sim_run_for(struct sim *sim, uint64_t ms);
/* Until predicate(arg) holds; false if it does not within max_ms. Asked after every event. */
bool sim_run_until(struct sim *sim, bool (*predicate)(void *arg), void *arg, uint64_t max_ms);
/* Until nothing moves: no job, no delivery, no byte under way, nothing deferred. Timers that are
 * due later do not count. False if it still moves after max_ms. */
bool sim_run_until_idle(struct sim *sim, uint64_t max_ms);

/* Calls fn(arg) once, `ms` from now, outside every process (it may crash, cut, heal, restart). */
void sim_at(struct sim *sim, uint64_t ms, void (*fn)(void *arg), void *arg);
/* Wall clock of all processes jumps. */
void sim_wall_jump(struct sim *sim, int64_t by_ms);
/* The newest lines of all processes, merged: for a test that failed. */
void sim_print_tail(const struct sim *sim, size_t lines);

/* ---- processes --------------------------------------------------------------------------------- */

/* `name` is also its host's name; the host's address is 10.0.0.N, N counting from 1. It is alive. */
struct sim_process *sim_process_new(struct sim *sim, const char *name, struct sim_disk *disk);
/* Another process on the host of `beside` (same address, other ports). */
struct sim_process *sim_process_new_beside(struct sim_process *beside, const char *name,
                                           struct sim_disk *disk);

/* The env of the present incarnation; of a dead one until sim_process_restart. */
struct env *sim_process_env(struct sim_process *p);
struct sim *sim_process_sim(struct sim_process *p);
struct sim_disk *sim_process_disk(struct sim_process *p);
const char *sim_process_name(const struct sim_process *p);
/* "10.0.0.3" */
const char *sim_process_ip(const struct sim_process *p);
/* From 1; how often it was started. */
uint32_t sim_process_incarnation(const struct sim_process *p);
bool sim_process_is_alive(const struct sim_process *p);
/* Grows whenever its program runs: while it does not, nothing changes in its memory. */
uint64_t sim_process_runs(const struct sim_process *p);

/* What the process runs. dispose(root) frees all of it without the help of any callback; NULL: it
 * is buried. Forgotten at each death: set anew after sim_process_restart. */
void sim_process_set_root(struct sim_process *p, void *root, void (*dispose)(void *root));
/* Runs fn(arg) as a turn of p's loop: where env_fatal may strike, as it may in every callback.
 * False if p is dead afterwards. */
bool sim_process_call(struct sim_process *p, void (*fn)(void *arg), void *arg);

enum sim_crash {
    SIM_KILL = 0,              /* kill -9: the kernel lives; peers see an end or a reset */
    SIM_CRASH_LOSES_CACHE = 1, /* what the disk had not synced is lost, kept or torn */
    SIM_CRASH_SILENT = 2,      /* peers hear nothing until the host answers again (half-open);
                                 dials to it time out until then */
    SIM_POWER_LOSS = 3,
};
/* Also from inside its own callbacks: then it happens when the callback returns. */
void sim_process_crash(struct sim_process *p, enum sim_crash how);
/* The program has closed everything: like SIM_KILL, but answers how much it left behind (files,
 * streams, listeners, timers, jobs, dials, deferred): 0 is clean. Memory that it has not freed is a leak. */
size_t sim_process_exit(struct sim_process *p);
/* A new incarnation with a fresh env. p must be dead. */
struct env *sim_process_restart(struct sim_process *p);
/* SIGSTOP and SIGCONT: its kernel still takes bytes and connections. */
void sim_process_pause(struct sim_process *p);
void sim_process_resume(struct sim_process *p);
bool sim_process_is_paused(const struct sim_process *p);
/* Its loop is busy for so long (a stall without a signal). */
void sim_process_stall(struct sim_process *p, uint64_t ms);
/* So long it takes still, whatever it waits for: what its loop does itself on a slow disk, too. */
uint64_t sim_process_stalled_ms(const struct sim_process *p);
/* Until the last of its running jobs ends. A job pays for a slow disk in advance, so it can outlast the fault. */
uint64_t sim_process_jobs_left_ms(const struct sim_process *p);
/* From now on each of its turns also takes the CPU time that it really uses. The run then no longer
 * repeats from its seed, so this is only for measurements. */
void sim_process_charge_cpu(struct sim_process *p);
/* From now on, also after a restart, its event loop and each of its jobs run on so many millionths of
 * a core. They are charged for their calls into the env, so the run still repeats from its seed.
 * 0: computing takes no time, which is the default. */
void sim_process_limit_cpu(struct sim_process *p, uint32_t core_ppm);
/* Its longest turn since the last call, with blocking disk operations and charged CPU time. */
uint64_t sim_process_take_longest_turn_us(struct sim_process *p);
/* Files that it has open. */
size_t sim_process_files(const struct sim_process *p);
/* With so many, opening another is DENIED (EMFILE); 0: no limit. */
void sim_process_limit_files(struct sim_process *p, size_t n);
/* Wall clock of this process alone. */
void sim_process_wall_jump(struct sim_process *p, int64_t by_ms);
/* What env_fatal said in the newest incarnation that died of it; NULL = none did. */
const char *sim_process_fatal(const struct sim_process *p);

/* Lines kept that contain `needle` (plain text). */
size_t sim_process_trace_count(const struct sim_process *p, const char *needle);
/* The newest such line without time and level; NULL if none. Valid until the next line. */
const char *sim_process_trace_find(const struct sim_process *p, const char *needle);

/* ---- the network --------------------------------------------------------------------------------*/
/* A stream is reliable and in order: no loss, no duplicate, no reordering inside it. What goes
 * wrong is delay, stall, reset, and an end that is gone without a word. Links are between hosts. */

enum sim_ways { SIM_ONE_WAY, SIM_BOTH_WAYS };
/* Nothing passes from `from` to `to`: no reset, no refusal. Bytes written meanwhile arrive after
 * the heal, as TCP resends them; a dial goes on until its timeout. */
void sim_cut(struct sim_process *from, struct sim_process *to, enum sim_ways ways);
/* A firewall between the two answers every packet with a reset, until the heal: a stream ends with
 * its next segment, and a dial is refused as if the process had exited. */
void sim_reject(struct sim_process *a, struct sim_process *b);
void sim_heal(struct sim_process *from, struct sim_process *to, enum sim_ways ways);
void sim_heal_all(struct sim *sim);
bool sim_is_cut(const struct sim_process *from, const struct sim_process *to);
/* One-way delay of this link instead of the world's. */
void sim_link_delay(struct sim_process *from, struct sim_process *to, enum sim_ways ways,
                    struct sim_range us);
/* All that this host sends shares one queue with that rate. 0, the default, is no limit. */
void sim_limit_uplink(struct sim_process *p, uint64_t bytes_per_s);
/* Chance per segment on this link that its stream is reset, instead of the world's. */
void sim_link_resets(struct sim_process *from, struct sim_process *to, enum sim_ways ways,
                     uint32_t ppm);
/* Every stream between the two is reset now, both sides are told. */
void sim_reset_streams(struct sim_process *a, struct sim_process *b);
/* Every stream between the two becomes a hole: both sides think it is open, nothing passes (a
 * firewall that forgot it). New dials work. */
void sim_lose_streams(struct sim_process *a, struct sim_process *b);
/* The name means `host`'s address from now on; NULL: there is no such name. Literals and localhost
 * need no name. */
void sim_name_set(struct sim *sim, const char *name, struct sim_process *host);
/* Sees all bytes as they leave; NULL: nobody does. */
struct sim_sent {
    const struct sim_process *from;
    uint64_t connection; /* the same both ways; no other has this number */
    struct env_ip to;
    uint16_t port;
    struct slice bytes;
};
void sim_on_sent(struct sim *sim, void (*fn)(void *arg, const struct sim_sent *x), void *arg);
/* Streams open at p. */
size_t sim_process_streams(const struct sim_process *p);

/* ---- many seeds -------------------------------------------------------------------------------- */

/* run(arg, seed) for `count` seeds from `first` on. Should one not return (a failed assertion, an
 * ASSERT, a sanitizer's report) its seed is said. SIM_SEED=n in the environment: that one alone;
 * SIM_SEEDS=n: so many, each in an OS process of its own, so that a failure does not end the
 * others; both: so many from that one on. SIM_UNTIL=failure: the others are left out. */
void sim_for_seeds(uint64_t first, uint64_t count, void (*run)(void *arg, uint64_t seed),
                   void *arg);

/* ---- one process with a disk: for unit tests of storage ------------------------------------------ */

struct sim_single {
    struct sim *sim;
    struct sim_disk *disk;
    struct sim_process *process;
    struct env *env;
};
/* opts and disk_opts may be NULL. */
struct sim_single sim_single_new(uint64_t seed, const struct sim_opts *opts,
                                 const struct sim_disk_opts *disk_opts);
/* A process that lives and has no dispose function ends as by sim_process_exit. */
void sim_single_free(struct sim_single *s);
/* Runs all that is under way to its end; ASSERTs that it does end within an hour. */
void sim_single_settle(struct sim_single *s);
/* Crash, then a new incarnation; s->env is the new one. */
void sim_single_reboot(struct sim_single *s, enum sim_crash how);

#endif
