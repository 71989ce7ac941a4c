/* env -- the seam: every effect of the product goes through here. env_uv stands on libuv and POSIX,
 * tests/sim on virtual time with a faulty disk and network; a whole cluster runs in one process.
 *
 * thread  one loop per struct env. Everything here is called on the loop's thread, except the
 *         functions marked "any thread" (files and paths), which a job's work may call.
 * rule    a callback comes exactly once and never from inside the function that starts it.
 * rule    between two callbacks of one loop turn time stands still: env_now_us is the turn's.
 * rule    an operation's struct is embedded in its owner's and stays where it is until the callback.
 */
#ifndef FLOTILLA_ENV_ENV_H
#define FLOTILLA_ENV_ENV_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/buf.h"
#include "common/base/deadlines.h"
#include "common/base/err.h"
#include "common/base/limits.h"
#include "common/base/list.h"
#include "common/base/slice.h"
#include "common/base/status.h"
#include "common/base/trace.h"

struct cloud;
struct env;
struct env_codec;
struct env_ops;
struct object_store;
struct secure;
struct secure_peer;

/* The common part; a backend embeds it first. */
struct env {
    const struct env_ops *ops;
    struct trace *trace;
    struct secure *secure; /* this process's TLS (common/net/secure.h); NULL if it has none */
    /* Behind the bucket of tiered storage (common/remote/object_store.h); NULL if there is none. */
    struct object_store *object_store;
    struct cloud *cloud; /* reaches identity services (common/cloud/cloud.h); may be NULL */
    size_t
        streams_n; /* open streams that count towards env_descriptor_limit; kept by the backend */
    /* Shifts the steps of coarse timers. A backend whose machines share one clock sets it. */
    uint64_t coarse_phase_us;
    /* private: kept by env.c for every backend */
    struct deadlines timers;
    struct list deferred;
};

/* ---- time, chance, the end ------------------------------------------------------------------- */

/* Monotonic microseconds; never falls; the same during one loop turn. */
uint64_t env_now_us(struct env *env);
static inline uint64_t env_now_ms(struct env *env)
{
    return env_now_us(env) / 1000;
}
/* Monotonic now, read afresh: for measuring how long something took. Any thread. */
uint64_t env_clock_us(struct env *env);
/* Wall clock, milliseconds since 1970. May jump. Any thread. */
int64_t env_wall_ms(struct env *env);
/* Unpredictable bytes (uuids, seeds). Deterministic in the simulator. Any thread. */
void env_random(struct env *env, void *out, size_t n);
/* A disk that lies, an invariant of a peer's that cannot be mended: says why and ends this process
 * at once, without cleaning up. Any thread. */
__attribute__((format(printf, 2, 3))) _Noreturn void env_fatal(struct env *env, const char *format,
                                                               ...);

/* ---- timers ---------------------------------------------------------------------------------- */

struct env_timer {
    void (*cb)(struct env_timer *t);
    /* private */
    struct deadline deadline;
};

/* One shot; starting a running one moves it. delay 0: in the next turn. Zeroed struct = stopped. */
void env_timer_start_us(struct env *env, struct env_timer *t, uint64_t delay_us,
                        void (*cb)(struct env_timer *t));
static inline void env_timer_start(struct env *env, struct env_timer *t, uint64_t delay_ms,
                                   void (*cb)(struct env_timer *t))
{
    env_timer_start_us(env, t, delay_ms * 1000, cb);
}
/* For periodic work that may come up to 50 ms early or late. The deadline is rounded to the nearest
 * multiple of ENV_COARSE_STEP_MS on the monotonic clock, so that all such timers of a machine share
 * one wake-up. A delay of less than one step is exact. */
enum { ENV_COARSE_STEP_MS = 100 };
void env_timer_start_coarse(struct env *env, struct env_timer *t, uint64_t delay_ms,
                            void (*cb)(struct env_timer *t));
void env_timer_stop(struct env *env, struct env_timer *t);
static inline bool env_timer_is_running(const struct env_timer *t)
{
    return deadline_is_armed(&t->deadline);
}

/* ---- the end of a turn ----------------------------------------------------------------------- */

/* Called once at the end of the loop turn in which it was asked for: that is where a module does
 * what its callbacks marked dirty. Asked again meanwhile: still once. Asked from inside a deferred
 * callback: once more in the same turn, after those already waiting. Zeroed struct = not waiting. */
