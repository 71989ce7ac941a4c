/* The calls that stand in for libc's. Each: note what will be gone, then do it, under one lock.
 * What lossdisk is for stands in lossdisk_private.h. */
#undef _FORTIFY_SOURCE /* its inline wrappers have the names that are defined here */
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include "tests/lib/preload/lossdisk_private.h"

enum { FDS_MAX = 1 << 18, PIECE = 1 << 20, FULL_BYTES = 16 << 20 };

/* What a descriptor means, if it is one of ours. */
static struct tracked {
    struct disk *disk;
    uint64_t inode;
    bool is_folder;
} fds[FDS_MAX];

static struct tracked *tracked(int fd)
{
    return fd >= 0 && fd < FDS_MAX && fds[fd].disk != NULL ? &fds[fd] : NULL;
}

static void track(int fd, int flags)
{
    char link[64], path[PATH_MAX];
    struct stat st;
    if (fd < 0) return;
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    ssize_t n = syscall(SYS_readlinkat, AT_FDCWD, link, path, sizeof path - 1);
    if (n < 0) lossdisk_die("has no name", link);
    path[n] = '\0';
    struct disk *d = disk_of(path);
    if (d == NULL || fstat(fd, &st) != 0) {
        if (fd < FDS_MAX) fds[fd].disk = NULL;
        return;
    }
    if (fd >= FDS_MAX) lossdisk_die("too many descriptors", path);
    if (flags & (O_DSYNC | O_SYNC) & ~O_CLOEXEC) lossdisk_die("O_DSYNC is not modelled", path);
    fds[fd] = (struct tracked){ d, st.st_ino, S_ISDIR(st.st_mode) };
}

/* ---- what is about to be overwritten ---- */

/* Reading needs a descriptor that may read, and that takes unaligned buffers. */
static void read_old(int fd, void *at, size_t n, uint64_t position)
{
    size_t got = 0;
    int reader = fd;
    int flags = fcntl(fd, F_GETFL);
    if ((flags & O_ACCMODE) == O_WRONLY || (flags & O_DIRECT) != 0) {
        char link[64];
        snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
        reader = (int)syscall(SYS_openat, AT_FDCWD, link, O_RDONLY | O_CLOEXEC);
        if (reader < 0) lossdisk_die("cannot be read", link);
    }
    while (got < n) {
        long result = syscall(SYS_pread64, reader, (char *)at + got, n - got, position + got);
        if (result <= 0) lossdisk_die("old bytes cannot be read", "");
        got += (size_t)result;
    }
    if (reader != fd) syscall(SYS_close, reader);
}

static bool is_hole(int fd, uint64_t position, uint64_t end)
{
    off_t before = lseek(fd, 0, SEEK_CUR);
    off_t data = lseek(fd, (off_t)position, SEEK_DATA);
    bool hole = data < 0 ? errno == ENXIO : (uint64_t)data >= end;
    lseek(fd, before, SEEK_SET);
    return hole;
}

/* [position, position + n) is about to get other bytes. */
static void note_bytes(const struct tracked *t, int fd, uint64_t position, uint64_t n,
                       uint64_t size)
{
    while (n > 0) {
        uint64_t piece = n < PIECE ? n : PIECE;
        uint64_t old = position >= size ? 0 : position + piece <= size ? piece : size - position;
        struct lossdisk_record r = { .kind = LOSSDISK_WRITE,
                                     .object = t->inode,
                                     .position = position,
                                     .length = piece,
                                     .size_old = size };
        void *bytes = NULL;
        if (old > 0 && !is_hole(fd, position, position + old)) {
            bytes = malloc(old);
            if (bytes == NULL) lossdisk_die("no memory", t->disk->root);
            read_old(fd, bytes, old, position);
            r.data_bytes = (uint32_t)old;
        }
        disk_note(t->disk, &r, NULL, NULL, bytes);
        free(bytes);
        position += piece;
        n -= piece;
    }
}

static void note_size(const struct tracked *t, uint64_t size_old, uint64_t size_new)
{
    struct lossdisk_record r = {
        .kind = LOSSDISK_SIZE, .object = t->inode, .size_old = size_old, .size_new = size_new
    };
    if (size_old != size_new) disk_note(t->disk, &r, NULL, NULL, NULL);
}

