#include "common/env/env_uv.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <malloc.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/base/assert.h"
#include "common/base/hash_table.h"
#include "common/base/log_line.h"
#include "common/env/env_uv_loop.h"

enum { EXIT_FATAL = 70 /* EX_SOFTWARE */, ALARM_OFF_MS = -1 };
enum { KEPT_BYTES_MIN = 1 << 20, KEPT_BYTES_MAX = 16 << 20, KEPT_HEAP_DIVISOR = 32 };
enum { READER_PATIENCE_MS = 20 };

/* ---- trace sink ---- */

/* Whoever reads the lines may stand still: a terminal, a pager, what keeps a container's. The loop would
 * wait with it, and so would the watcher, which is to end such a loop and says so first. */
static bool is_line_taken(struct env_uv *u)
{
    struct pollfd reader = { .fd = u->trace_fd, .events = POLLOUT };
    int n = poll(&reader, 1, u->lines_left_out == 0 ? READER_PATIENCE_MS : 0);
    bool is_taken = n > 0 || (n < 0 && errno != EINTR); /* it cannot even ask: as ever */
    u->lines_left_out += !is_taken;
    return is_taken;
}

/* One write(2) a line, so that lines of several processes do not mix. With the mutex held: a pipe that has
 * room for one line may have none for two. */
static void write_line(struct env_uv *u, const char *line, size_t n)
{
    if (!is_line_taken(u)) return;
    u->lines_left_out = 0;
    ssize_t written = write(u->trace_fd, line, n);
    (void)written; /* nobody left to tell */
}

