/* env_sim_private -- what the simulator's own files share. Nobody else includes it.
 *   env_sim.c          the world: clock, events, hash, runs
 *   env_sim_process.c  incarnations: turns, death, traces
 *   env_sim_grave.c    what the dead leave behind
 *   env_sim_jobs.c     jobs
 *   env_sim_cpu.c      CPU time
 *   env_sim_net.c      names, links, listeners, dials
 *   env_sim_conn.c     connections, as kernels have them; env_sim_stream.c as processes have them
 *   env_sim_disk.c     the images and what a power loss leaves of them
 *   env_sim_entries.c  folders, their entries, the journal of changes to them
 *   env_sim_file.c     env's files and paths: faults, costs, errors
 *   env_sim_lies.c     what tests do to a disk from outside
 *   env_sim_broken.c   blocks that cannot be read */
#ifndef FLOTILLA_TESTS_SIM_ENV_ENV_SIM_PRIVATE_H
#define FLOTILLA_TESTS_SIM_ENV_ENV_SIM_PRIVATE_H

#include <setjmp.h>

#include "common/base/rng.h"
#include "tests/sim/env/env_sim.h"

enum { SIM_HOSTS_MAX = 128, SIM_SECTOR = 512, SIM_PAGE = 4096 };

void *sim_alloc(size_t n); /* zeroed, never NULL */

/* ---- events of the world ---- */

struct sim_event {
    struct deadline deadline;
    void (*run)(struct sim *sim, struct sim_event *ev);
    uint32_t who;  /* for the hash: what kind of event, whose */
    bool is_quiet; /* by itself no sign that anything moves: a turn, a time limit, a test's plan */
};

struct sim_link {
    struct sim_range us;
    uint32_t reset_ppm;
    bool has_us, has_resets, cut, rejects;
};

struct sim_name {
    struct list node;
    char text[256];
    uint32_t host; /* 0 = taken away */
};

/* Where env_fatal lands: a callback, a work or a call of one process. */
struct sim_guard {
    jmp_buf jump;
    struct sim_env *env;
    struct sim_guard *outer;
};

struct sim {
    struct sim_opts opts;
    uint64_t now_us, hash, trace_order;
    struct deadlines events;
    size_t quiet_armed;
    struct rng dice_sched, dice_net, dice_disk, dice_env, dice_test;
    int64_t wall_offset_ms;
    struct sim_guard *guard;
    struct list processes; /* in order of birth */
    unsigned dying;        /* of them */
    struct list disks;
    struct list conns, listeners, names, calls;
    uint16_t ports_taken; /* ephemeral ones so far */
    uint32_t hosts, processes_made;
    uint64_t conns_made;
    void (*on_sent)(void *arg, const struct sim_sent *x);
    void *on_sent_arg;
    struct sim_link links[SIM_HOSTS_MAX + 1][SIM_HOSTS_MAX + 1];
    struct sim_uplink {
        uint64_t bytes_per_s; /* 0: no limit */
        uint64_t free_us;     /* when all that was sent has left */
    } uplinks[SIM_HOSTS_MAX + 1];
};

void sim_event_arm(struct sim *sim, struct sim_event *ev, uint64_t at_us);
void sim_event_disarm(struct sim *sim, struct sim_event *ev);
static inline bool sim_event_is_armed(const struct sim_event *ev)
{
    return deadline_is_armed(&ev->deadline);
}
void sim_mix(struct sim *sim, uint64_t a, uint64_t b);
void sim_mix_bytes(struct sim *sim, const void *at, size_t n);
uint64_t sim_draw(struct rng *dice, struct sim_range range);
bool sim_chance(struct rng *dice, uint64_t of, uint64_t in);

/* ---- one incarnation of a process ---- */

/* What waits to be told to a process; deliver() may free it. */
struct sim_delivery {
    struct list node;
    void (*deliver)(struct sim_delivery *d);
    uint32_t who;
};

enum sim_life { SIM_ALIVE, SIM_DYING, SIM_DEAD };

struct sim_env {
    struct env env; /* first: struct env * is struct sim_env * */
    struct trace trace;
    struct sim *sim;
    struct sim_process *process;
    struct list node; /* in process->envs */
    enum sim_life life;
    enum sim_crash dies_how;
    bool died_inside; /* env_fatal left its program in the middle of a function */
    bool in_turn;
    unsigned guards; /* how many frames of its program are on the stack */
    struct sim_event turn;
    struct list inbox, batch;
    uint64_t busy_until_us, cost_us, lateness_us; /* lateness: how late it wakes up next time */
    uint64_t tear_left; /* disk operations that a work torn by the crash still does */
    /* jobs */
    struct sim_job *working;
    struct list jobs_waiting[ENV_JOB_CLASSES], jobs;
    unsigned jobs_running[ENV_JOB_CLASSES];
    /* what it holds */
    struct list files, streams, listeners, dials, resolves;
};