/* The bytes that a cut takes away, holes left out. */
static void note_cut(const struct tracked *t, int fd, uint64_t size, uint64_t size_new)
{
    off_t before = lseek(fd, 0, SEEK_CUR);
    uint64_t at = size_new;
    while (at < size) {
        off_t data = lseek(fd, (off_t)at, SEEK_DATA);
        if (data < 0 || (uint64_t)data >= size) break;
        off_t hole = lseek(fd, data, SEEK_HOLE);
        uint64_t end = hole < 0 || (uint64_t)hole > size ? size : (uint64_t)hole;
        note_bytes(t, fd, (uint64_t)data, end - (uint64_t)data, size);
        at = end;
    }
    lseek(fd, before, SEEK_SET);
    note_size(t, size, size_new);
}

static uint64_t size_of(int fd)
{
    struct stat st;
    if (fstat(fd, &st) != 0) lossdisk_die("has no size", "");
    return (uint64_t)st.st_size;
}

/* ---- writing ---- */

static void note_write(const struct tracked *t, int fd, uint64_t position, uint64_t n)
{
    uint64_t size = size_of(fd);
    note_bytes(t, fd, position, n, size);
    if (position + n > size) note_size(t, size, position + n);
}

/* Locks if the descriptor is ours; the caller unlocks then. Nobody writes to a folder: closedir has
 * closed that unseen, and the number is a socket's now. */
static bool begin_write(int fd, uint64_t n, off_t position, bool is_positioned)
{
    const struct tracked *t = tracked(fd); /* the caller's own descriptor: nobody changes it */
    if (t == NULL || t->is_folder) return false;
    lossdisk_lock();
    if (fcntl(fd, F_GETFL) & O_APPEND)
        position = (off_t)size_of(fd);
    else if (!is_positioned)
        position = lseek(fd, 0, SEEK_CUR);
    note_write(t, fd, (uint64_t)position, n);
    return true;
}

static ssize_t end_write(bool is_ours, ssize_t result)
{
    int error = errno;
    if (is_ours) lossdisk_unlock();
    errno = error;
    return result;
}

static uint64_t bytes_in(const struct iovec *parts, int count)
{
    uint64_t n = 0;
    for (int i = 0; i < count; i++) n += parts[i].iov_len;
    return n;
}

ssize_t write(int fd, const void *at, size_t n)
{
    bool is_ours = begin_write(fd, n, 0, false);
    return end_write(is_ours, syscall(SYS_write, fd, at, n));
}

ssize_t writev(int fd, const struct iovec *parts, int count)
{
    bool is_ours = begin_write(fd, bytes_in(parts, count), 0, false);
    return end_write(is_ours, syscall(SYS_writev, fd, parts, count));
}

ssize_t pwrite(int fd, const void *at, size_t n, off_t position)
{
    bool is_ours = begin_write(fd, n, position, true);
    return end_write(is_ours, syscall(SYS_pwrite64, fd, at, n, position));
}

ssize_t pwritev(int fd, const struct iovec *parts, int count, off_t position)
{
    bool is_ours = begin_write(fd, bytes_in(parts, count), position, true);
    return end_write(is_ours, syscall(SYS_pwritev, fd, parts, count, (long)position, 0L));
}

ssize_t pwritev2(int fd, const struct iovec *parts, int count, off_t position, int flags)
{
    if (tracked(fd) != NULL && (flags & (RWF_DSYNC | RWF_SYNC)))
        lossdisk_die("RWF_DSYNC is not modelled", tracked(fd)->disk->root);
    bool is_ours = begin_write(fd, bytes_in(parts, count), position, position >= 0);
    return end_write(is_ours, syscall(SYS_pwritev2, fd, parts, count, (long)position, 0L, flags));
}

/* ---- sizes ---- */

int ftruncate(int fd, off_t size)
{
    lossdisk_lock();
    const struct tracked *t = tracked(fd);
    if (t != NULL) {
        uint64_t now = size_of(fd);
        if ((uint64_t)size < now)
            note_cut(t, fd, now, (uint64_t)size);
        else
            note_size(t, now, (uint64_t)size);
    }
    return (int)end_write(true, syscall(SYS_ftruncate, fd, size));
}

int truncate(const char *path, off_t size)
{
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd < 0) return -1;
    int result = ftruncate(fd, size), error = errno;
    close(fd);
    errno = error;
    return result;
}

