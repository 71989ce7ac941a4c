/* ailing -- a machine that ails, preloaded into one process (LD_PRELOAD=.../ailing.so): its syncs take
 * long or fail, its wall clock is wrong.
 *
 * what    AILING names a file that holds a struct ills: what ails, and what that has hit. All may
 *         change at any moment (tests/faults/world.py, class Ills).
 * errors  as ext4 has them: a syncfs fails while a file's sync would, and the file's own sync says it
 *         once; the next one returns 0 though the bytes are lost. Who asks again is fooled.
 * calls   go on to the next library, so that lossdisk may stand behind.
 * state   global, as a preloaded library must; nothing here is linked into the product. */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

enum { FAILED_MAX = 64, STEP_MS = 5 };

struct ills {
    _Atomic int64_t sync_ms;          /* that a sync takes longer */
    _Atomic int64_t errors;           /* syncs of files that fail with EIO */
    _Atomic int64_t errors_at_syncfs; /* become errors when a syncfs comes: it meets them first */
    _Atomic int64_t ahead_ms;         /* of the wall clock */
    /* counted here */
    _Atomic int64_t fooled; /* files that were synced again after they had failed */
    _Atomic int64_t fdatasync_delayed, fdatasync_failed, syncfs_delayed, syncfs_failed;
    _Atomic int64_t clock_wrong; /* times that the wall clock was read while it was */
};

static struct ills healthy, *ills = &healthy;
static _Atomic uint64_t failed[FAILED_MAX]; /* inodes */
static atomic_size_t failed_n;

/* Until the next one is known: other libraries may begin before this one. */
static int ask_kernel(clockid_t clock, struct timespec *t)
{
    return (int)syscall(SYS_clock_gettime, clock, t);
}

static int (*next_clock_gettime)(clockid_t, struct timespec *) = ask_kernel;
static int (*next_fdatasync)(int), (*next_fsync)(int), (*next_syncfs)(int);

__attribute__((constructor)) static void begin(void)
{
    *(void **)&next_clock_gettime = dlsym(RTLD_NEXT, "clock_gettime");
    *(void **)&next_fdatasync = dlsym(RTLD_NEXT, "fdatasync");
    *(void **)&next_fsync = dlsym(RTLD_NEXT, "fsync");
    *(void **)&next_syncfs = dlsym(RTLD_NEXT, "syncfs");
    const char *path = getenv("AILING");
    int fd = path == NULL ? -1 : open(path, O_RDWR | O_CLOEXEC);
    if (fd < 0) return;
    void *at = mmap(NULL, sizeof *ills, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    close(fd);
    if (at != MAP_FAILED) ills = at;
}

/* ---- syncs ---- */

static int64_t now_ms(void)
{
    struct timespec t;
    next_clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

/* In steps: it is over when the disk is well again. */
static void take_long(void)
{
    const struct timespec step = { .tv_nsec = STEP_MS * 1000000 };
    for (int64_t begun_ms = now_ms(); now_ms() - begun_ms < ills->sync_ms;) nanosleep(&step, NULL);
}

static uint64_t inode_of(int fd)
{
    struct stat st;
    return fstat(fd, &st) == 0 && S_ISREG(st.st_mode) ? st.st_ino : 0;
}

static int sync_file(int fd, int (*next)(int))
{
    uint64_t inode = inode_of(fd);
    take_long();
    for (size_t i = 0; i < failed_n && i < FAILED_MAX; i++)
        if (inode != 0 && failed[i] == inode) ills->fooled++;
    if (inode == 0 || ills->errors <= 0) return next(fd);
    ills->errors--;
    if (next == next_fdatasync) ills->fdatasync_failed++;
    failed[failed_n++ % FAILED_MAX] = inode;
    errno = EIO;
    return -1;
}

int fdatasync(int fd)
{
    if (ills->sync_ms > 0) ills->fdatasync_delayed++;
    return sync_file(fd, next_fdatasync);
}

int fsync(int fd)
{
    return sync_file(fd, next_fsync);
}

int syncfs(int fd)
{
    if (ills->sync_ms > 0) ills->syncfs_delayed++;
    take_long();
    ills->errors += atomic_exchange(&ills->errors_at_syncfs, 0);
    if (ills->errors <= 0) return next_syncfs(fd);
    ills->syncfs_failed++;
    errno = EIO;
    return -1;
}

/* ---- the wall clock ---- */

int clock_gettime(clockid_t clock, struct timespec *t)
{
    int result = next_clock_gettime(clock, t);
    if (result != 0 || (clock != CLOCK_REALTIME && clock != CLOCK_REALTIME_COARSE)) return result;
    if (ills->ahead_ms != 0) ills->clock_wrong++;
    int64_t ns = t->tv_nsec + ills->ahead_ms % 1000 * 1000000;
    t->tv_sec += ills->ahead_ms / 1000 + (ns >= 1000000000) - (ns < 0);
    t->tv_nsec = ns - 1000000000 * ((ns >= 1000000000) - (ns < 0));
    return 0;
}

int gettimeofday(struct timeval *restrict t, void *restrict zone)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    *t = (struct timeval){ .tv_sec = now.tv_sec, .tv_usec = now.tv_nsec / 1000 };
    return 0;
}

time_t time(time_t *t)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    if (t != NULL) *t = now.tv_sec;
    return now.tv_sec;
}