struct sim_line {
    uint64_t at_us, order;
    enum trace_level level;
    char *text;
};

struct sim_process {
    struct list node;
    struct sim *sim;
    struct sim_disk *disk;
    char name[64];
    char ip[20];
    uint32_t number, host;
    struct list envs; /* newest last */
    struct sim_env *env;
    uint32_t incarnation;
    uint64_t runs;    /* times its program was called */
    size_t files_max; /* 0: no limit */
    bool paused, silent;
    bool is_charged_cpu;
    uint32_t core_ppm;   /* see sim_process_limit_cpu */
    uint64_t unspent_ns; /* charged, but less than a microsecond */
    uint64_t turn_began_cpu_us, longest_turn_us;
    int64_t wall_offset_ms;
    void *root;
    void (*dispose)(void *root);
    char *fatal;
    struct sim_line *lines;
    size_t lines_begun; /* lines ever; line i is at i % opts.trace_lines */
    size_t lines_capacity;
};

static inline struct sim_env *sim_env_of(struct env *env)
{
    return (struct sim_env *)env;
}

/* Runs fn(arg) with a landing for env_fatal; then, if the process is dying and nothing of it is on
 * the stack any more, its death. */
void sim_guarded(struct sim_env *e, void (*fn)(void *arg), void *arg);
/* For the next turn. Dropped if e is not alive. */
void sim_deliver(struct sim_env *e, struct sim_delivery *d);
/* Any reason for a turn: sees that there is one in time. */
void sim_turn_arm(struct sim_env *e);
/* It shall die as soon as it is off the stack; its env has no effect from now on. */
void sim_env_die(struct sim_env *e, enum sim_crash how);
/* Dying processes with nothing on the stack die now. */
void sim_reap(struct sim *sim);
void sim_process_free(struct sim_process *p);
/* ASSERTs that a function of the loop's thread is called on it. */
void sim_on_loop(const struct sim_env *e);
/* Microseconds that a blocking operation of the running code takes. */
void sim_spend(struct sim_env *e, uint64_t us);

enum sim_work {
    SIM_WORK_TURN,
    SIM_WORK_TIME,
    SIM_WORK_SOCKET_CALL,
    SIM_WORK_SOCKET_BYTE,
    SIM_WORK_JOB,
    SIM_WORK_DISK_CALL,
    SIM_WORK_LOG_LINE,
};
/* The running code takes the CPU time of that work, if its process has a limit. */
void sim_charge(struct sim_env *e, enum sim_work work, uint64_t count);

/* Kept reachable for ever: no leak. */
void sim_bury(const void *at);
/* What is allocated from now on is e's (NULL: the test's); returns whose it was before. */
const struct sim_env *sim_grave_note(const struct sim_env *e);
/* e is dead; buried: what it still holds is no leak. */
void sim_grave_close(const struct sim_env *e, bool is_buried);

/* ---- jobs ---- */

void sim_spawn(struct env *env, struct env_job *job);
/* At a death: those that had begun may have been in the middle of their work (with the disk gone
 * after some operations); all are forgotten. */
void sim_jobs_end(struct sim_env *e, bool run_some);
void sim_jobs_resume(struct sim_env *e);
bool sim_jobs_any(const struct sim_env *e);

/* ---- network ---- */

enum status sim_listen(struct env *env, const struct env_address *at, struct env_listen_op op,
                       struct env_listener **out);
void sim_dial_start(struct env *env, struct env_dial *d);
void sim_dial_cancel(struct env *env, struct env_dial *d);
void sim_resolve_start(struct env *env, struct env_resolve *r);
void sim_resolve_cancel(struct env *env, struct env_resolve *r);
void sim_net_end(struct sim_env *e, bool silent); /* listeners, dials, resolves, streams */
void sim_net_free(struct sim_env *e);             /* handles that its program left behind */
void sim_net_host_is_back(struct sim *sim, uint32_t host);
void sim_net_free_all(struct sim *sim);

struct sim_listener {
    struct env_listener base; /* first */
    struct list node, in_env; /* of sim->listeners while it listens; of env->listeners */
    struct sim_env *env;
    struct env_listen_op op;
    uint16_t port;
    bool is_any, loopback_only;
};

/* Where a host text leads. */
struct sim_target {
    uint32_t host;
    bool loopback, ipv6;
};