int fallocate(int fd, int mode, off_t position, off_t n)
{
    lossdisk_lock();
    const struct tracked *t = tracked(fd);
    if (t != NULL) {
        uint64_t size = size_of(fd), end = (uint64_t)position + (uint64_t)n;
        if (mode & ~(FALLOC_FL_KEEP_SIZE | FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE))
            lossdisk_die("this fallocate is not modelled", t->disk->root);
        if (mode & (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE))
            note_bytes(t, fd, (uint64_t)position, (uint64_t)n, size);
        if (!(mode & FALLOC_FL_KEEP_SIZE) && end > size) note_size(t, size, end);
    }
    return (int)end_write(true, syscall(SYS_fallocate, fd, mode, position, n));
}

int posix_fallocate(int fd, off_t position, off_t n)
{
    int error = errno;
    int result = fallocate(fd, 0, position, n) == 0 ? 0 : errno;
    errno = error;
    return result;
}

/* ---- syncs: what was noted when it began is durable when it returns ---- */

static bool is_open(const struct disk *d, uint64_t inode)
{
    for (size_t fd = 0; fd < FDS_MAX; fd++)
        if (fds[fd].disk == d && fds[fd].inode == inode && !fds[fd].is_folder) return true;
    return false;
}

/* Who removes a file from a full disk and syncs its folder wants the room: it is kept no longer. */
static void give_room(int fd, const struct tracked *folder, uint64_t covers)
{
    struct disk *d = folder->disk;
    char name[KEPT_NAME_SIZE];
    struct statvfs room;
    struct stat st;
    if (d->kept_folder != folder->inode || d->kept_last > covers) return;
    if (fstatvfs(fd, &room) != 0 || room.f_bavail * room.f_frsize >= FULL_BYTES) return;
    disk_kept_name(d, d->kept_last, name);
    if (stat(name, &st) != 0 || st.st_nlink > 1 || is_open(d, st.st_ino)) return;
    disk_note_sync(d, LOSSDISK_SYNC_FILE, st.st_ino, d->end); /* nothing of it is put back */
    syscall(SYS_unlinkat, AT_FDCWD, name, 0);
    syscall(SYS_fsync, fd); /* ext4 has the blocks back when its journal is written */
}

static int sync_one(int fd, long call)
{
    lossdisk_lock();
    const struct tracked *t = tracked(fd);
    struct tracked of = t == NULL ? (struct tracked){ 0 } : *t;
    uint64_t covers = t == NULL ? 0 : t->disk->end;
    lossdisk_unlock();
    int result = (int)syscall(call, fd), error = errno;
    if (result == 0 && of.disk != NULL) {
        enum lossdisk_kind kind = call == SYS_syncfs ? LOSSDISK_SYNC_ALL
                                  : of.is_folder     ? LOSSDISK_SYNC_FOLDER
                                                     : LOSSDISK_SYNC_FILE;
        lossdisk_lock();
        disk_note_sync(of.disk, kind, of.inode, covers);
        if (kind == LOSSDISK_SYNC_FOLDER) give_room(fd, &of, covers);
        lossdisk_unlock();
    }
    errno = error;
    return result;
}

int fdatasync(int fd)
{
    return sync_one(fd, SYS_fdatasync);
}

int fsync(int fd)
{
    return sync_one(fd, SYS_fsync);
}

int syncfs(int fd)
{
    return sync_one(fd, SYS_syncfs);
}

static void note_sync_all(struct disk *d)
{
    disk_note_sync(d, LOSSDISK_SYNC_ALL, 0, d->end);
}

void sync(void)
{
    lossdisk_lock();
    syscall(SYS_sync);
    disk_each(note_sync_all);
    lossdisk_unlock();
}

/* ---- opening ---- */

static void note_entry(enum lossdisk_kind kind, const struct place *p)
{
    struct lossdisk_record r = { .kind = kind, .object = p->inode, .folders = { p->folder } };
    disk_note(p->disk, &r, p->relative, NULL, NULL);
}

/* An existing file is about to be emptied. */
static void note_emptied(const struct place *p)
{
    int fd = (int)syscall(SYS_openat, AT_FDCWD, p->path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) lossdisk_die("cannot be read", p->path);
    struct tracked t = { p->disk, p->inode, false };
    note_cut(&t, fd, p->size, 0);
    syscall(SYS_close, fd);
}

