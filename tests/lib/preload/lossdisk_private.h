/* lossdisk -- a disk that forgets what was not synced; preloaded (LD_PRELOAD=.../lossdisk.so).
 *
 * kill -9 says nothing about the disk: the page cache survives the process. This library notes the
 * old state of everything that changes below LOSSDISK_ROOT, with plain writes into a journal in
 * LOSSDISK_JOURNAL, before it changes; and each sync that returned. The journal survives the process
 * as the page cache does. After the kill, power_loss puts back what no sync covers.
 *
 * disk     LOSSDISK_ROOT=folder: all below it is one disk. LOSSDISK_ROOT=folder/ followed by a star:
 *          each folder in it is a disk of its own, with a journal of its own, used by one process at
 *          a time. LOSSDISK_JOURNAL lies outside of the disks, on the same file system.
 * sync     of a file: what was written to that file before the sync began. Of a folder: its entries.
 *          syncfs: all of the disk. Nothing else, though ext4 would give more.
 * calls    system calls, never libc's functions, so that no other library stands in between. What is
 *          not modelled (shared writable maps, O_DSYNC, renames between disks) ends the process.
 * thread   any; one lock around journal and change, so that no sync covers what it does not hold.
 * state    global, as a preloaded library must; nothing here is linked into the product. */
#ifndef FLOTILLA_TESTS_LIB_LOSSDISK_PRIVATE_H
#define FLOTILLA_TESTS_LIB_LOSSDISK_PRIVATE_H

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "tests/lib/preload/lossdisk_format.h"

/* Only the names of libc's functions are seen from outside. */
#pragma GCC visibility push(hidden)

enum { KEPT_NAME_SIZE = PATH_MAX + 32 };

struct disk {
    char root[PATH_MAX];
    char journal_path[PATH_MAX];
    char kept_path[PATH_MAX];
    size_t root_n;
    int journal;
    uint64_t end;                    /* of the journal */
    uint64_t kept_last, kept_folder; /* the file that was kept last, and where it stood */
    struct disk *next;
};

/* A path on a disk. */
struct place {
    struct disk *disk; /* NULL: none of ours */
    char path[PATH_MAX];
    const char *relative; /* in path */
    bool exists, is_folder;
    uint64_t inode, folder;
    uint64_t size;
    mode_t mode;
};

_Noreturn void lossdisk_die(const char *what, const char *path);
void lossdisk_lock(void);
void lossdisk_unlock(void);

/* The disk that holds an absolute path; NULL: none. Locked. */
struct disk *disk_of(const char *path);
/* Notes a record; bytes may be NULL. Locked. */
void disk_note(struct disk *d, struct lossdisk_record *r, const char *path_a, const char *path_b,
               const void *bytes);
/* A second name for a file that will lose its only one: what to write into record.kept. Locked. */
uint64_t disk_keep(const struct place *p);
void disk_kept_name(const struct disk *d, uint64_t kept, char out[KEPT_NAME_SIZE]);
void disk_note_sync(struct disk *d, enum lossdisk_kind kind, uint64_t inode, uint64_t covers);
void disk_each(void (*each)(struct disk *d));

/* Where the last component of a path stands (it need not exist). Locked. */
void place_find(int folder_fd, const char *path, struct place *out);

#pragma GCC visibility pop

#endif
