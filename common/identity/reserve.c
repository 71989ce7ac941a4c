#include "common/identity/reserve.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/limits.h"
#include "common/base/rng.h"

/* Identity, hard states and image of a large broker, or some hundred commands of a controller. */
#define RESERVE_BYTES MIB(2)
/* It is made where it is a small part of what is free. */
#define ENOUGH_BYTES (8 * RESERVE_BYTES)

enum { LOOK_MS = 10000, PIECE_BYTES = 64 << 10, PATH_SIZE = 512 };

static void on_look(struct env_timer *t);
static void make_work(struct env_job *job);
static void on_made(struct env_job *job);

static void path_in(const char *folder, char out[PATH_SIZE])
{
    snprintf(out, PATH_SIZE, "%s/reserve", folder);
}

static bool has_free(struct env *env, const char *folder, uint64_t bytes)
{
    struct env_disk disk;
    return env_path_disk(env, folder, &disk) != STATUS_OK || disk.free_bytes >= bytes;
}

static void must_sync(struct env *env, enum status synced, const char *path)
{
    if (synced != STATUS_OK)
        env_fatal(env, "sync failed, so the contents of the disk are unknown file=%s error=\"%s\"",
                  path, env_failure_reason(env, synced));
}

bool reserve_give_up(struct env *env, const char *folder)
{
    char path[PATH_SIZE];
    path_in(folder, path);
    if (has_free(env, folder, RESERVE_BYTES) || env_path_exists(env, path) != STATUS_OK)
        return false;
    TRACE_WARN(env->trace, "disk is full, deleting the file `reserve` to make space directory=%s",
               folder);
    /* ext4 has the blocks back when its journal is written */
    if (env_path_unlink(env, path) != STATUS_OK) return false;
    must_sync(env, env_path_sync_folder(env, folder), folder);
    return true;
}

void reserve_open(struct reserve *r, struct env *env, const char *folder)
{
    *r = (struct reserve){ .env = env, .folder = folder };
    env_timer_start(env, &r->look, LOOK_MS, on_look);
}

static void on_look(struct env_timer *t)
{
    struct reserve *r = CONTAINER_OF(t, struct reserve, look);
    r->is_running = true;
    env_spawn(r->env, &r->job, ENV_JOB_OTHER, make_work, on_made);
}

/* On a file system that compresses, such as btrfs or ZFS, zeros would reserve almost nothing. */
static bool may_compress(struct env *env, const char *folder)
{
    struct env_disk disk;
    return env_path_disk(env, folder, &disk) != STATUS_OK || disk.kind == ENV_FS_OTHER;
}

static bool begins_with_zeros(struct env_file *file)
{
    uint64_t word = 0;
    size_t got;
    return env_file_read(file, &word, sizeof word, 0, &got) != STATUS_OK || word == 0;
}

/* Completes the file. One that holds zeros is overwritten if it must be incompressible. */
static enum status fill(struct env_file *file, bool is_incompressible)
{
    uint64_t *piece = calloc(1, PIECE_BYTES), at = 0;
    ASSERT(piece != NULL);
    enum status s = env_file_size(file, &at);
    if (is_incompressible && begins_with_zeros(file)) at = 0;
    struct rng rng = { .state = at };
    for (; s == STATUS_OK && at < RESERVE_BYTES; at += PIECE_BYTES) {
        for (size_t i = 0; is_incompressible && i < PIECE_BYTES / sizeof *piece; i++)
            piece[i] = rng_next(&rng);
        s = env_file_write(file, piece, PIECE_BYTES, at);
    }
    free(piece);
    return s;
}

static void make_work(struct env_job *job)
{
    struct reserve *r = CONTAINER_OF(job, struct reserve, job);
    struct env_file *file;
    char path[PATH_SIZE];
    path_in(r->folder, path);
    if (r->is_made && env_path_exists(r->env, path) == STATUS_OK) return;
    if (!has_free(r->env, r->folder, ENOUGH_BYTES)) return;
    enum status s = env_file_open(r->env, path, ENV_OPEN_WRITE | ENV_OPEN_CREATE_OR_OPEN, &file);
    if (s != STATUS_OK) return;
    s = fill(file, may_compress(r->env, r->folder));
    if (s == STATUS_OK) must_sync(r->env, env_file_datasync(file), path);
    env_file_close(file);
    r->is_made = s == STATUS_OK;
    if (r->is_made)
        must_sync(r->env, env_path_sync_folder(r->env, r->folder), r->folder);
    else
        env_path_unlink(r->env, path);
}

static void tell_closed(struct env_deferred *d)
{
    struct reserve *r = CONTAINER_OF(d, struct reserve, closed);
    r->on_closed(r->arg);
}

static void on_made(struct env_job *job)
{
    struct reserve *r = CONTAINER_OF(job, struct reserve, job);
    r->is_running = false;
    if (r->on_closed != NULL)
        tell_closed(&r->closed);
    else
        env_timer_start(r->env, &r->look, LOOK_MS, on_look);
}

void reserve_close(struct reserve *r, void (*on_closed)(void *arg), void *arg)
{
    r->on_closed = on_closed;
    r->arg = arg;
    env_timer_stop(r->env, &r->look);
    if (!r->is_running) env_defer(r->env, &r->closed, tell_closed);
}
