/* env_uv_loop -- what the files of env_uv share. Included by env_uv*.c only.
 *
 * A turn: uv calls what sockets and finished jobs have to say -> on_prepare: due timers, deferred
 * work, finished writes -> time is forgotten -> uv waits. The first who asks for the time after the
 * wait sets it for the whole turn. */
#ifndef FLOTILLA_ENV_ENV_UV_LOOP_H
#define FLOTILLA_ENV_ENV_UV_LOOP_H

#include <netinet/in.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <sys/socket.h>
#include <uv.h>

#include "common/base/log_history.h"
#include "common/env/env.h"
#include "common/env/env_uv.h"
#include "common/env/env_uv_io_threads.h"
#include "common/env/env_uv_wakeup.h"

/* How many jobs of a class run at once. One thread each, so that a class never waits for another. */
enum {
    WIDTH_HARD_STATE = 1,
    WIDTH_SYNC = 25, /* 16 syncs of a round, 8 large appends and the journal */
    WIDTH_READ = 8,
    WIDTH_OTHER = 4,
    WIDTH_IDLE = 1,
    WIDTH_CRYPTO = 1,
    WIDTH_CLUSTER_CRYPTO = 1,
    WIDTH_LOCAL = WIDTH_HARD_STATE + WIDTH_SYNC + WIDTH_READ + WIDTH_OTHER + WIDTH_IDLE +
                  WIDTH_CRYPTO + WIDTH_CLUSTER_CRYPTO,
    WIDTH_REMOTE = 16,
    WIDTH_ALL = WIDTH_LOCAL + WIDTH_REMOTE,
    /* getaddrinfo, in uv's own slow class. Each name that nobody answers for holds one for many seconds, and
     * several machines may be gone at once. */
    WIDTH_LOOKUP = 8,
};

struct env_uv_worker {
    struct env_uv *u;
    enum env_job_class job_class;
    pthread_t thread;
    sem_t has_job;
    bool is_busy;                      /* used only by the event loop */
    struct env_job *job;               /* its thread may replace it while it is busy */
    const struct env_failure *failure; /* of the job with which it returned, or NULL */
    struct list returned;              /* in env_uv.workers_returned */
};

struct env_uv_class {
    struct env_uv_worker *workers;
    unsigned width;
    /* The rest is guarded by env_uv.jobs_mutex. */
    struct list queue;    /* of env_job.node */
    struct list finished; /* jobs whose worker has gone on; their callbacks are still to come */
    size_t finished_n, finished_max;
};

struct env_uv {
    struct env env; /* first: struct env * is struct env_uv * */
    uv_loop_t loop;
    struct trace trace;
    int trace_fd;
    enum trace_format trace_format;
    uv_mutex_t trace_mutex; /* of the next two */
    struct log_history history;
    uint64_t lines_left_out; /* since the last that was taken */

    uv_prepare_t prepare;
    uv_idle_t busy;    /* active while something waits for the next turn: uv then does not sleep */
    uv_timer_t alarm;  /* wakes uv for the first deadline */
    uint64_t alarm_at; /* UINT64_MAX = not set */
    uint64_t now_us;
    bool now_is_known;

    uv_signal_t on_term, on_int, on_hangup;
    void (*on_signal)(void *arg, int signal, unsigned count);
    void (*reload)(void *arg);
    void *on_signal_arg;
    unsigned signals;

    uv_mutex_t read_turn; /* held during each disk read of a file with ENV_OPEN_YIELDING */
    uv_mutex_t jobs_mutex;
    struct list workers_returned; /* guarded by jobs_mutex */
    struct env_uv_wakeup *jobs_finished;
    unsigned jobs_running;
    unsigned workers_started; /* a prefix of `workers` */
    struct env_uv_class classes[ENV_JOB_CLASSES];
    struct env_uv_worker workers[WIDTH_ALL];

    uint64_t memory_overhead; /* least resident bytes beyond those in use since the last trim */

    struct env_uv_lookup *lookups[WIDTH_LOOKUP]; /* that run; NULL = free */
    struct list lookups_waiting;
    struct list names; /* that were answered for */
    size_t name_count;

    /* env_uv_watch.c */
    uint64_t stands_still_ms_max;
    atomic_uint_fast64_t turns;
    uv_timer_t pulse; /* a turn now and then, also when there is nothing to do */
    uv_thread_t watcher;
    uv_mutex_t watch_mutex; /* of the two below */
    uv_cond_t watch_news;
    bool watch_ends;

    struct list
        writes_done;      /* of env_write.node: taken by the kernel at once, not yet called back */
    unsigned turn_writes; /* that the event loop made itself in this turn */
    struct io_threads *io_threads; /* may be NULL */
    struct env_uv_scratch scratch;
};

static inline struct env_uv *env_uv_of(struct env *env)
{
    return (struct env_uv *)env;
}

