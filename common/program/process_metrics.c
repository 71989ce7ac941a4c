#include "common/program/process_metrics.h"
#include "common/base/version.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

static double resident_bytes(void *arg)
{
    return (double)env_uv_memory_bytes();
}

static double virtual_bytes(void *arg)
{
    char pages[32] = "0";
    FILE *f = fopen("/proc/self/statm", "re");
    if (f == NULL) return 0;
    bool is_read = fgets(pages, sizeof pages, f) != NULL;
    fclose(f);
    return is_read ? strtod(pages, NULL) * (double)sysconf(_SC_PAGESIZE) : 0;
}

static double descriptors_open(void *arg)
{
    return (double)env_uv_descriptors_open();
}

static double descriptors_limit(void *arg)
{
    return (double)env_uv_descriptors_limit();
}

static double start_seconds(void *arg)
{
    return (double)((const struct process_metrics *)arg)->start_ms / 1000;
}

static void emit_cpu_seconds(void *arg, struct metrics_reading *into)
{
    struct rusage usage;
    if (getrusage(RUSAGE_SELF, &usage) != 0) return;
    metrics_emit(into, NULL,
                 (double)(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) +
                     (double)(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1e6);
}

static struct env_uv_io_stats io_stats(void *arg)
{
    return env_uv_io_stats(((const struct process_metrics *)arg)->uv);
}

static double io_threads(void *arg)
{
    return io_stats(arg).threads;
}

static void emit_loop_cpu_seconds(void *arg, struct metrics_reading *into)
{
    metrics_emit(into, NULL, io_stats(arg).loop_cpu_seconds);
}

static void emit_io_cpu_seconds(void *arg, struct metrics_reading *into)
{
    metrics_emit(into, NULL, io_stats(arg).threads_cpu_seconds);
}

static void emit_io_transfers(void *arg, struct metrics_reading *into)
{
    metrics_emit(into, NULL, (double)io_stats(arg).transfers);
}

static void emit_build_info(void *arg, struct metrics_reading *into)
{
    const struct process_metrics *p = arg;
    metrics_emit(into, (const char *[]){ FLOTILLA_VERSION, p->role, version_commit() }, 1);
}

/* False if the file system does not report its size. */
static bool read_disk(const struct process_metrics *p, struct env_disk *out)
{
    return env_path_disk(p->env, p->data_folder, out) == STATUS_OK && out->total_bytes > 0;
}

static void emit_disk_free(void *arg, struct metrics_reading *into)
{
    struct env_disk disk;
    if (read_disk(arg, &disk)) metrics_emit(into, NULL, (double)disk.free_bytes);
}

static void emit_disk_total(void *arg, struct metrics_reading *into)
{
    struct env_disk disk;
    if (read_disk(arg, &disk)) metrics_emit(into, NULL, (double)disk.total_bytes);
}

void process_metrics_open(struct process_metrics *p, struct metrics *m)
{
    p->start_ms = env_wall_ms(p->env);
    metrics_gauge(m, "process_resident_memory_bytes", "Resident memory of the process in bytes.",
                  resident_bytes, NULL);
    metrics_gauge(m, "process_virtual_memory_bytes", "Virtual memory of the process in bytes.",
                  virtual_bytes, NULL);
    metrics_gauge(m, "process_open_fds", "Open file descriptors.", descriptors_open, NULL);
    metrics_gauge(m, "process_max_fds", "Limit on open file descriptors.", descriptors_limit, NULL);
    metrics_gauge(m, "process_start_time_seconds",
                  "Start time of the process in seconds since 1970.", start_seconds, p);
    metrics_read(m, METRIC_COUNTER, "process_cpu_seconds_total",
                 "User and system CPU time of the process in seconds.", NULL, 0, emit_cpu_seconds,
                 NULL);
    metrics_read(m, METRIC_COUNTER, "event_loop_cpu_seconds_total",
                 "CPU time of the event loop's thread. A rate near 1 means that it is saturated.",
                 NULL, 0, emit_loop_cpu_seconds, p);
    metrics_gauge(m, "io_threads", "Number of I/O threads.", io_threads, p);
    metrics_read(m, METRIC_COUNTER, "io_thread_cpu_seconds_total", "CPU time of all I/O threads.",
                 NULL, 0, emit_io_cpu_seconds, p);
    metrics_read(m, METRIC_COUNTER, "io_thread_transfers_total",
                 "Socket reads and writes that were handed to an I/O thread.", NULL, 0,
                 emit_io_transfers, p);
    metrics_read(
        m, METRIC_GAUGE, "flotilla_build_info",
        "Always 1. The labels give the version, the role (broker or controller) and the commit.",
        (const char *[]){ "version", "role", "commit" }, 3, emit_build_info, p);
    metrics_read(m, METRIC_GAUGE, "disk_free_bytes",
                 "Available space on the file system of the data directory.", NULL, 0,
                 emit_disk_free, p);
    metrics_read(m, METRIC_GAUGE, "disk_total_bytes",
                 "Size of the file system of the data directory.", NULL, 0, emit_disk_total, p);
}
