/* How many cores and threads this process may use. A container usually sees all cores of its machine,
 * and is limited by the quotas of its cgroup or of one above it. */
#include <limits.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include "common/env/env_uv_loop.h"

enum { DEFAULT_IO_THREADS_MAX = 8 };

static void read_line(const char *directory, const char *name, char *line, size_t size)
{
    char path[PATH_MAX + 32];
    snprintf(path, sizeof path, "%s/%s", directory, name);
    FILE *f = fopen(path, "re");
    if (f == NULL || fgets(line, (int)size, f) == NULL) line[0] = '\0';
    if (f != NULL) fclose(f);
}

/* Version 2 has "QUOTA PERIOD" in one file, and version 1 has two files. Without a quota, they say
 * "max" and -1. */
static unsigned quota_of(const char *directory)
{
    char line[64], *rest;
    read_line(directory, "cpu.max", line, sizeof line);
    if (line[0] == '\0') {
        read_line(directory, "cpu.cfs_quota_us", line, sizeof line / 2);
        read_line(directory, "cpu.cfs_period_us", line + strlen(line), sizeof line / 2);
    }
    long long quota_us = strtoll(line, &rest, 10), period_us = strtoll(rest, NULL, 10);
    if (quota_us <= 0 || period_us <= 0 || quota_us / period_us >= UINT_MAX) return UINT_MAX;
    return quota_us < period_us ? 1 : (unsigned)(quota_us / period_us);
}

static unsigned threads_of(const char *directory)
{
    char line[64];
    read_line(directory, "pids.max", line, sizeof line);
    long long threads = strtoll(line, NULL, 10);
    return threads > 0 && threads < UINT_MAX ? (unsigned)threads : UINT_MAX;
}

struct cgroup_controller {
    const char *directory; /* in version 1: a slash and the controller's name */
    unsigned (*quota_of)(const char *directory);
};

/* A container without a cgroup namespace has its own cgroup mounted at `mount`, and none of the
 * directories below it. */
static unsigned smallest_quota(const char *mount, const char *controller, const char *cgroup,
                               const struct cgroup_controller *kind)
{
    char directory[PATH_MAX];
    unsigned smallest = UINT_MAX;
    size_t root_bytes = strlen(mount) + strlen(controller);
    snprintf(directory, sizeof directory, "%s%s%s", mount, controller, cgroup);
    for (char *end = strchr(directory, '\0'); end != NULL && end >= directory + root_bytes;
         end = strrchr(directory, '/')) {
        *end = '\0';
        unsigned quota = kind->quota_of(directory);
        if (quota < smallest) smallest = quota;
    }
    return smallest;
}

static bool lists(char *controllers, const char *wanted)
{
    for (const char *name; (name = strsep(&controllers, ",")) != NULL;)
        if (strcmp(name, wanted) == 0) return true;
    return false;
}

static unsigned cgroup_quota(const char *membership_file, const char *mount,
                             const struct cgroup_controller *kind)
{
    char line[PATH_MAX];
    unsigned smallest = UINT_MAX;
    FILE *f = fopen(membership_file, "re");
    if (f == NULL) return smallest;
    while (fgets(line, sizeof line, f) != NULL) { /* ID:CONTROLLERS:PATH */
        char *cgroup = line;
        line[strcspn(line, "\n")] = '\0';
        (void)strsep(&cgroup, ":");
        char *controllers = strsep(&cgroup, ":");
        if (cgroup == NULL) continue;
        bool is_version_2 = controllers[0] == '\0';
        if (!is_version_2 && !lists(controllers, kind->directory + 1)) continue;
        unsigned quota = smallest_quota(mount, is_version_2 ? "" : kind->directory, cgroup, kind);
        if (quota < smallest) smallest = quota;
    }
    fclose(f);
    return smallest;
}

unsigned env_uv_cgroup_cores(const char *membership_file, const char *mount)
{
    return cgroup_quota(membership_file, mount, &(struct cgroup_controller){ "/cpu", quota_of });
}

unsigned env_uv_cgroup_threads(const char *membership_file, const char *mount)
{
    return cgroup_quota(membership_file, mount, &(struct cgroup_controller){ "/pids", threads_of });
}

unsigned env_uv_threads_max(void)
{
    struct rlimit own;
    unsigned threads = env_uv_cgroup_threads("/proc/self/cgroup", "/sys/fs/cgroup");
    bool is_lower = getrlimit(RLIMIT_NPROC, &own) == 0 && own.rlim_cur < threads;
    return is_lower ? (unsigned)own.rlim_cur : threads;
}

unsigned env_uv_cores(void)
{
    cpu_set_t allowed;
    long cores = sched_getaffinity(0, sizeof allowed, &allowed) == 0
                     ? CPU_COUNT(&allowed)
                     : sysconf(_SC_NPROCESSORS_ONLN);
    if (cores < 1) return 1;
    unsigned quota = env_uv_cgroup_cores("/proc/self/cgroup", "/sys/fs/cgroup");
    return quota < (unsigned)cores ? quota : (unsigned)cores;
}

/* The other half is for the event loop, disk jobs and the kernel. */
unsigned env_uv_default_io_threads(unsigned cores)
{
    if (cores <= 2) return 0;
    return cores / 2 < DEFAULT_IO_THREADS_MAX ? cores / 2 : DEFAULT_IO_THREADS_MAX;
}