struct env_deferred {
    void (*cb)(struct env_deferred *d);
    /* private */
    struct list node;
};

void env_defer(struct env *env, struct env_deferred *d, void (*cb)(struct env_deferred *d));
void env_defer_cancel(struct env_deferred *d);

/* ---- jobs: blocking work off the loop --------------------------------------------------------- */

/* Each class has its own width, so that none waits behind another. */
enum env_job_class {
    ENV_JOB_HARD_STATE, /* votes: one at a time, never behind data */
    ENV_JOB_SYNC,       /* writes and syncs of a group commit */
    ENV_JOB_READ,       /* cold reads for fetches and followers */
    ENV_JOB_OTHER,      /* recovery, cuts, rolls, retention, copies */
    ENV_JOB_IDLE,       /* checking what lies there: one at a time, after all others at the disk */
    ENV_JOB_CRYPTO,     /* handshakes and password checks of clients: one at a time */
    ENV_JOB_CLUSTER_CRYPTO, /* handshakes between nodes, which must not wait for clients */
    ENV_JOB_REMOTE, /* requests to the bucket; its threads start only when they are needed */
    ENV_JOB_CLASSES
};

struct env_job {
    void (*work)(struct env_job *job); /* any thread; touches its own operation and files only */
    void (*done)(struct env_job *job); /* on the loop */
    /* private */
    enum env_job_class job_class;
    struct env *env;
    struct list node;
    uint64_t queued_us;
};

void env_spawn(struct env *env, struct env_job *job, enum env_job_class job_class,
               void (*work)(struct env_job *job), void (*done)(struct env_job *job));

/* ---- files and paths: any thread, blocking ----------------------------------------------------- */
/* Outcomes: OK, NOT_FOUND, EXISTS, DISK_FULL, BUSY (a lock held elsewhere), DENIED (permissions,
 * read-only file system, descriptor limit), IO (everything else). Paths are relative to the
 * process's working folder or absolute. A file written must be synced through the same env_file
 * (the kernel's error cursor is the descriptor's). A failed sync is never tried again: see
 * env_fatal. */

/* The system's own account of a failed file or path operation. A status only says how a caller
 * should react; messages for operators need this. */
struct env_failure {
    enum status status;
    int error;             /* errno; 0 if unknown */
    const char *operation; /* a verb phrase for "cannot %s PATH"; NULL if unknown */
    char path[256];        /* empty if unknown */
};

/* Returns the calling thread's latest failure if its status is `status`, and otherwise a record
 * that holds only `status`. Like errno, it must be read before the next operation fails. A job's
 * `done` callback sees the latest failure of its `work`. NOT_FOUND and EXISTS are ordinary results:
 * they are not recorded and do not replace an earlier failure. */
struct env_failure env_last_failure(struct env *env, enum status status);
/* Like status_text, but prefers the system's words: "Permission denied". */
const char *env_failure_reason(struct env *env, enum status status);
/* Sets `err` to "cannot open /data/x: Permission denied", followed by the remedy if the error has
 * an obvious one. `path` is used if the failure names no file. */
void env_failure_explain(struct env *env, enum status status, const char *path, struct err *err);

/* How many files and streams this process may have open. It can change while the process runs. */
uint64_t env_descriptor_limit(struct env *env);

struct env_file;

enum env_open {
    ENV_OPEN_READ = 1,
    ENV_OPEN_WRITE = 2,          /* read and write */
    ENV_OPEN_CREATE = 4,         /* with WRITE: create, EXISTS if it is there */
    ENV_OPEN_CREATE_OR_OPEN = 8, /* with WRITE */
    /* With WRITE: the file will be overwritten in place, also when the disk is full. While the file
     * is still empty, this turns off copy-on-write for it on btrfs. It is only a hint: after a
     * snapshot, or on ZFS, an overwrite can still fail with DISK_FULL. */
    ENV_OPEN_IN_PLACE = 16,
    ENV_OPEN_PRIVATE = 32, /* with WRITE: the file gets mode 0600, also if it already exists */
    ENV_OPEN_SECRET = 64,  /* fails with INVALID if every user of the machine can read the file */
    /* Reads leave the disk's queue to the writes: all such files together have at most one small
     * request in it, and nothing is read ahead. */
    ENV_OPEN_YIELDING = 128,
};

enum status env_file_open(struct env *env, const char *path, unsigned flags, struct env_file **out);
void env_file_close(struct env_file *file);
/* Reads up to n bytes; fewer only at the end of the file. */
enum status env_file_read(struct env_file *file, void *at, size_t n, uint64_t position,
                          size_t *got);