/* env_uv_status.c */
struct env_failure *env_uv_thread_failure(void); /* of the calling thread */
/* Returns the status of errno `error`, and records the failure for env_last_failure. */
enum status env_uv_fail(int error, const char *operation, const char *path);
enum status env_uv_status_of_errno(int error);  /* files */
enum status env_uv_status_of_stream(int error); /* of a connected stream; uv's negative codes */
enum status env_uv_status_of_dial(int error);   /* of a connection to be; uv's negative codes */

/* env_uv_watch.c: while the loop runs */
void env_uv_watch_begin(struct env_uv *u);
void env_uv_watch_end(struct env_uv *u);

/* env_uv_cores.c: whole cores, at least 1; UINT_MAX without a quota */
unsigned env_uv_cgroup_cores(const char *membership_file, const char *mount);
unsigned env_uv_cgroup_threads(const char *membership_file, const char *mount);

/* env_uv_job.c */
void env_uv_jobs_init(struct env_uv *u);
void env_uv_jobs_close(struct env_uv *u); /* runs the loop until all jobs are called back */
void env_uv_spawn(struct env *env, struct env_job *job);

/* env_uv_file.c */
enum status env_uv_file_open(struct env *env, const char *path, unsigned flags,
                             struct env_file **out);

/* env_uv_path.c */
enum status env_uv_make_folder(struct env *env, const char *path);
enum status env_uv_rename(struct env *env, const char *from, const char *to);
enum status env_uv_unlink(struct env *env, const char *path);
enum status env_uv_remove_folder(struct env *env, const char *path);
enum status env_uv_sync_folder(struct env *env, const char *path);
enum status env_uv_list(struct env *env, const char *path,
                        void (*each)(void *arg, const char *name, bool is_folder), void *arg);
enum status env_uv_exists(struct env *env, const char *path);
enum status env_uv_disk(struct env *env, const char *path, struct env_disk *out);
struct statfs;
void env_uv_disk_space(const struct statfs *fs, struct env_disk *out);
bool env_uv_orders_no_data(const char *path); /* /proc/fs/ext4/sda1/options */

/* env_uv_address.c */
bool env_uv_ip_of_text(const char *text, struct env_ip *out); /* a literal */
void env_uv_ip_of_sockaddr(const struct sockaddr *from, struct env_ip *out);
socklen_t env_uv_sockaddr_of(const struct env_ip *ip, uint16_t port, struct sockaddr_storage *out);
uint16_t env_uv_port_of_sockaddr(const struct sockaddr *from);
void env_uv_text_of_sockaddr(const struct sockaddr *from, char out[ENV_PEER_TEXT_SIZE]);

/* env_uv_lookup.c: one look-up in uv's thread pool. cb comes once, unless canceled. */
enum { LOOKUP_IPS_MAX = 16 };
struct env_uv_lookup;
struct env_uv_lookup *env_uv_lookup_start(struct env_uv *u, const char *host,
                                          void (*cb)(void *arg, enum status result,
                                                     const struct env_ip *ips, size_t n),
                                          void *arg);
void env_uv_lookup_cancel(struct env_uv_lookup *l); /* cb never comes; l is gone for the caller */
void env_uv_names_forget(struct env_uv *u);
void env_uv_resolve_start(struct env *env, struct env_resolve *r);
void env_uv_resolve_cancel(struct env *env, struct env_resolve *r);

/* env_uv_stream.c */
struct env_uv_write;
struct env_uv_stream {
    struct env_stream stream; /* first */
    struct env_uv *u;
    uv_poll_t poll;
    int polled_events;
    const struct env_stream_events *events;
    void *owner;
    bool is_reading, has_ended, is_aborted, is_closed;
    struct env_deferred resume;
    struct list writes; /* unfinished, the oldest first */
    bool awaits_writable;
    bool became_readable; /* while a transfer was writing */
    size_t unsent_bytes, leftover_output_bytes;
    struct account *account;
    size_t charged_bytes;
    struct env_ip ip;
    char peer[ENV_PEER_TEXT_SIZE];

    bool is_transferring; /* while it is set, the members below belong to an I/O thread */
    struct io_transfer transfer;
    struct env_uv_socket socket;
    struct env_uv_write *writing; /* NULL if the transfer reads */
    bool is_write_finished;
    struct env_room lent_room;
    size_t read_bytes; /* of the latest read */
};
/* Returns NULL if the socket cannot be polled. Until it is connected, `poll` is the caller's. */
struct env_uv_stream *env_uv_stream_new(struct env_uv *u, int take_fd);
void env_uv_stream_connected(struct env_uv_stream *s); /* its socket has a peer now */
void env_uv_call_writes_done(struct env_uv *u);

/* env_uv_listen.c, env_uv_dial.c */
enum status env_uv_listen(struct env *env, const struct env_address *at, struct env_listen_op op,
                          struct env_listener **out);
void env_uv_dial_start(struct env *env, struct env_dial *d);
void env_uv_dial_cancel(struct env *env, struct env_dial *d);

#endif
