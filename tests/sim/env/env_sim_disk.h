/* env_sim_disk -- a disk that outlives its processes and misbehaves on request.
 *
 * model   every file has a cached image (what reads see) and a durable one (what a power loss
 *         leaves), and between them the list of writes since the last sync. fdatasync makes durable
 *         what was written before it. Entries of folders are durable after sync_folder or syncfs.
 * loss    at a power loss each 512-byte sector of each unsynced write is, by dice, new, an older
 *         version since the sync, the durable one, or (never durable before) zero or garbage; the
 *         size is one of those since the sync; of the unsynced operations on one folder's entries
 *         a prefix is kept (opts.loss_of_entries: any subset).
 * error   a failed sync leaves the cache new, the disk old and the pages clean: the next sync says
 *         OK and writes nothing of it, as Linux does.
 * paths   from the disk's root; a leading "/" or "./" does not matter, ".." is not known. Patterns
 *         are fnmatch's, "*" matches "/" too; NULL = every path.
 * owner   struct sim */
#ifndef FLOTILLA_TESTS_SIM_ENV_ENV_SIM_DISK_H
#define FLOTILLA_TESTS_SIM_ENV_ENV_SIM_DISK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/slice.h"
#include "common/base/status.h"
#include "common/env/env.h"

struct sim;
struct sim_disk;

/* Uniform, both ends included. */
struct sim_range {
    uint64_t min, max;
};

enum sim_loss {
    SIM_LOSS_RANDOM, /* each crash draws one of the others, or dice for each sector */
    SIM_LOSS_DICE,   /* dice for each sector, size and entry */
    SIM_LOSS_ALL,    /* nothing unsynced survives */
    SIM_LOSS_NONE,   /* everything survives */
    SIM_LOSS_DATA,   /* sizes and entries survive, contents do not: files full of zeros */
    SIM_LOSS_CHOSEN, /* opts.keeps is asked of each sector, size and entry that might survive */
};
enum sim_loss_of_entries { SIM_ENTRIES_PREFIX, SIM_ENTRIES_ANY_SUBSET };

struct sim_disk_opts {
    uint64_t size_bytes;
    enum env_fs_kind kind;
    bool syncfs_reports_errors;
    enum sim_loss loss;
    enum sim_loss_of_entries loss_of_entries;
    uint32_t garbage_percent; /* of lost sectors that were never durable: garbage, not zeros */
    bool (*keeps)(void *arg); /* for SIM_LOSS_CHOSEN */
    void *keeps_arg;
    struct sim_range read_us, write_us, sync_us, syncfs_us, entry_us; /* what an operation takes */
};

struct sim_disk_opts sim_disk_opts_default(void);
struct sim_disk *sim_disk_new(struct sim *sim, const struct sim_disk_opts *opts /* may be NULL */);
struct sim_disk_opts *sim_disk_options(struct sim_disk *d);
/* A copy of all of it (cache, durable images, what is unsynced), without faults, broken blocks,
 * locks, counters.
 * `sim` may be another world. */
struct sim_disk *sim_disk_clone(struct sim *sim, struct sim_disk *from);
/* The power fails while nobody uses the disk (a process that does is crashed with
 * SIM_CRASH_LOSES_CACHE instead, which does the same). */
void sim_disk_power_loss(struct sim_disk *d);

/* ---- faults ------------------------------------------------------------------------------------ */

enum sim_disk_op {
    SIM_OP_OPEN = 1 << 0,   /* of what exists */
    SIM_OP_CREATE = 1 << 1, /* an open that makes the file */
    SIM_OP_READ = 1 << 2,
    SIM_OP_WRITE = 1 << 3,
    SIM_OP_TRUNCATE = 1 << 4,
    SIM_OP_SYNC = 1 << 5, /* datasync of a file */
    SIM_OP_SYNCFS = 1 << 6,
    SIM_OP_MAKE_FOLDER = 1 << 7,
    SIM_OP_RENAME = 1 << 8, /* the path is the old one */
    SIM_OP_UNLINK = 1 << 9,
    SIM_OP_REMOVE_FOLDER = 1 << 10,
    SIM_OP_SYNC_FOLDER = 1 << 11,
    SIM_OP_LIST = 1 << 12,
    SIM_OP_LOCK = 1 << 13,
    SIM_OP_LOOK = 1 << 14, /* exists, size, disk */
    SIM_OP_WRITEBACK = 1 << 15,
    /* what changes something, or makes it durable */
    SIM_OPS_CHANGING = SIM_OP_CREATE | SIM_OP_WRITE | SIM_OP_TRUNCATE | SIM_OP_SYNC |
                       SIM_OP_SYNCFS | SIM_OP_MAKE_FOLDER | SIM_OP_RENAME | SIM_OP_UNLINK |
                       SIM_OP_REMOVE_FOLDER | SIM_OP_SYNC_FOLDER,
    SIM_OPS_ALL = (1 << 16) - 1,
};

