/* A preloaded library that gives a process the disk of a cloud volume, for benchmarks.
 *
 * SLOWDISK_LATENCY_US is added to each direct write and each sync. SLOWDISK_MB_PER_S limits the
 * bandwidth, which the threads share. A write to the page cache is charged when it is synced. */
#include <fcntl.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum { DESCRIPTORS = 4096 }; /* Higher ones share the counters of lower ones. */

static uint64_t latency_us, mb_per_s;
static _Atomic uint64_t dirty_bytes[DESCRIPTORS], busy_until_us;

static uint64_t setting(const char *name)
{
    const char *text = getenv(name);
    return text != NULL ? strtoull(text, NULL, 10) : 0;
}

__attribute__((constructor)) static void begin(void)
{
    latency_us = setting("SLOWDISK_LATENCY_US");
    mb_per_s = setting("SLOWDISK_MB_PER_S");
}

static void wait_for_disk(uint64_t bytes)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    uint64_t now_us = (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000, end_us = now_us;
    if (mb_per_s > 0 && bytes > 0) {
        uint64_t free_us = busy_until_us;
        do end_us = (free_us > now_us ? free_us : now_us) + bytes / mb_per_s;
        while (!atomic_compare_exchange_weak(&busy_until_us, &free_us, end_us));
    }
    if (end_us + latency_us > now_us) usleep((useconds_t)(end_us + latency_us - now_us));
}

static ssize_t charge(int fd, ssize_t written)
{
    if (written <= 0) return written;
    if (fcntl(fd, F_GETFL) & O_DIRECT)
        wait_for_disk((uint64_t)written);
    else
        dirty_bytes[fd % DESCRIPTORS] += (uint64_t)written;
    return written;
}

ssize_t pwrite(int fd, const void *at, size_t n, off_t position)
{
    return charge(fd, syscall(SYS_pwrite64, fd, at, n, position));
}

ssize_t pwritev(int fd, const struct iovec *pieces, int count, off_t position)
{
    return charge(fd, syscall(SYS_pwritev, fd, pieces, count, position, 0));
}

int fdatasync(int fd)
{
    wait_for_disk(atomic_exchange(&dirty_bytes[(unsigned)fd % DESCRIPTORS], 0));
    return (int)syscall(SYS_fdatasync, fd);
}

int syncfs(int fd)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < DESCRIPTORS; i++)
        if (dirty_bytes[i] > 0) bytes += atomic_exchange(&dirty_bytes[i], 0);
    wait_for_disk(bytes);
    return (int)syscall(SYS_syncfs, fd);
}