bool sim_host_is_up(const struct sim *sim, uint32_t host);
bool sim_path_is_cut(const struct sim *sim, uint32_t from, uint32_t to);
uint64_t sim_path_draw_us(struct sim *sim, uint32_t from, uint32_t to);
bool sim_path_resets(struct sim *sim, uint32_t from, uint32_t to);
/* Who listens there; NULL if nobody does. */
struct sim_listener *sim_listener_at(struct sim *sim, struct sim_target at, uint16_t port);
struct env_ip sim_ip_of(struct sim_target at);

/* The dialer's end is open; the other begins when the first segment arrives. */
struct env_stream *sim_conn_new(struct sim_env *dialer, struct sim_target to, uint16_t port);
void sim_conns_changed(
    struct sim *sim); /* links, hosts: who cannot reach whom any more, or again */
void sim_conns_healed(struct sim *sim, uint32_t from, uint32_t to);
void sim_conns_host_is_back(struct sim *sim, uint32_t host);
void sim_conns_reset(struct sim *sim, uint32_t a, uint32_t b);
void sim_conns_lose(struct sim *sim, uint32_t a, uint32_t b);
void sim_conns_free_all(struct sim *sim);
/* Streams that it took and has not handed over are reset. */
void sim_streams_forget_listener(struct sim_env *e, const struct sim_listener *l);
void sim_streams_end(struct sim_env *e, bool silent);
void sim_streams_free(struct sim_env *e);

/* env_sim_codec.c */
struct env_stream *sim_codec_attach(struct env *env, struct env_stream *take_transport,
                                    struct env_codec *take_codec, struct slice input,
                                    struct account *account);

/* ---- disk ---- */

enum sim_loss_mood { SIM_MOOD_DICE, SIM_MOOD_ALL, SIM_MOOD_NONE, SIM_MOOD_DATA };

/* Bytes that grow; what was never set is zero. Large files of nothing but zeros are common (a reserve of
 * disk space), so behind `touched` memory is as the kernel gives it: zero, and taken by the first write. */
struct sim_image {
    uint8_t *at;
    size_t n, capacity, touched;
};

enum sim_change_kind { SIM_CHANGE_WRITE, SIM_CHANGE_SIZE };
struct sim_change {
    struct list node;
    enum sim_change_kind kind;
    uint64_t position; /* SIZE: the new one */
    size_t n;
    const uint8_t *bytes; /* `own`, or zeros that all share */
    uint8_t own[];
};

struct sim_entry {
    char *name;
    struct sim_inode *inode;
};
struct sim_entries {
    struct sim_entry *at; /* sorted by name */
    size_t n, capacity;
    bool is_cached; /* what stands here takes space */
};

struct sim_inode {
    struct sim_disk *disk;
    uint32_t refs;    /* entries (cached, durable, journal), open files */
    uint32_t holders; /* cached entries and open files: without any its space is free */
    bool is_folder;
    struct sim_entries cached_entries, durable_entries;
    struct sim_image cached, durable;
    /* What the cache was when its pages were last clean, if not what is durable: a failed sync. */
    struct sim_image *clean;
    struct list changes; /* since then */
    struct sim_file *locked_by;
    struct sim_broken *broken; /* blocks that cannot be read; NULL = none */
    size_t broken_n;
    uint64_t errors, errors_told; /* failed writebacks so far: each descriptor is told once */
    uint64_t visit;               /* scratch of one walk */
    bool mark;                    /* scratch of one walk over the journal */
    struct sim_inode *copy;       /* while a disk is cloned */
};

/* ---- broken blocks: whatever needs to read one answers IO ---- */

enum status sim_broken_read(const struct sim_inode *i, uint64_t position, size_t n);
/* A block that is written whole is whole, on disk after the next sync. */
enum status sim_broken_write(struct sim_inode *i, uint64_t position, size_t n);
enum status sim_broken_cut(struct sim_inode *i, uint64_t size_bytes);
void sim_broken_synced(struct sim_inode *i);
void sim_broken_lost(struct sim_inode *i);

/* One change of folders' entries that is not durable: a name leaves one, a name enters one. */
struct sim_entry_change {
    struct list node;
    struct sim_inode *from_folder, *to_folder; /* either may be NULL */
    char *from_name, *to_name;
    struct sim_inode *inode;
    bool mark; /* scratch of one walk over the journal */
};

struct sim_fault_rule {
    struct list node;
    unsigned ops;
    char *pattern;
    bool is_once;
    uint32_t nth, ppm; /* once: counts down; ppm 0: always */
    enum sim_fault fault;
    uint64_t amount;
};