enum sim_fault {
    SIM_FAULT_IO,        /* STATUS_IO. Sync: see "error" above. Write: a random part is written */
    SIM_FAULT_FULL,      /* STATUS_DISK_FULL. Write: a random part is written */
    SIM_FAULT_DENIED,    /* STATUS_DENIED */
    SIM_FAULT_HANG,      /* takes `amount` ms longer, then works */
    SIM_FAULT_STUCK,     /* works when the world's clock says `amount` ms, and not before */
    SIM_FAULT_LIE,       /* sync, syncfs, sync_folder: answers OK and makes nothing durable */
    SIM_FAULT_FLIP,      /* read: one bit of the answer is wrong. write: one bit of what is kept */
    SIM_FAULT_ZERO,      /* write: one sector of it is kept as zeros */
    SIM_FAULT_MISDIRECT, /* write: lands `amount` bytes further on (0: 4096), not where it should */
    SIM_FAULT_WRITEBACK, /* write: works; the kernel fails to write it back on its own. Its pages
                             are clean and old on disk; the next sync of each descriptor open now
                             (or opened before one was told) says IO once, syncfs too */
};

/* The nth (1 = the next) operation of a kind in `ops` on a matching path meets the fault, once.
 * Several at the same operation: the first set wins. */
void sim_disk_fail_next(struct sim_disk *d, unsigned ops, const char *pattern, uint32_t nth,
                        enum sim_fault fault, uint64_t amount);
/* Every matching operation from now on, until sim_disk_heal. */
void sim_disk_fail_always(struct sim_disk *d, unsigned ops, const char *pattern,
                          enum sim_fault fault, uint64_t amount);
/* Each matching operation with that chance. */
void sim_disk_fail_often(struct sim_disk *d, unsigned ops, const char *pattern, uint32_t ppm,
                         enum sim_fault fault, uint64_t amount);
/* Forgets all faults. */
void sim_disk_heal(struct sim_disk *d);
/* Faults that were met so far. */
uint64_t sim_disk_faults_met(const struct sim_disk *d);

/* Operations of these kinds so far, failed ones included. */
uint64_t sim_disk_ops(const struct sim_disk *d, unsigned ops);
/* Those of them that met SIM_FAULT_IO. */
uint64_t sim_disk_ops_failed(const struct sim_disk *d, unsigned ops);
/* The sum of the ranges given to env_file_prefetch, which has no other effect here. */
uint64_t sim_disk_prefetched_bytes(const struct sim_disk *d);
/* Before the nth changing operation (1 = the next) takes place, its process is dying: this and all
 * later operations do nothing and answer IO, and when the running callback or work returns (or
 * calls env_fatal) the process has crashed as `how` (enum sim_crash) says. n 0 = never. */
void sim_disk_crash_at(struct sim_disk *d, uint64_t n, unsigned how);

/* Called before each changing operation, from now on; fn may only clone or fill the disk. */
void sim_disk_watch(struct sim_disk *d, void (*fn)(void *arg), void *arg);

/* ---- what lies on it: for tests, costs no time, meets no fault ----------------------------------- */

/* The cached bytes of a file, malloc'ed with one NUL behind (free it); NULL if there is none. */
uint8_t *sim_disk_read(const struct sim_disk *d, const char *path, size_t *n);
/* The durable ones: NULL too if the entry itself is not durable. */
uint8_t *sim_disk_read_durable(const struct sim_disk *d, const char *path, size_t *n);
/* The same bytes where they lie: until anything happens to the disk. */
const uint8_t *sim_disk_peek_durable(const struct sim_disk *d, const char *path, size_t *n);
/* Makes or replaces a file, durable at once, with its folders. */
void sim_disk_put(struct sim_disk *d, const char *path, const void *at, size_t n);
/* Rot: both images change. */
void sim_disk_flip(struct sim_disk *d, const char *path, uint64_t position, unsigned bit);
void sim_disk_overwrite(struct sim_disk *d, const char *path, uint64_t position, const void *at,
                        size_t n);
void sim_disk_cut(struct sim_disk *d, const char *path, uint64_t size_bytes);
/* The blocks (4 KiB) of these bytes cannot be read any more, until each is written whole. */
void sim_disk_break(struct sim_disk *d, const char *path, uint64_t position, size_t n);
/* A file or a folder with all in it, durably. Nothing if it is not there. */
void sim_disk_remove(struct sim_disk *d, const char *path);
/* Copies a file or a folder with all in it from one disk to another (or the same), durably, over
 * what is there: a restored backup. */
void sim_disk_copy(struct sim_disk *to, const char *to_path, const struct sim_disk *from,
                   const char *from_path);
/* The kernel writes these cached bytes back now, on its own; the rest stays unsynced. A durable
 * file that is shorter grows, with zeros between. */
void sim_disk_write_back(struct sim_disk *d, const char *path, uint64_t position, size_t n);
/* The kernel commits its journal: all entries and sizes are durable, contents are not. */
void sim_disk_commit_journal(struct sim_disk *d);
/* Somebody else's files take so many bytes: the disk is that much smaller. */
void sim_disk_set_others(struct sim_disk *d, uint64_t bytes);
uint64_t sim_disk_used(const struct sim_disk *d);
/* Over paths and contents of the cached or durable tree. */
uint64_t sim_disk_digest(const struct sim_disk *d, bool durable);
/* Every file's path in the cached tree, sorted. */
void sim_disk_walk(const struct sim_disk *d, void (*each)(void *arg, const char *path, size_t n),
                   void *arg);

#endif