static int open_at(int folder_fd, const char *path, int flags, mode_t mode)
{
    struct place p = { 0 };
    lossdisk_lock();
    if (flags & (O_CREAT | O_TRUNC)) place_find(folder_fd, path, &p);
    if ((flags & O_TMPFILE) == O_TMPFILE) lossdisk_die("O_TMPFILE is not modelled", path);
    bool existed = p.exists;
    if (p.disk != NULL && existed && (flags & O_TRUNC) && !(flags & O_EXCL)) note_emptied(&p);
    int fd = (int)syscall(SYS_openat, folder_fd, path, flags, mode), error = errno;
    if (fd >= 0 && p.disk != NULL && !existed) {
        place_find(folder_fd, path, &p);
        note_entry(LOSSDISK_CREATE, &p);
    }
    track(fd, flags);
    lossdisk_unlock();
    errno = error;
    return fd;
}

static mode_t mode_in(int flags, va_list args)
{
    return flags & O_CREAT || (flags & O_TMPFILE) == O_TMPFILE ? va_arg(args, mode_t) : 0;
}

int open(const char *path, int flags, ...)
{
    va_list args;
    va_start(args, flags);
    mode_t mode = mode_in(flags, args);
    va_end(args);
    return open_at(AT_FDCWD, path, flags, mode);
}

int openat(int folder_fd, const char *path, int flags, ...)
{
    va_list args;
    va_start(args, flags);
    mode_t mode = mode_in(flags, args);
    va_end(args);
    return open_at(folder_fd, path, flags, mode);
}

int creat(const char *path, mode_t mode)
{
    return open_at(AT_FDCWD, path, O_CREAT | O_WRONLY | O_TRUNC, mode);
}

/* The names that _FORTIFY_SOURCE calls when it cannot see the flags. */
int __open_2(const char *path, int flags);
int __open64_2(const char *path, int flags);
int __openat_2(int folder_fd, const char *path, int flags);
int __openat64_2(int folder_fd, const char *path, int flags);

int __open_2(const char *path, int flags)
{
    return open_at(AT_FDCWD, path, flags, 0);
}

int __openat_2(int folder_fd, const char *path, int flags)
{
    return open_at(folder_fd, path, flags, 0);
}

int close(int fd)
{
    lossdisk_lock();
    if (tracked(fd) != NULL) fds[fd].disk = NULL;
    return (int)end_write(true, syscall(SYS_close, fd));
}

static int duplicated(int from, int to)
{
    int error = errno;
    lossdisk_lock();
    if (to >= 0 && to < FDS_MAX)
        fds[to] = tracked(from) == NULL ? (struct tracked){ 0 } : fds[from];
    lossdisk_unlock();
    errno = error;
    return to;
}

int dup(int fd)
{
    return duplicated(fd, (int)syscall(SYS_dup, fd));
}

int dup2(int from, int to)
{
    return duplicated(from, from == to ? to : (int)syscall(SYS_dup3, from, to, 0));
}

int dup3(int from, int to, int flags)
{
    return duplicated(from, (int)syscall(SYS_dup3, from, to, flags));
}

void *mmap(void *at, size_t n, int protection, int flags, int fd, off_t position)
{
    if (tracked(fd) != NULL && (flags & MAP_SHARED) && (protection & PROT_WRITE))
        lossdisk_die("writing through a map is not modelled", tracked(fd)->disk->root);
    return (void *)syscall(SYS_mmap, at, n, protection, flags, fd, position);
}

/* ---- names ---- */

int mkdirat(int folder_fd, const char *path, mode_t mode)
{
    struct place p = { 0 };
    lossdisk_lock();
    int result = (int)syscall(SYS_mkdirat, folder_fd, path, mode), error = errno;
    if (result == 0) place_find(folder_fd, path, &p);
    if (p.disk != NULL) note_entry(LOSSDISK_MAKE_FOLDER, &p);
    lossdisk_unlock();
    errno = error;
    return result;
}

int mkdir(const char *path, mode_t mode)
{
    return mkdirat(AT_FDCWD, path, mode);
}

int unlinkat(int folder_fd, const char *path, int flags)
{
    struct place p = { 0 };
    lossdisk_lock();
    place_find(folder_fd, path, &p);
    bool is_folder = flags & AT_REMOVEDIR;
    if (p.disk != NULL && p.exists && p.is_folder == is_folder) {
        struct lossdisk_record r = { .kind = is_folder ? LOSSDISK_REMOVE_FOLDER : LOSSDISK_UNLINK,
                                     .object = p.inode,
                                     .folders = { p.folder },
                                     .length = p.mode,
                                     .kept = is_folder ? 0 : disk_keep(&p) };
        disk_note(p.disk, &r, p.relative, NULL, NULL);
    }
    return (int)end_write(true, syscall(SYS_unlinkat, folder_fd, path, flags));
}