struct sim_disk {
    struct list node;
    struct sim *sim;
    struct sim_disk_opts opts;
    struct sim_inode *root;
    struct list journal; /* of sim_entry_change, oldest first */
    void (*on_change)(void *arg);
    void *on_change_arg;
    uint64_t used_bytes, others_bytes;
    uint64_t prefetched_bytes, read_bytes;
    uint64_t mb_per_s, busy_until_us;
    uint64_t errors, errors_told; /* of writebacks anywhere on it, for syncfs */
    uint64_t visit;
    struct list faults;
    uint64_t faults_met, ops[16], ops_failed[16];
    uint64_t crash_in; /* changing operations until the crash; 0 = never */
    enum sim_crash crash_how;
};

void sim_disk_free(struct sim_disk *d);
void sim_disk_free_faults(struct sim_disk *d);

struct sim_inode *sim_inode_new(struct sim_disk *d, bool is_folder);
struct sim_inode *sim_inode_ref(struct sim_inode *i);
void sim_inode_unref(struct sim_inode *i);
void sim_inode_hold(struct sim_inode *i);
void sim_inode_release(struct sim_inode *i);

void sim_image_resize(struct sim_image *m, size_t n);
/* Makes [position, position + n), which it has, ready to be written to. */
uint8_t *sim_image_touch(struct sim_image *m, uint64_t position, size_t n);
void sim_image_put(struct sim_image *m, uint64_t position, const void *at, size_t n);
/* Copies [position, position + n) as far as `from` has it; grows `to` if it must. */
void sim_image_patch(struct sim_image *to, const struct sim_image *from, uint64_t position,
                     size_t n);
void sim_image_assign(struct sim_image *to, const struct sim_image *from);

/* The cached image changes, the change is kept until a sync. */
void sim_inode_write(struct sim_inode *i, uint64_t position, const void *at, size_t n);
void sim_inode_resize(struct sim_inode *i, uint64_t size_bytes);
/* All that was written is durable. */
void sim_inode_sync(struct sim_inode *i);
enum sim_kept { SIM_KEPT_SOME, SIM_KEPT_NOTHING, SIM_KEPT_ALL };
/* The sync failed: some pages are durable, none is dirty. */
void sim_inode_sync_failed(struct sim_inode *i, enum sim_kept kept, struct rng *dice);
void sim_inode_lose(struct sim_inode *i, enum sim_loss_mood mood, struct rng *dice);
/* For every inode once that a cached or durable entry leads to. */
void sim_disk_each_inode(struct sim_disk *d, void (*each)(void *arg, struct sim_inode *i),
                         void *arg);

struct sim_inode *sim_entries_find(const struct sim_entries *e, const char *name);
void sim_entries_put(struct sim_entries *e, const char *name, struct sim_inode *inode);
bool sim_entries_remove(struct sim_entries *e, const char *name);
void sim_entries_clear(struct sim_entries *e);

/* Follows a path in the cached or the durable tree; NULL if it leads nowhere. */
struct sim_inode *sim_disk_find(const struct sim_disk *d, const char *path, bool durable);
/* The folder that holds (or would hold) path's last name; NULL if there is none. */
struct sim_inode *sim_disk_folder_of(const struct sim_disk *d, const char *path, bool durable,
                                     char name[256]);
/* Without leading "/" and "./", without doubled or trailing "/". */
void sim_path_normal(const char *path, char out[4096]);

void sim_entry_link(struct sim_disk *d, struct sim_inode *folder, const char *name,
                    struct sim_inode *inode);
void sim_entry_unlink(struct sim_disk *d, struct sim_inode *folder, const char *name);
void sim_entry_rename(struct sim_disk *d, struct sim_inode *from_folder, const char *from_name,
                      struct sim_inode *to_folder, const char *to_name);
/* Makes the journal durable: of one folder, or of all (folder NULL). */
void sim_journal_commit(struct sim_disk *d, struct sim_inode *folder);
void sim_journal_lose(struct sim_disk *d, enum sim_loss_mood mood, struct rng *dice);

enum status sim_file_open(struct env *env, const char *path, unsigned flags, struct env_file **out);
enum status sim_make_folder(struct env *env, const char *path);
enum status sim_rename(struct env *env, const char *from, const char *to);
enum status sim_unlink(struct env *env, const char *path);
enum status sim_remove_folder(struct env *env, const char *path);
enum status sim_sync_folder(struct env *env, const char *path);
enum status sim_list(struct env *env, const char *path,
                     void (*each)(void *arg, const char *name, bool is_folder), void *arg);
enum status sim_exists(struct env *env, const char *path);
enum status sim_disk_info(struct env *env, const char *path, struct env_disk *out);
void sim_files_detach(struct sim_env *e); /* locks go, handles stay until closed */
void sim_files_free(struct sim_env *e);

#endif