static void on_trace(struct trace *t, enum trace_level level, const char *text)
{
    struct env_uv *u = CONTAINER_OF(t, struct env_uv, trace);
    struct timespec now;
    char bytes[LOG_LINE_SIZE];
    clock_gettime(CLOCK_REALTIME, &now);
    struct log_line line = { .wall_ms = (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000,
                             .level = level,
                             .text = text };
    size_t n = log_line_format(&line, TRACE_FORMAT_TEXT, bytes);
    uv_mutex_lock(&u->trace_mutex);
    log_history_add(&u->history, slice_of(bytes, n));
    line.dropped_lines = u->lines_left_out;
    write_line(u, bytes, log_line_format(&line, u->trace_format, bytes));
    uv_mutex_unlock(&u->trace_mutex);
}

char *env_uv_recent_log(struct env_uv *u)
{
    uv_mutex_lock(&u->trace_mutex);
    char *text = log_history_text(&u->history);
    uv_mutex_unlock(&u->trace_mutex);
    return text;
}

/* ---- time, chance, the end ---- */

static uint64_t clock_us(struct env *env)
{
    return uv_hrtime() / 1000;
}

static uint64_t now_us(struct env *env)
{
    struct env_uv *u = env_uv_of(env);
    if (!u->now_is_known) {
        u->now_us = clock_us(env);
        u->now_is_known = true;
    }
    return u->now_us;
}

static int64_t wall_ms(struct env *env)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static void random_bytes(struct env *env, void *out, size_t n)
{
    for (uint8_t *at = out; n > 0;) {
        ssize_t got = getrandom(at, n, 0);
        if (got < 0 && errno == EINTR) continue;
        ASSERT(got > 0);
        at += got;
        n -= (size_t)got;
    }
}

/* Runs before main in every program that links the real environment, so no table can exist yet. */
__attribute__((constructor)) static void seed_hash_tables(void)
{
    struct siphash_secret secret;
    random_bytes(NULL, &secret, sizeof secret);
    hash_table_set_secret(secret);
}

static void fatal(struct env *env, const char *line)
{
    trace_line(env->trace, TRACE_ERROR, "fatal: %s", line);
    _exit(EXIT_FATAL); /* no handlers, no flushing: nothing may be written after it */
}

/* ---- the turn ---- */

static void on_alarm(uv_timer_t *alarm)
{
    struct env_uv *u = alarm->data;
    u->alarm_at = UINT64_MAX; /* it has done its work: uv woke up, on_prepare runs the timers */
}

static void on_busy(uv_idle_t *busy)
{
}

/* uv waits for whole milliseconds, from now: the deadline is over by less than one when it wakes. Its own
 * clock has whole milliseconds, too; counted by that it would be almost two. */
static void set_alarm(struct env_uv *u)
{
    const struct deadline *first = deadlines_first(&u->env.timers);
    uint64_t at = first == NULL ? UINT64_MAX : first->at;
    if (at == u->alarm_at) return;
    u->alarm_at = at;
    if (first == NULL) {
        uv_timer_stop(&u->alarm);
        return;
    }
    uv_update_time(&u->loop);
    uint64_t now = clock_us(&u->env);
    uv_timer_start(&u->alarm, on_alarm, at > now ? (at - now + 999) / 1000 : 0, 0);
}

/* The end of the turn, right before uv waits. timers_changed and deferred_waiting need do nothing:
 * whatever they announce is found here, because nothing runs between this and the wait. */
static void on_prepare(uv_prepare_t *prepare)
{
    struct env_uv *u = prepare->data;
    u->turns++;
    io_threads_wake(u->io_threads); /* The next reads run beside the rest of this turn. */
    if (deadlines_first(&u->env.timers) != NULL) env_run_timers(&u->env);
    env_run_deferred(&u->env);
    env_uv_call_writes_done(u); /* once: a fast reader must not keep us from the others */
    env_run_deferred(&u->env);
    io_threads_wake(u->io_threads);
    if (list_is_empty(&u->writes_done))
        uv_idle_stop(&u->busy);
    else
        uv_idle_start(&u->busy, on_busy);
    set_alarm(u);
    u->now_is_known = false;
    u->turn_writes = 0;
}

static void timers_changed(struct env *env)
{
}

static void deferred_waiting(struct env *env)
{
}

/* ---- signals ---- */

static void on_uv_signal(uv_signal_t *handle, int signal)
{
    struct env_uv *u = handle->data;
    u->on_signal(u->on_signal_arg, signal, ++u->signals);
}

/* Log rotation and service managers send SIGHUP to request a reload, and a closing terminal sends it
 * too. None of them means to stop a server. */
static void on_hangup(uv_signal_t *handle, int signal)
{
    struct env_uv *u = handle->data;
    u->reload(u->on_signal_arg);
}

static void watch_signals(struct env_uv *u, const struct env_uv_opts *opts)
{
    signal(SIGPIPE, SIG_IGN); /* a peer that is gone is a write's EPIPE */
    uv_signal_init(&u->loop, &u->on_term);
    uv_signal_init(&u->loop, &u->on_int);
    uv_signal_init(&u->loop, &u->on_hangup);
    u->on_term.data = u->on_int.data = u->on_hangup.data = u;
    if (u->reload != NULL) uv_signal_start(&u->on_hangup, on_hangup, SIGHUP);
    if (u->on_signal == NULL) return;
    uv_signal_start(&u->on_term, on_uv_signal, SIGTERM);
    uv_signal_start(&u->on_int, on_uv_signal, SIGINT);
}

/* ---- limits of the process ---- */

static void raise_descriptor_limit(struct env_uv *u, uint64_t wanted)
{
    struct rlimit limit;
    if (wanted == 0 || getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
    if (limit.rlim_max < wanted) { /* only a privileged process may */
        struct rlimit more = { .rlim_cur = wanted, .rlim_max = wanted };
        if (setrlimit(RLIMIT_NOFILE, &more) == 0) return;
    }
    limit.rlim_cur = limit.rlim_max;
    setrlimit(RLIMIT_NOFILE, &limit);
    if (limit.rlim_cur < wanted)
        TRACE_WARN(
            &u->trace,
            "file descriptor limit is low; raise it (ulimit -n, LimitNOFILE=), because partitions and connections need descriptors limit=%llu recommended=%llu",
            (unsigned long long)limit.rlim_cur, (unsigned long long)wanted);
}

struct env_uv_io_stats env_uv_io_stats(const struct env_uv *u)
{
    return io_threads_stats(u->io_threads);
}

uint64_t env_uv_descriptors_limit(void)
{
    struct rlimit limit;
    return getrlimit(RLIMIT_NOFILE, &limit) == 0 ? limit.rlim_cur : 0;
}

uint64_t env_uv_descriptors_open(void)
{
    struct stat st; /* since Linux 6.2 it knows; to count ten thousand takes many milliseconds */
    if (stat("/proc/self/fd", &st) == 0 && st.st_size > 0) return (uint64_t)st.st_size;
    DIR *folder = opendir("/proc/self/fd");
    if (folder == NULL) return 0;
    uint64_t n = 0;
    while (readdir(folder) != NULL) n++;
    closedir(folder);
    return n - 3; /* ".", ".." and the folder's own */
}

uint64_t env_uv_memory_bytes(void)
{
    size_t bytes = 0;
    return uv_resident_set_memory(&bytes) == 0 ? bytes : 0;
}

/* Resident memory that malloc does not count as in use: code, stacks, and freed pages it keeps. */
static uint64_t memory_overhead(size_t in_use_bytes)
{
    uint64_t resident_bytes = env_uv_memory_bytes();
    return resident_bytes > in_use_bytes ? resident_bytes - in_use_bytes : 0;
}

/* A trim makes a system call for each gap in the heap, so a larger heap is trimmed less eagerly. */
static size_t freed_bytes_allowed(size_t heap_bytes)
{
    size_t bytes = heap_bytes / KEPT_HEAP_DIVISOR;
    if (bytes < KEPT_BYTES_MIN) return KEPT_BYTES_MIN;
    return bytes < KEPT_BYTES_MAX ? bytes : KEPT_BYTES_MAX;
}

/* A burst can begin and end between two calls, so the bytes in use do not reveal it. The growth of
 * the resident memory does. */
void env_uv_memory_trim(struct env_uv *u)
{
    struct mallinfo2 m = mallinfo2();
    size_t in_use_bytes = m.uordblks + m.hblkhd;
    uint64_t overhead_bytes = memory_overhead(in_use_bytes);
    if (overhead_bytes < u->memory_overhead) u->memory_overhead = overhead_bytes;
    size_t allowed_bytes = freed_bytes_allowed(m.arena);
    if (m.fordblks <= allowed_bytes || overhead_bytes <= u->memory_overhead + allowed_bytes) return;
    malloc_trim(0);
    u->memory_overhead = memory_overhead(in_use_bytes);
}

/* ---- life ---- */

static const struct env_failure *last_failure(struct env *env)
{
    return env_uv_thread_failure();
}

static uint64_t descriptor_limit(struct env *env)
{
    return env_uv_descriptors_limit();
}

static const struct env_ops ops = {
    .now_us = now_us,
    .clock_us = clock_us,
    .wall_ms = wall_ms,
    .random = random_bytes,
    .fatal = fatal,
    .timers_changed = timers_changed,
    .deferred_waiting = deferred_waiting,
    .spawn = env_uv_spawn,
    .file_open = env_uv_file_open,
    .make_folder = env_uv_make_folder,
    .rename = env_uv_rename,
    .unlink = env_uv_unlink,
    .remove_folder = env_uv_remove_folder,
    .sync_folder = env_uv_sync_folder,
    .list = env_uv_list,
    .exists = env_uv_exists,
    .disk = env_uv_disk,
    .listen = env_uv_listen,
    .dial_start = env_uv_dial_start,
    .dial_cancel = env_uv_dial_cancel,
    .resolve_start = env_uv_resolve_start,
    .resolve_cancel = env_uv_resolve_cancel,
    .last_failure = last_failure,
    .descriptor_limit = descriptor_limit,
};

struct env *env_uv_files(void)
{
    static const struct env_ops file_ops = { .file_open = env_uv_file_open,
                                             .last_failure = last_failure };
    static const struct env files = { .ops = &file_ops };
    return (struct env *)&files; /* Its operations change nothing in it. */
}

/* libuv's pool serves only name lookups, which may take half of it. Its size is fixed at the first one.
 * Malloc's arena per thread would cost more memory than the short work of our threads is worth. */
static void size_thread_pool(void)
{
    char width[16];
    snprintf(width, sizeof width, "%d", 2 * WIDTH_LOOKUP - 1);
    setenv("UV_THREADPOOL_SIZE", width, 1);
    mallopt(M_ARENA_MAX, 2);
    mallopt(M_MXFAST, 0); /* every frame's arena would consolidate the fast bins */
}

/* By default malloc returns the buffers of batches to the kernel as soon as two of them are free, and
 * the next ones cost a page fault every 4 KiB. env_uv_memory_trim returns what a burst leaves. */
static void keep_freed_buffers(void)
{
    mallopt(M_MMAP_THRESHOLD, KEPT_BYTES_MAX / 2);
    mallopt(M_TRIM_THRESHOLD, KEPT_BYTES_MAX);
}

/* Whoever starts a process may have closed them. Then a data file, or what uv wakes itself with, gets the
 * number of stderr, and our lines. */
static void hold_standard_descriptors(void)
{
    int fd;
    do fd = open("/dev/null", O_RDWR);
    while (fd >= 0 && fd < STDERR_FILENO);
    if (fd > STDERR_FILENO) close(fd);
}

struct env_uv *env_uv_new(const struct env_uv_opts *opts)
{
    struct env_uv *u = calloc(1, sizeof *u);
    ASSERT(u != NULL);
    hold_standard_descriptors();
    size_thread_pool();
    keep_freed_buffers();
    ASSERT(uv_mutex_init(&u->trace_mutex) == 0);
    ASSERT(uv_mutex_init(&u->read_turn) == 0);
    u->trace = (struct trace){ .level_min = opts->trace_level_min, .write = on_trace };
    u->trace_fd = opts->trace_fd == 0 ? STDERR_FILENO : opts->trace_fd;
    u->trace_format = opts->trace_format;
    u->on_signal = opts->on_signal;
    u->reload = opts->on_hangup;
    u->on_signal_arg = opts->arg;
    u->alarm_at = UINT64_MAX;
    u->stands_still_ms_max = opts->stands_still_ms_max;
    env_init(&u->env, &ops, &u->trace);
    list_init(&u->writes_done);
    list_init(&u->lookups_waiting);
    list_init(&u->names);

    ASSERT(uv_loop_init(&u->loop) == 0);
    uv_prepare_init(&u->loop, &u->prepare);
    uv_idle_init(&u->loop, &u->busy);
    uv_timer_init(&u->loop, &u->alarm);
    uv_timer_init(&u->loop, &u->pulse);
    u->prepare.data = u->alarm.data = u;
    uv_prepare_start(&u->prepare, on_prepare); /* also keeps uv_run going while nothing is open */
    watch_signals(u, opts);
    raise_descriptor_limit(u, opts->descriptors_wanted);
    u->io_threads = io_threads_new(&u->env, opts->io_threads);
    env_uv_jobs_init(u);
    return u;
}

struct env *env_uv_env(struct env_uv *u)
{
    return &u->env;
}

void env_uv_run(struct env_uv *u)
{
    env_uv_watch_begin(u);
    uv_run(&u->loop, UV_RUN_DEFAULT);
    env_uv_watch_end(u);
}

void env_uv_stop(struct env_uv *u)
{
    uv_stop(&u->loop);
}

static void check_closed(uv_handle_t *handle, void *arg)
{
    if (uv_is_closing(handle)) return;
    TRACE_ERROR(arg, "libuv handle still open at shutdown type=%s",
                uv_handle_type_name(handle->type));
    UNREACHABLE();
}

void env_uv_free(struct env_uv *u)
{
    if (u == NULL) return;
    env_uv_call_writes_done(u);
    io_threads_close(u->io_threads);
    uv_close((uv_handle_t *)&u->prepare, NULL);
    uv_close((uv_handle_t *)&u->busy, NULL);
    uv_close((uv_handle_t *)&u->alarm, NULL);
    uv_close((uv_handle_t *)&u->pulse, NULL);
    uv_close((uv_handle_t *)&u->on_term, NULL);
    uv_close((uv_handle_t *)&u->on_int, NULL);
    uv_close((uv_handle_t *)&u->on_hangup, NULL);
    env_uv_jobs_close(u);
    uv_walk(&u->loop, check_closed, &u->trace);
    uv_run(&u->loop, UV_RUN_DEFAULT);
    ASSERT(uv_loop_close(&u->loop) == 0);
    env_uv_names_forget(u);
    env_close(&u->env);
    uv_mutex_destroy(&u->read_turn);
    uv_mutex_destroy(&u->trace_mutex);
    log_history_close(&u->history);
    free(u);
}

int env_uv_end(struct env_uv *u, int result)
{
    for (size_t i = 0; i < WIDTH_LOOKUP; i++) {
        if (u->lookups[i] == NULL) continue;
        fflush(NULL);
        _exit(result);
    }
    env_uv_free(u);
    return result;
}