/* Writes all or answers a failure, after which the content between position and the end of what was
 * asked is unknown. */
enum status env_file_write(struct env_file *file, const void *at, size_t n, uint64_t position);
enum status env_file_writev(struct env_file *file, const struct slice *pieces, size_t count,
                            uint64_t position);
/* Like env_file_write, but bypasses the page cache (O_DIRECT) where the file system allows it. `at`,
 * `n` and `position` are multiples of ENV_DIRECT_ALIGNMENT. The write still needs a sync. No other
 * thread may use `file` meanwhile. */
enum { ENV_DIRECT_ALIGNMENT = 4096 };
enum status env_file_write_direct(struct env_file *file, const void *at, size_t n,
                                  uint64_t position);
enum status env_file_size(struct env_file *file, uint64_t *out);
enum status env_file_truncate(struct env_file *file, uint64_t size_bytes);
enum status env_file_datasync(struct env_file *file);
/* Everything written before on the file system that holds `file`. */
enum status env_file_syncfs(struct env_file *file);
/* Sends the file's dirty pages to the disk, or waits for those that are on their way. Neither makes
 * anything durable: the disk may cache them, and the file's size is not committed. The next sync
 * does not repeat an error that is reported here, so it is as fatal as a failed sync. */
enum env_writeback { ENV_WRITEBACK_START, ENV_WRITEBACK_WAIT };
enum status env_file_writeback(struct env_file *file, enum env_writeback step);
/* What is on disk of it leaves the kernel's cache, so that the next read asks the disk. A wish. */
void env_file_uncache(struct env_file *file);
/* Asks the kernel to read this range into its cache, and does not wait for it. A hint. */
void env_file_prefetch(struct env_file *file, uint64_t position, size_t size_bytes);
/* Exclusive, for the life of the env_file; BUSY if another process has it. */
enum status env_file_lock(struct env_file *file);

enum status env_path_make_folder(struct env *env, const char *path); /* OK if it is there */
enum status env_path_rename(struct env *env, const char *from, const char *to);
enum status env_path_unlink(struct env *env, const char *path);        /* OK if it is not there */
enum status env_path_remove_folder(struct env *env, const char *path); /* must be empty */
enum status env_path_sync_folder(struct env *env, const char *path);   /* its entries are durable */
/* Names without "." and "..", sorted. The callback may not remove entries. */
enum status env_path_list(struct env *env, const char *path,
                          void (*each)(void *arg, const char *name, bool is_folder), void *arg);
enum status env_path_exists(struct env *env, const char *path); /* OK or NOT_FOUND */

enum env_fs_kind { ENV_FS_OTHER, ENV_FS_EXT4, ENV_FS_XFS };
/* The free space of a file system that reports no size, as some FUSE and network ones do. */
#define ENV_DISK_UNKNOWN_BYTES ((uint64_t)INT64_MAX)
struct env_disk {
    /* 0 if lacks_inodes. ENV_DISK_UNKNOWN_BYTES if total_bytes is 0, which means unknown. */
    uint64_t free_bytes;
    uint64_t total_bytes;
    bool lacks_inodes; /* too few are left to create the files of another segment */
    enum env_fs_kind kind;
    uint64_t id;                /* the same for all that one syncfs reaches */
    bool syncfs_reports_errors; /* the file system itself and Linux >= 5.17 */
    /* data=writeback, or no journal: after a power loss a file may hold what nobody wrote */
    bool is_writeback;
    /* What cannot be read can be written in whole blocks of this size only: of a part the rest would
     * have to be read first. */
    uint32_t block_bytes;
};
enum status env_path_disk(struct env *env, const char *path, struct env_disk *out);

/* ---- streams: bytes in order between processes ------------------------------------------------- */

/* host:port; the host a name, an IPv4 or an IPv6 literal without brackets */
struct env_address {
    char host[256];
    uint16_t port;
};
/* Numeric form of the other side, as accepted or resolved: "127.0.0.1:40312", "[::1]:40312". */
#define ENV_PEER_TEXT_SIZE 64

/* One resolved address, for comparing with allow lists. */
struct env_ip {
    uint8_t bytes[16]; /* IPv4 as ::ffff:a.b.c.d */
};

struct env_stream;
struct env_listener;

struct env_room {
    uint8_t *at;
    size_t n;
};