int unlink(const char *path)
{
    return unlinkat(AT_FDCWD, path, 0);
}

int rmdir(const char *path)
{
    return unlinkat(AT_FDCWD, path, AT_REMOVEDIR);
}

int remove(const char *path)
{
    int result = unlink(path);
    return result != 0 && errno == EISDIR ? rmdir(path) : result;
}

int linkat(int from_fd, const char *from, int to_fd, const char *to, int flags)
{
    struct place p = { 0 };
    lossdisk_lock();
    int result = (int)syscall(SYS_linkat, from_fd, from, to_fd, to, flags), error = errno;
    if (result == 0) place_find(to_fd, to, &p);
    if (p.disk != NULL) note_entry(LOSSDISK_LINK, &p);
    lossdisk_unlock();
    errno = error;
    return result;
}

int link(const char *from, const char *to)
{
    return linkat(AT_FDCWD, from, AT_FDCWD, to, 0);
}

int renameat2(int from_fd, const char *from, int to_fd, const char *to, unsigned flags)
{
    struct place a = { 0 }, b = { 0 };
    lossdisk_lock();
    place_find(from_fd, from, &a);
    place_find(to_fd, to, &b);
    if (a.disk != b.disk) lossdisk_die("renamed between disks", from);
    if (a.disk != NULL && flags != 0) lossdisk_die("renameat2 with flags is not modelled", from);
    if (a.disk != NULL && a.exists && !(b.exists && a.inode == b.inode)) {
        if (b.exists && b.is_folder) lossdisk_die("a rename over a folder is not modelled", to);
        struct lossdisk_record r = { .kind = LOSSDISK_RENAME,
                                     .object = a.inode,
                                     .folders = { a.folder, b.folder },
                                     .kept = b.exists ? disk_keep(&b) : 0 };
        disk_note(a.disk, &r, a.relative, b.relative, NULL);
    }
    return (int)end_write(true, syscall(SYS_renameat2, from_fd, from, to_fd, to, flags));
}

int renameat(int from_fd, const char *from, int to_fd, const char *to)
{
    return renameat2(from_fd, from, to_fd, to, 0);
}

int rename(const char *from, const char *to)
{
    return renameat2(AT_FDCWD, from, AT_FDCWD, to, 0);
}

/* ---- ways to write that nobody here uses: seen, not silently missed ---- */

static void refuse_to(int fd)
{
    if (tracked(fd) != NULL) lossdisk_die("this way to write is not modelled", fds[fd].disk->root);
}

ssize_t copy_file_range(int from, off64_t *from_at, int to, off64_t *to_at, size_t n,
                        unsigned flags)
{
    refuse_to(to);
    return syscall(SYS_copy_file_range, from, from_at, to, to_at, n, flags);
}

ssize_t splice(int from, off64_t *from_at, int to, off64_t *to_at, size_t n, unsigned flags)
{
    refuse_to(to);
    return syscall(SYS_splice, from, from_at, to, to_at, n, flags);
}

/* ---- off_t has 64 bits: the other names of the same ---- */

#define ALSO(name) __attribute__((alias(#name), copy(name)))

int open64(const char *path, int flags, ...) ALSO(open);
int openat64(int folder_fd, const char *path, int flags, ...) ALSO(openat);
int creat64(const char *path, mode_t mode) ALSO(creat);
int __open64_2(const char *path, int flags) ALSO(__open_2);
int __openat64_2(int folder_fd, const char *path, int flags) ALSO(__openat_2);
ssize_t pwrite64(int fd, const void *at, size_t n, off64_t position) ALSO(pwrite);
ssize_t pwritev64(int fd, const struct iovec *parts, int count, off64_t position) ALSO(pwritev);
ssize_t pwritev64v2(int fd, const struct iovec *parts, int count, off64_t position, int flags)
    ALSO(pwritev2);
int ftruncate64(int fd, off64_t size) ALSO(ftruncate);
int truncate64(const char *path, off64_t size) ALSO(truncate);
int fallocate64(int fd, int mode, off64_t position, off64_t n) ALSO(fallocate);
int posix_fallocate64(int fd, off64_t position, off64_t n) ALSO(posix_fallocate);
void *mmap64(void *at, size_t n, int protection, int flags, int fd, off64_t position) ALSO(mmap);
