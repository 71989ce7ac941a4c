/* Files: positioned, blocking, any thread. EINTR and short transfers end here. */
#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "common/base/assert.h"
#include "common/env/env_uv_loop.h"
#include "common/env/env_uv_pipe.h"

struct uv_file {
    struct env_file file; /* first */
    int fd;
    bool is_direct;      /* the descriptor has O_DIRECT now */
    bool refuses_direct; /* the file system does not support it, or needs a larger alignment */
    bool refuses_writeback;
    uv_mutex_t *turn; /* NULL without ENV_OPEN_YIELDING */
    char path[];      /* as it was opened; for error messages */
};

enum { PIECES_AT_ONCE = 128, FOR_FOLDERS = 16 };
/* A read of this size is part of a scan. Saying so doubles the kernel's readahead window. */
enum { SEQUENTIAL_READ_BYTES = 128 << 10 };
enum { YIELDING_READ_BYTES = 64 << 10 };

static int fd_of(struct env_file *file)
{
    return ((struct uv_file *)file)->fd;
}

/* Reports errno as the failure of `operation`. */
static enum status fail(struct env_file *file, const char *operation)
{
    return env_uv_fail(errno, operation, ((struct uv_file *)file)->path);
}

/* Switching the flag is cheap, and saves a second descriptor. */
static bool set_direct(struct env_file *file, bool is_direct)
{
    struct uv_file *f = (struct uv_file *)file;
    if (f->is_direct == is_direct) return true;
    if (fcntl(f->fd, F_SETFL, is_direct ? O_DIRECT : 0) != 0) return false;
    f->is_direct = is_direct;
    return true;
}

static void file_close(struct env_file *file)
{
    close(fd_of(file)); /* its error says nothing that a sync has not said */
    free(file);
}

/* The kernel reads ahead and evicts in order, so the last byte speaks for the range. The systemd units
 * forbid mincore. */
static bool is_uncached(int fd, uint64_t end_position)
{
    uint8_t byte;
    struct iovec last = { &byte, 1 };
    return preadv2(fd, &last, 1, (off_t)end_position - 1, RWF_NOWAIT) < 0 && errno == EAGAIN;
}

/* Each step of a sync waits for the request that is ahead of it. With requests of 128 KiB, Java's
 * producer fell short of half of a slow disk's bandwidth. */
static ssize_t pread_in_turn(const struct uv_file *f, void *at, size_t n, off_t position)
{
    size_t room = YIELDING_READ_BYTES - (size_t)position % YIELDING_READ_BYTES;
    uv_mutex_lock(f->turn);
    ssize_t result = pread(f->fd, at, n < room ? n : room, position);
    uv_mutex_unlock(f->turn);
    return result;
}

static enum status file_read(struct env_file *file, void *at, size_t n, uint64_t position,
                             size_t *got)
{
    *got = 0;
    if (!set_direct(file, false)) return fail(file, "read");
    const struct uv_file *f = (struct uv_file *)file;
    if (n >= SEQUENTIAL_READ_BYTES && f->turn == NULL)
        (void)posix_fadvise(f->fd, 0, 0, POSIX_FADV_SEQUENTIAL);
    bool takes_turns = f->turn != NULL && is_uncached(f->fd, position + n);
    while (*got < n) {
        uint8_t *rest = (uint8_t *)at + *got;
        off_t from = (off_t)(position + *got);
        ssize_t result = takes_turns ? pread_in_turn(f, rest, n - *got, from)
                                     : pread(f->fd, rest, n - *got, from);
        if (result == 0) break;
        if (result > 0)
            *got += (size_t)result;
        else if (errno != EINTR)
            return fail(file, "read");
    }
    return STATUS_OK;
}

/* Fills `vec` with what is left of the pieces, from byte `skip` of the first on. */
static int gather(const struct slice *pieces, size_t count, size_t skip,
                  struct iovec vec[PIECES_AT_ONCE])
{
    size_t n = count < PIECES_AT_ONCE ? count : PIECES_AT_ONCE;
    for (size_t i = 0; i < n; i++) {
        vec[i] = (struct iovec){ (void *)(pieces[i].at + (i == 0 ? skip : 0)),
                                 pieces[i].n - (i == 0 ? skip : 0) };
    }
    return (int)n;
}

