/* 1. A flush appends the new frames. It does not sync them, because other nodes have copies.
 * 2. If the file is corrupt, or half of it has expired, a flush replaces it instead.
 * 3. Closing flushes once more, and removes the file `history.open`. Unlike a last entry, that
 *    works on a full disk, so a clean stop is not taken for a crash.
 *
 * `history.open` holds the number of bytes that are synced, or nothing for 0. A power loss can tear
 * any sector after them, so only damage among them is reported as corruption.
 *
 * After a failure the entries stay in memory, and a flush replaces the file RETRY_MS later. */
#include "common/history/history_file.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/feature_level.h"
#include "common/storage/durable.h"

enum {
    RETRY_MS = 30000,
    MARKER_BYTES = 20,
    SLACK_BYTES = 256 << 10,
    FILE_BYTES_MAX = 3 * HISTORY_SAMPLE_BYTES_MAX,
    FREE_BYTES_MIN = 4 << 20, /* the last free space is for Raft's votes (identity/reserve.h) */
};

struct history_file {
    struct env *env;
    struct history_set *set;
    const int32_t *feature_level;
    char directory[STORAGE_PATH_SIZE], path[STORAGE_PATH_SIZE], marker[STORAGE_PATH_SIZE];
    bool was_left_open;
    uint64_t cursor; /* the entries up to it are in the file, or in `frames` */
    struct env_timer retry;
    bool is_failing;
    void (*on_closed)(void *arg);
    void *on_closed_arg;
    /* While `frames` is set, these belong to the job. */
    struct env_job job;
    struct buf *frames;
    uint64_t size_bytes;
    bool may_write, must_replace, is_last;
    enum status result;
};

static enum status write_to(struct history_file *f, const char *path, uint64_t position)
{
    struct env_file *file;
    unsigned flags = ENV_OPEN_WRITE | ENV_OPEN_CREATE_OR_OPEN | ENV_OPEN_PRIVATE;
    enum status s = env_file_open(f->env, path, flags, &file);
    if (s != STATUS_OK) return s;
    if (f->frames->size_bytes > 0)
        s = env_file_write(file, f->frames->bytes, f->frames->size_bytes, position);
    if (s == STATUS_OK && (f->must_replace || f->is_last)) s = env_file_datasync(file);
    env_file_close(file);
    f->size_bytes = position + f->frames->size_bytes;
    return s;
}

/* A failure can only change the words with which a later start reports unreadable entries. */
static void note_all_synced(struct history_file *f)
{
    struct env_file *marker;
    char text[MARKER_BYTES + 1];
    snprintf(text, sizeof text, "%0*" PRIu64, MARKER_BYTES, f->size_bytes);
    if (env_file_open(f->env, f->marker, ENV_OPEN_WRITE, &marker) != STATUS_OK) return;
    if (env_file_write(marker, text, MARKER_BYTES, 0) == STATUS_OK) (void)env_file_datasync(marker);
    env_file_close(marker);
}

static size_t synced_bytes(struct history_file *f)
{
    struct buf *content;
    char text[MARKER_BYTES + 1] = "";
    if (!f->was_left_open) return f->size_bytes;
    if (durable_read(f->env, f->marker, MARKER_BYTES, &content) != STATUS_OK) return 0;
    bool is_text = slice_to_text(buf_slice(content), text, sizeof text);
    buf_unref(content);
    uint64_t n = is_text ? strtoull(text, NULL, 10) : 0;
    return n < f->size_bytes ? n : f->size_bytes;
}

static enum status replace(struct history_file *f)
{
    char temporary[STORAGE_PATH_SIZE];
    path_append(temporary, f->path, ".tmp");
    enum status s = env_path_unlink(f->env, temporary);
    if (s == STATUS_OK) s = write_to(f, temporary, 0);
    if (s == STATUS_OK) s = env_path_rename(f->env, temporary, f->path);
    if (s != STATUS_OK) (void)env_path_unlink(f->env, temporary);
    if (s == STATUS_OK && !f->is_last) note_all_synced(f);
    return s;
}

static void write_frames(struct env_job *job)
{
    struct history_file *f = CONTAINER_OF(job, struct history_file, job);
    struct env_disk disk;
    if (!f->may_write)
        f->result = STATUS_OK;
    else if (env_path_disk(f->env, f->directory, &disk) == STATUS_OK &&
             disk.free_bytes < FREE_BYTES_MIN + f->frames->size_bytes)
        f->result = STATUS_DISK_FULL;
    else
        f->result = f->must_replace ? replace(f) : write_to(f, f->path, f->size_bytes);
    if (f->is_last && env_path_unlink(f->env, f->marker) == STATUS_OK)
        (void)env_path_sync_folder(f->env, f->directory);
}

