/* env_uv -- the real struct env: libuv and POSIX. The only place with a clock, sockets, files and
 * random numbers.
 *
 * life    env_uv_new -> env_uv_run until env_uv_stop -> (again) -> env_uv_free, when everything made
 *         through it was closed and called back
 * owner   main, one per loop thread
 * thread  env_uv_run's thread; any-thread functions as env.h says */
#ifndef FLOTILLA_ENV_ENV_UV_H
#define FLOTILLA_ENV_ENV_UV_H

#include "common/env/env.h"

struct env_uv;

struct env_uv_opts {
    enum trace_level trace_level_min;
    enum trace_format trace_format;
    int trace_fd; /* 0 = stderr */
    /* SIGTERM and SIGINT, count 1, 2, ...: the first asks for an orderly end, the second for one at
     * once. NULL: the signals keep their default. SIGPIPE is ignored in any case. */
    void (*on_signal)(void *arg, int signal, unsigned count);
    void *arg;
    void (*on_hangup)(void *arg); /* SIGHUP; if NULL, it ends the process */
    /* The descriptor limit is raised as far as this process may; when it stays below, one line says
     * so. 0 = do not touch it. */
    uint64_t descriptors_wanted;
    /* A loop that stands still for so long ends the process, and says so after a sixth of it: whatever else
     * looks after time stands still with it. 0 = never. */
    uint64_t stands_still_ms_max;
    unsigned io_threads; /* 0 = the event loop makes all reads and writes of streams itself */
};

struct env_uv *env_uv_new(const struct env_uv_opts *opts);
void env_uv_free(struct env_uv *u);
/* For main: frees it and returns `result`. But while a look-up runs that nobody answers, which may take half
 * a minute, the process ends here: nothing else is left to wait for. */
int env_uv_end(struct env_uv *u, int result);
struct env *env_uv_env(struct env_uv *u);
/* Runs until env_uv_stop, which may be called before. */
void env_uv_run(struct env_uv *u);
void env_uv_stop(struct env_uv *u);

/* An environment without a loop that can only open files, for reading the configuration before
 * env_uv_new. Any thread. */
struct env *env_uv_files(void);

/* The latest log lines, from malloc. */
char *env_uv_recent_log(struct env_uv *u);

/* The threads that RLIMIT_NPROC and the cgroups allow this process; UINT_MAX without a limit. */
unsigned env_uv_threads_max(void);
/* The cores that this process may use, by its affinity mask and the CPU quota of its cgroups. */
unsigned env_uv_cores(void);
unsigned env_uv_default_io_threads(unsigned cores);

struct env_uv_io_stats {
    unsigned threads;
    uint64_t transfers;
    double threads_cpu_seconds, loop_cpu_seconds;
};

/* For metrics. */
struct env_uv_io_stats env_uv_io_stats(const struct env_uv *u);
uint64_t env_uv_descriptors_open(void); /* of this process */
uint64_t env_uv_descriptors_limit(void);
uint64_t env_uv_memory_bytes(void); /* resident */

/* Malloc keeps what a load has freed, in pieces between what is in use: hundreds of MiB. Gives it back to
 * the kernel, if that has grown by much since the last time; milliseconds. */
void env_uv_memory_trim(struct env_uv *u);

#endif