/* A stream's owner. on_end comes at most once (the other side ended, or an error); after it
 * come only the callbacks of running writes, with a failure. The owner then closes the stream. */
struct env_stream_events {
    /* Where the next bytes go: at least one byte of room, valid until on_read. */
    struct env_room (*on_room)(void *owner);
    void (*on_read)(void *owner, size_t n);
    void (*on_end)(void *owner, enum status why); /* CLOSED, UNREACHABLE, IO */
};

struct env_write {
    void (*cb)(struct env_write *w, enum status result);
    /* private */
    void *backend;
    struct list node;
    enum status result; /* of one that is done and not yet called back */
};

struct env_listen_op {
    void (*on_accept)(void *owner, struct env_stream *take_stream);
    void *owner;
    /* For the cluster's own processes: it still accepts when clients have used up their descriptors. */
    bool is_internal;
};

/* Binds and listens; port 0 takes a free one (env_listener_port). EXISTS if the address is taken,
 * INVALID if the host is no address of this machine. */
enum status env_listen(struct env *env, const struct env_address *at, struct env_listen_op op,
                       struct env_listener **out);
uint16_t env_listener_port(const struct env_listener *l);
/* No accept after it returns. */
void env_listener_close(struct env_listener *l);

struct env_dial {
    struct env_address to;
    uint64_t timeout_ms; /* looking the name up included */
    /* result OK: the stream is the owner's. REFUSED, UNREACHABLE, TIMED_OUT, NOT_FOUND (no such
     * name), CLOSED (it was made, and reset at once), CANCELED. */
    void (*cb)(struct env_dial *d, enum status result, struct env_stream *take_stream);
    /* private */
    void *backend;
};

void env_dial_start(struct env *env, struct env_dial *d);
/* The callback comes with CANCELED unless it is already on its way. */
void env_dial_cancel(struct env *env, struct env_dial *d);

/* Gives the stream its owner; until then nothing is read. Reading starts stopped. */
void env_stream_own(struct env_stream *s, const struct env_stream_events *events, void *owner);
/* Lets the backend read on an I/O thread. It may then call `on_lend_room` in place of on_room. The
 * owner must not move or free that room before the next on_read, or before it has closed the stream.
 * That on_read comes even after env_stream_read_stop, and its `n` may be 0. Before it,
 * `on_lent_read` gets the same `n` on the I/O thread, for work on each byte. */
void env_stream_allow_lending(struct env_stream *s, struct env_room (*on_lend_room)(void *owner),
                              void (*on_lent_read)(void *owner, size_t n));
void env_stream_read_start(struct env_stream *s);
void env_stream_read_stop(struct env_stream *s);
/* Writes all pieces in order, after those of earlier writes. The pieces' bytes stay valid until the
 * callback; the array need not. */
void env_stream_write(struct env_stream *s, struct env_write *w, const struct slice *pieces,
                      size_t count, void (*cb)(struct env_write *w, enum status result));
/* Whether the other side took some of a write that runs (64 KiB) since it began, or since this was last asked: a
 * slow line takes a while for what a dead one never takes. */
bool env_stream_moves(struct env_stream *s);
/* Like shutdown(SHUT_WR): the peer reads all that was written, and then the end of the stream. No write
 * may run or follow, and reading goes on. A TLS peer gets no close_notify. */
void env_stream_shutdown(struct env_stream *s);
/* Ends the stream at once; frees it after running writes were called back. No on_end, no on_read. */
void env_stream_close(struct env_stream *s);
void env_stream_peer(const struct env_stream *s, char text[ENV_PEER_TEXT_SIZE], struct env_ip *ip);

/* While no name server answers, a name means what it meant last; so it does for env_dial. */
struct env_resolve {
    char host[256];
    void (*cb)(struct env_resolve *r, enum status result, const struct env_ip *ips, size_t n);
    /* private */
    void *backend;
};
void env_resolve_start(struct env *env, struct env_resolve *r);
/* The callback comes with CANCELED unless it is already on its way. */
void env_resolve_cancel(struct env *env, struct env_resolve *r);

/* ---- for backends ------------------------------------------------------------------------------ */