static enum status file_writev(struct env_file *file, const struct slice *pieces, size_t count,
                               uint64_t position)
{
    size_t skip = 0; /* bytes of pieces[0] that are written */
    if (!set_direct(file, false)) return fail(file, "write");
    for (;;) {
        while (count > 0 && skip >= pieces[0].n) {
            skip -= pieces[0].n;
            pieces++;
            count--;
        }
        if (count == 0) return STATUS_OK;
        struct iovec vec[PIECES_AT_ONCE];
        int n = gather(pieces, count, skip, vec);
        ssize_t result = pwritev(fd_of(file), vec, n, (off_t)position);
        if (result < 0 && errno != EINTR) return fail(file, "write");
        if (result > 0) {
            position += (size_t)result;
            skip += (size_t)result;
        }
    }
}

/* What a direct write refuses or leaves over goes through the page cache. */
static enum status file_write_direct(struct env_file *file, const void *at, size_t n,
                                     uint64_t position)
{
    struct uv_file *f = (struct uv_file *)file;
    if (!f->refuses_direct) f->refuses_direct = !set_direct(file, true);
    ssize_t result = f->refuses_direct ? 0 : pwrite(f->fd, at, n, (off_t)position);
    if (result < 0 && errno != EINVAL && errno != EINTR) return fail(file, "write");
    if (result < 0 && errno == EINVAL) f->refuses_direct = true;
    size_t written = result > 0 ? (size_t)result : 0;
    struct slice rest = slice_of((const uint8_t *)at + written, n - written);
    return rest.n == 0 ? STATUS_OK : file_writev(file, &rest, 1, position + written);
}

static enum status file_size(struct env_file *file, uint64_t *out)
{
    struct stat st;
    if (fstat(fd_of(file), &st) != 0) return fail(file, "get the size of");
    *out = (uint64_t)st.st_size;
    return STATUS_OK;
}

static enum status file_truncate(struct env_file *file, uint64_t size_bytes)
{
    int result;
    do result = ftruncate(fd_of(file), (off_t)size_bytes);
    while (result != 0 && errno == EINTR);
    return result == 0 ? STATUS_OK : fail(file, "truncate");
}

/* No loop on EINTR: a sync is never tried again, and on a regular file it does not come. */
static enum status file_datasync(struct env_file *file)
{
    return fdatasync(fd_of(file)) == 0 ? STATUS_OK : fail(file, "sync");
}

static enum status file_syncfs(struct env_file *file)
{
    return syncfs(fd_of(file)) == 0 ? STATUS_OK : fail(file, "sync the file system of");
}

/* A sandbox may refuse the call, or only some of its flags, as gVisor does. The sync that follows then
 * does it all. But a wait consumes the file's write error, which FUSE and NFS can give any number.
 * Such an error is reported only once, whereas a refusal repeats. */
static enum status file_writeback(struct env_file *file, enum env_writeback step)
{
    struct uv_file *f = (struct uv_file *)file;
    unsigned flags =
        step == ENV_WRITEBACK_START ? SYNC_FILE_RANGE_WRITE : SYNC_FILE_RANGE_WAIT_BEFORE;
    if (f->refuses_writeback || sync_file_range(f->fd, 0, 0, flags) == 0) return STATUS_OK;
    int error = errno;
    bool may_be_refusal =
        error == ENOSYS || error == EPERM || error == EOPNOTSUPP || error == EINVAL;
    f->refuses_writeback =
        may_be_refusal && sync_file_range(f->fd, 0, 0, flags) != 0 && errno == error;
    return f->refuses_writeback ? STATUS_OK : env_uv_fail(error, "write back", f->path);
}

static void file_prefetch(struct env_file *file, uint64_t position, size_t size_bytes)
{
    if (((struct uv_file *)file)->turn != NULL) return;
    (void)posix_fadvise(fd_of(file), (off_t)position, (off_t)size_bytes, POSIX_FADV_WILLNEED);
}

static void file_uncache(struct env_file *file)
{
    (void)posix_fadvise(fd_of(file), 0, 0, POSIX_FADV_DONTNEED);
}

/* Of the open file description: held against other processes and against this one's other opens,
 * gone with the descriptor, so also at kill -9. */
