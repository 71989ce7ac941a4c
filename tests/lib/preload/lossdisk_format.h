/* lossdisk_format -- the journal between lossdisk, which writes it before each change, and
 * power_loss, which takes back what was not synced. Native byte order: it never leaves the machine.
 *
 * A journal is records back to back, each followed by its paths (NUL-terminated, relative to the
 * disk's root) and its old bytes. Inode numbers name files and folders: a file that is unlinked is
 * kept under a second name, so that its number is not given away while the journal speaks of it. */
#ifndef FLOTILLA_TESTS_LIB_LOSSDISK_FORMAT_H
#define FLOTILLA_TESTS_LIB_LOSSDISK_FORMAT_H

#include <stdint.h>

enum { LOSSDISK_MAGIC = 0x6c6f7373 };

enum lossdisk_kind {
    LOSSDISK_WRITE = 1,     /* object, position, length, size_old, bytes that stood there */
    LOSSDISK_SIZE,          /* object, size_old, size_new */
    LOSSDISK_SYNC_FILE,     /* object, covers */
    LOSSDISK_SYNC_FOLDER,   /* object, covers */
    LOSSDISK_SYNC_ALL,      /* covers */
    LOSSDISK_CREATE,        /* object, folders[0], path; the change stands before its record */
    LOSSDISK_LINK,          /* the same; another name for what exists */
    LOSSDISK_MAKE_FOLDER,   /* the same */
    LOSSDISK_UNLINK,        /* object, folders[0], path, kept */
    LOSSDISK_REMOVE_FOLDER, /* object, folders[0], path, mode in length */
    LOSSDISK_RENAME, /* object, folders, both paths; kept: what the name meant before, or 0 */
};

struct lossdisk_record {
    uint32_t magic;
    uint32_t kind;
    uint32_t path_bytes[2];
    uint32_t data_bytes; /* 0 though bytes were overwritten: they were zeros */
    uint32_t unused;
    uint64_t object;     /* inode */
    uint64_t folders[2]; /* inodes of the folders whose entries change */
    uint64_t position, length;
    uint64_t size_old, size_new;
    uint64_t covers; /* what stands in the journal before this position is durable */
    uint64_t kept;   /* name of the kept file */
};

static inline uint64_t lossdisk_record_bytes(const struct lossdisk_record *r)
{
    return sizeof *r + r->path_bytes[0] + r->path_bytes[1] + r->data_bytes;
}

#endif