struct env_ops {
    uint64_t (*now_us)(struct env *env);
    uint64_t (*clock_us)(struct env *env);
    int64_t (*wall_ms)(struct env *env);
    void (*random)(struct env *env, void *out, size_t n);
    void (*fatal)(struct env *env, const char *line); /* does not return */
    void (*timers_changed)(struct env *env);   /* deadlines_first(&env->timers) may be another */
    void (*deferred_waiting)(struct env *env); /* env->deferred got its first node */
    void (*spawn)(struct env *env, struct env_job *job);
    enum status (*file_open)(struct env *env, const char *path, unsigned flags,
                             struct env_file **out);
    enum status (*make_folder)(struct env *env, const char *path);
    enum status (*rename)(struct env *env, const char *from, const char *to);
    enum status (*unlink)(struct env *env, const char *path);
    enum status (*remove_folder)(struct env *env, const char *path);
    enum status (*sync_folder)(struct env *env, const char *path);
    enum status (*list)(struct env *env, const char *path,
                        void (*each)(void *arg, const char *name, bool is_folder), void *arg);
    enum status (*exists)(struct env *env, const char *path);
    enum status (*disk)(struct env *env, const char *path, struct env_disk *out);
    enum status (*listen)(struct env *env, const struct env_address *at, struct env_listen_op op,
                          struct env_listener **out);
    void (*dial_start)(struct env *env, struct env_dial *d);
    void (*dial_cancel)(struct env *env, struct env_dial *d);
    void (*resolve_start)(struct env *env, struct env_resolve *r);
    void (*resolve_cancel)(struct env *env, struct env_resolve *r);
    const struct env_failure *(*last_failure)(struct env *env); /* may be NULL */
    uint64_t (*descriptor_limit)(struct env *env);
};

/* Backends' handles begin with these; the inline wrappers of env.c go through them. */
struct env_file_ops {
    void (*close)(struct env_file *file);
    enum status (*read)(struct env_file *file, void *at, size_t n, uint64_t position, size_t *got);
    enum status (*writev)(struct env_file *file, const struct slice *pieces, size_t count,
                          uint64_t position);
    /* may be NULL */
    enum status (*write_direct)(struct env_file *file, const void *at, size_t n, uint64_t position);
    enum status (*size)(struct env_file *file, uint64_t *out);
    enum status (*truncate)(struct env_file *file, uint64_t size_bytes);
    enum status (*datasync)(struct env_file *file);
    enum status (*syncfs)(struct env_file *file);
    enum status (*writeback)(struct env_file *file, enum env_writeback step);
    void (*uncache)(struct env_file *file);                                        /* may be NULL */
    void (*prefetch)(struct env_file *file, uint64_t position, size_t size_bytes); /* may be NULL */
    enum status (*lock)(struct env_file *file);
};
struct env_file {
    const struct env_file_ops *ops;
};
struct env_stream_ops {
    void (*own)(struct env_stream *s, const struct env_stream_events *events, void *owner);
    void (*read_start)(struct env_stream *s);
    void (*read_stop)(struct env_stream *s);
    void (*write)(struct env_stream *s, struct env_write *w, const struct slice *pieces,
                  size_t count);
    size_t (*untaken)(const struct env_stream *s); /* written bytes, here and on the way */
    void (*shutdown)(struct env_stream *s);
    void (*close)(struct env_stream *s);
    void (*peer)(const struct env_stream *s, char text[ENV_PEER_TEXT_SIZE], struct env_ip *ip);
    /* See env_codec.h. */
    struct env_stream *(*attach_codec)(struct env_stream *take_s, struct env_codec *take_codec,
                                       struct slice input, struct account *account);
    void (*abort)(struct env_stream *s);
};
struct env_stream {
    const struct env_stream_ops *ops;
    /* when env_stream_moves last said yes, or a write had to wait (the backend says so) */
    size_t untaken_bytes;
    const struct secure_peer *secure_peer; /* NULL on a plaintext stream */
    struct env_codec *codec;               /* NULL if the bytes travel unchanged */
    struct env_room (*on_lend_room)(void *owner);
    void (*on_lent_read)(void *owner, size_t n);
};
struct env_listener_ops {
    uint16_t (*port)(const struct env_listener *l);
    void (*close)(struct env_listener *l);
};
struct env_listener {
    const struct env_listener_ops *ops;
};

/* A backend calls these: at its birth and end, when time has come, at the end of a turn. */
void env_init(struct env *env, const struct env_ops *ops, struct trace *trace);
void env_close(struct env *env);
/* Runs the timers whose time has come at env_now_us. */
void env_run_timers(struct env *env);
/* Runs what was deferred, until nothing is. */
void env_run_deferred(struct env *env);

#endif