static enum status file_lock(struct env_file *file)
{
    struct flock all = { .l_type = F_WRLCK, .l_whence = SEEK_SET };
    return fcntl(fd_of(file), F_OFD_SETLK, &all) == 0 ? STATUS_OK : fail(file, "lock");
}

static const struct env_file_ops file_ops = {
    .close = file_close,
    .read = file_read,
    .writev = file_writev,
    .write_direct = file_write_direct,
    .size = file_size,
    .truncate = file_truncate,
    .datasync = file_datasync,
    .syncfs = file_syncfs,
    .writeback = file_writeback,
    .uncache = file_uncache,
    .prefetch = file_prefetch,
    .lock = file_lock,
};

static int open_flags(unsigned flags)
{
    int out = O_CLOEXEC | (flags & ENV_OPEN_WRITE ? O_RDWR : O_RDONLY);
    if (flags & ENV_OPEN_CREATE) out |= O_CREAT | O_EXCL;
    if (flags & ENV_OPEN_CREATE_OR_OPEN) out |= O_CREAT;
    return out;
}

/* Files never get the last descriptors: who cannot open a folder to sync it ends the process, while one who
 * cannot open a file tries again later. The kernel gives the lowest number that is free. */
static bool leaves_enough_for_folders(int fd)
{
    return (uint64_t)fd + FOR_FOLDERS < env_uv_descriptors_limit();
}

/* btrfs honours the attribute only for an empty file. If it cannot be set, the file still works. */
static void disable_copy_on_write(int fd)
{
    struct statfs fs;
    struct stat st;
    int attributes = 0;
    if (fstatfs(fd, &fs) != 0 || (uint32_t)fs.f_type != BTRFS_SUPER_MAGIC) return;
    if (fstat(fd, &st) != 0 || st.st_size > 0 || ioctl(fd, FS_IOC_GETFLAGS, &attributes) != 0)
        return;
    attributes = (attributes & ~FS_COMPR_FL) | FS_NOCOW_FL;
    (void)ioctl(fd, FS_IOC_SETFLAGS, &attributes);
}

static bool is_world_readable(int fd)
{
    struct stat st;
    return fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && (st.st_mode & S_IROTH) != 0;
}

enum status env_uv_file_open(struct env *env, const char *path, unsigned flags,
                             struct env_file **out)
{
    ASSERT(flags & (ENV_OPEN_READ | ENV_OPEN_WRITE));
    ASSERT((flags & ENV_OPEN_WRITE) || !(flags & (ENV_OPEN_CREATE | ENV_OPEN_CREATE_OR_OPEN)));
    *out = NULL;
    int fd;
    if (!(flags & ENV_OPEN_WRITE) && env_uv_is_pipe(path)) {
        fd = env_uv_pipe_open(path);
        if (fd < 0 && errno == EFBIG) return STATUS_TOO_BIG;
    } else {
        do fd = open(path, open_flags(flags), flags & ENV_OPEN_PRIVATE ? 0600 : 0640);
        while (fd < 0 && errno == EINTR);
    }
    if (fd < 0) return env_uv_fail(errno, "open", path);
    if (!leaves_enough_for_folders(fd)) {
        close(fd);
        if (flags & ENV_OPEN_CREATE) unlink(path); /* it is ours alone */
        return env_uv_fail(EMFILE, "open", path);
    }
    if ((flags & ENV_OPEN_SECRET) && is_world_readable(fd)) {
        close(fd);
        return STATUS_INVALID;
    }
    if (flags & ENV_OPEN_PRIVATE) (void)fchmod(fd, 0600); /* some file systems have no modes */
    if (flags & ENV_OPEN_IN_PLACE) disable_copy_on_write(fd);
    if (flags & ENV_OPEN_YIELDING) (void)posix_fadvise(fd, 0, 0, POSIX_FADV_RANDOM);
    size_t path_bytes = strlen(path) + 1;
    struct uv_file *file = malloc(sizeof *file + path_bytes);
    ASSERT(file != NULL);
    *file = (struct uv_file){ .file.ops = &file_ops, .fd = fd };
    if (flags & ENV_OPEN_YIELDING) file->turn = &env_uv_of(env)->read_turn;
    memcpy(file->path, path, path_bytes);
    *out = &file->file;
    return STATUS_OK;
}