static void on_retry(struct env_timer *t)
{
    history_file_flush(CONTAINER_OF(t, struct history_file, retry));
}

static void on_written(struct env_job *job)
{
    struct history_file *f = CONTAINER_OF(job, struct history_file, job);
    buf_unref(f->frames);
    f->frames = NULL;
    if (f->result != STATUS_OK && !f->is_failing)
        TRACE_INFO(f->env->trace, "the history stays in memory for now file=%s reason=\"%s\"",
                   f->path, env_failure_reason(f->env, f->result));
    f->must_replace = f->is_failing = f->result != STATUS_OK;
    if (f->is_last)
        f->on_closed(f->on_closed_arg);
    else if (f->is_failing && f->on_closed == NULL)
        env_timer_start_coarse(f->env, &f->retry, RETRY_MS, on_retry);
    else
        history_file_flush(f);
}

void history_file_flush(struct history_file *f)
{
    if (f->frames != NULL || f->is_last || env_timer_is_running(&f->retry)) return;
    f->is_last = f->on_closed != NULL;
    f->may_write = *f->feature_level >= FEATURE_LEVEL_PREVIOUS;
    if (!f->may_write && !f->is_last) return;
    f->must_replace |= f->size_bytes > 2 * history_set_bytes(f->set) + SLACK_BYTES;
    if (!f->is_last && !f->must_replace && f->cursor == history_set_end(f->set)) return;
    if (f->must_replace) f->cursor = 0;
    f->frames = history_set_frames(f->set, &f->cursor, SIZE_MAX);
    env_spawn(f->env, &f->job, ENV_JOB_OTHER, write_frames, on_written);
}

static void load(struct history_file *f)
{
    struct buf *content;
    size_t skipped_bytes = 0;
    enum status s = durable_read(f->env, f->path, FILE_BYTES_MAX, &content);
    if (s == STATUS_OK) {
        f->size_bytes = content->size_bytes;
        skipped_bytes = history_set_add_frames(f->set, buf_slice(content));
        if (skipped_bytes > 0 &&
            history_set_add_frames(f->set, slice_of(content->bytes, synced_bytes(f))) > 0)
            s = STATUS_CORRUPT;
        buf_unref(content);
    }
    f->cursor = history_set_end(f->set);
    f->must_replace = skipped_bytes > 0 || (s != STATUS_OK && s != STATUS_NOT_FOUND);
    if (f->must_replace && s == STATUS_OK)
        TRACE_INFO(f->env->trace,
                   "dropped history entries that were not synced before a crash file=%s bytes=%zu",
                   f->path, skipped_bytes);
    else if (f->must_replace)
        TRACE_INFO(f->env->trace, "skipped unreadable history entries file=%s reason=\"%s\"",
                   f->path, env_failure_reason(f->env, s));
}

struct history_file *history_file_open(struct env *env, const char *directory,
                                       struct history_set *set, const int32_t *feature_level)
{
    struct history_file *f = malloc(sizeof *f);
    ASSERT(f != NULL);
    *f = (struct history_file){ .env = env, .set = set, .feature_level = feature_level };
    path_copy(f->directory, directory);
    path_join(f->path, directory, "history");
    path_append(f->marker, f->path, ".open");
    struct env_file *marker;
    enum status s =
        env_file_open(env, f->marker, ENV_OPEN_WRITE | ENV_OPEN_CREATE | ENV_OPEN_PRIVATE, &marker);
    f->was_left_open = s == STATUS_EXISTS;
    if (s == STATUS_OK) {
        env_file_close(marker);
        (void)env_path_sync_folder(env, directory);
    }
    load(f);
    if (!f->was_left_open && f->size_bytes > 0 && *feature_level >= FEATURE_LEVEL_PREVIOUS)
        note_all_synced(f);
    return f;
}

bool history_file_was_left_open(const struct history_file *f)
{
    return f->was_left_open;
}

void history_file_close(struct history_file *f, void (*on_closed)(void *arg), void *arg)
{
    f->on_closed = on_closed;
    f->on_closed_arg = arg;
    env_timer_stop(f->env, &f->retry);
    history_file_flush(f);
}

void history_file_free(struct history_file *f)
{
    ASSERT(f->frames == NULL);
    free(f);
}
