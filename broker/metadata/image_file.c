/* Keeping the image                                   and when it fails
 * 1 image_file_changed   a timer, so that a burst of  -
 *                        changes is written once
 * 2 write_start          the view is encoded          -
 * 3 write_work (job)     beside, sync, rename, sync   no room: the old file stays, a line, again
 *                                                     later; a failed sync ends the process
 * 4 on_written           changed meanwhile: 1 again   -
 *
 * A change of the access tables must be durable at once. If it came as a delta, steps 2 and 3 only
 * append the incremental images since the last write to the log, until that outgrows the file.
 *
 * Otherwise the timer waits 1 ms per 200 bytes of the file, from 100 ms to 60 s. */
#include "broker/metadata/image_file.h"

#include <stdlib.h>

#include "broker/metadata/cluster_impl.h"
#include "broker/metadata/image_log.h"
#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/security/access.h"
#include "common/storage/durable.h"

enum { IMAGE_MAGIC = 0x464c494d /* "FLIM" */, AGAIN_MS = 5000 };

/* Format 2 has an access section. A program of feature level 1 would skip that section and serve
 * without the ACLs, so it must refuse the file. */
enum { IMAGE_FORMAT_1 = 1, IMAGE_FORMAT_2 = 2 };

/* The file is rewritten as a whole, so a large one is rewritten less often. */
enum { BYTES_PER_DELAY_MS = 200, DELAY_MAX_MS = 60000 };

/* The log may grow to the size of the file, and at least to this. */
enum { LOG_BYTES_MIN = 64 << 10 };

/* A million partitions are about 100 MiB; decoded they take up to eight times that. */
#define IMAGE_FILE_BYTES MIB(256)
#define IMAGE_ARENA_BYTES MIB(2048)

struct image_file {
    struct env *env;
    struct cluster *cluster;
    char path[STORAGE_PATH_SIZE];
    struct env_timer timer;
    uint64_t due_us;
    uint64_t delay_min_ms; /* from the size of the last write */
    struct env_job job;
    bool is_dirty, is_writing, is_closing;
    struct buf *bytes; /* being written */
    bool is_appending; /* they go to the log */
    struct image_log log;
    /* The incremental images since the last write began. While there is room in the log, they and
     * the files add up to the view. Without room, only rewriting the file helps. */
    ARRAY_OF(uint8_t) unlogged;
    size_t log_room_bytes;
    uint64_t version_writing, version_written;
    uint64_t access_writing, access_written; /* versions of the access tables */
    bool is_urgent;                          /* the next write does not wait */
    void (*on_access_written)(void *owner);
    void *owner;
    enum status result;
    struct env_deferred closed;
    void (*on_closed)(void *arg);
    void *on_closed_arg;
};

static void on_timer(struct env_timer *t);
static void write_work(struct env_job *job);
static void on_written(struct env_job *job);
static void on_close_done(struct env_deferred *d);

struct image_file *image_file_new(struct env *env, const char *data_folder, struct cluster *cluster)
{
    struct image_file *f = calloc(1, sizeof *f);
    ASSERT(f != NULL);
    f->env = env;
    f->cluster = cluster;
    path_join(f->path, data_folder, "image");
    f->log.env = env;
    path_join(f->log.path, data_folder, "image.log");
    return f;
}

void image_file_free(struct image_file *f)
{
    if (f == NULL) return;
    env_timer_stop(f->env, &f->timer);
    env_defer_cancel(&f->closed);
    buf_unref(f->bytes);
    ARRAY_FREE(&f->unlogged);
    free(f);
}

static uint64_t current_access_version(const struct image_file *f)
{
    const struct access *access = cluster_access(f->cluster);
    return access != NULL ? access_version(access) : 0;
}

static size_t log_bytes_max(size_t file_bytes)
{
    return file_bytes > LOG_BYTES_MIN ? file_bytes : LOG_BYTES_MIN;
}

/* ---- at start ---- */

static enum status replay_log(struct image_file *f, struct slice content, struct err *err)
{
    enum status s = STATUS_OK;
    for (struct reader r = reader_of(content); s == STATUS_OK && reader_left(&r) > 0;) {
        struct arena arena;
        struct cluster_image image;
        arena_init(&arena, IMAGE_ARENA_BYTES);
        cluster_image_decode(&r, 0, &arena, &image);
        err_set(err, "%s", status_text(STATUS_MALFORMED));
        s = reader_ok(&r) ? cluster_apply(f->cluster, &image, err) : STATUS_MALFORMED;
        arena_close(&arena);
    }
    if (s == STATUS_OK) return s;
    /* Not CORRUPT, because the broker would then serve with the outdated rules of its view. */
    err_wrap(err, "remove it and %s, which does not continue it", f->log.path);
    return STATUS_INVALID;
}

static enum status image_decode(struct image_file *f, struct slice file, struct err *err)
{
    struct slice body;
    struct arena arena;
    struct cluster_image image;
    enum status s = durable_unseal(IMAGE_MAGIC, IMAGE_FORMAT_2, file, &body);
    if (s == STATUS_UNSUPPORTED_VERSION)
        s = durable_unseal(IMAGE_MAGIC, IMAGE_FORMAT_1, file, &body);
    if (s != STATUS_OK) {
        err_set(err, "%s", status_text(s));
        return s;
    }
    arena_init(&arena, IMAGE_ARENA_BYTES);
    struct reader r = reader_of(body);
    cluster_image_decode(&r, 0, &arena, &image);
    s = reader_done(&r);
    if (s != STATUS_OK)
        err_set(err, "%s", status_text(s));
    else
        s = cluster_apply(f->cluster, &image, err);
    arena_close(&arena);
    return s == STATUS_OK || s == STATUS_CONFLICT || s == STATUS_UNSUPPORTED_VERSION
               ? s
               : STATUS_CORRUPT;
}

static enum status decode_with_log(struct image_file *f, struct slice file, struct err *err)
{
    struct piece log;
    enum status s = image_log_read(&f->log, file, IMAGE_FILE_BYTES, &log);
    if (s != STATUS_OK) err_set(err, "%s: %s", f->log.path, status_text(s));
    if (s == STATUS_OK) s = image_decode(f, file, err);
    if (s == STATUS_OK) s = replay_log(f, log.slice, err);
    if (s == STATUS_OK && log.slice.n < log_bytes_max(file.n))
        f->log_room_bytes = log_bytes_max(file.n) - log.slice.n;
    buf_unref(log.buf);
    return s;
}

enum status image_file_load(struct image_file *f, struct err *err)
{
    struct buf *file;
    enum status s = durable_read(f->env, f->path, IMAGE_FILE_BYTES, &file);
    if (s == STATUS_NOT_FOUND) return s;
    if (s == STATUS_IO || s == STATUS_TOO_BIG) s = STATUS_CORRUPT; /* it is written anew soon */
    if (s == STATUS_OK) {
        f->cluster->is_loading_cache = true;
        s = decode_with_log(f, buf_slice(file), err);
        f->cluster->is_loading_cache = false;
        buf_unref(file);
    } else {
        err_set(err, "%s", status_text(s));
    }
    if (s != STATUS_OK) {
        err_wrap(err, "%s", f->path);
        return s;
    }
    f->version_written = cluster_version(f->cluster);
    f->access_written = current_access_version(f);
    return STATUS_OK;
}

/* ---- while it runs ---- */

static struct buf *image_encode(const struct cluster *c)
{
    struct arena arena;
    struct cluster_image image;
    struct writer w;
    arena_init(&arena, IMAGE_ARENA_BYTES);
    enum status s = cluster_image(c, &arena, &image);
    ASSERT(s == STATUS_OK);
    writer_init(&w, NULL);
    cluster_image_encode(&w, 0, &image);
    arena_close(&arena);
    struct buf *body = writer_finish_buf(&w);
    ASSERT(body != NULL);
    uint32_t format = slice_is_null(image.access) ? IMAGE_FORMAT_1 : IMAGE_FORMAT_2;
    struct buf *file = durable_seal(IMAGE_MAGIC, format, buf_slice(body));
    buf_unref(body);
    return file;
}

static void encode_whole(struct image_file *f)
{
    f->is_dirty = false;
    f->bytes = image_encode(f->cluster);
    f->log_room_bytes = log_bytes_max(f->bytes->size_bytes);
    f->delay_min_ms = f->bytes->size_bytes / BYTES_PER_DELAY_MS;
    if (f->delay_min_ms > DELAY_MAX_MS) f->delay_min_ms = DELAY_MAX_MS;
}

static void write_start(struct image_file *f)
{
    ASSERT(!f->is_writing);
    f->is_writing = true;
    f->is_appending = f->is_urgent && f->log_room_bytes > 0 && f->unlogged.n > 0;
    f->is_urgent = false;
    f->access_writing = current_access_version(f);
    f->version_writing = cluster_version(f->cluster);
    if (f->is_appending)
        f->bytes = buf_copy(NULL, slice_of(f->unlogged.at, f->unlogged.n));
    else
        encode_whole(f);
    ARRAY_FREE(&f->unlogged);
    env_spawn(f->env, &f->job, ENV_JOB_OTHER, write_work, on_written);
}

static void write_within(struct image_file *f, uint64_t delay_ms)
{
    if (delay_ms < f->delay_min_ms) delay_ms = f->delay_min_ms;
    uint64_t due_us = env_now_us(f->env) + delay_ms * 1000;
    if (env_timer_is_running(&f->timer) && f->due_us <= due_us) return;
    f->due_us = due_us;
    env_timer_start(f->env, &f->timer, delay_ms, on_timer);
}

void image_file_changed(struct image_file *f, uint64_t delay_ms)
{
    if (f->is_closing) return;
    f->is_dirty = true;
    write_within(f, delay_ms);
}

static void give_up_log(struct image_file *f)
{
    f->log_room_bytes = 0;
    ARRAY_FREE(&f->unlogged);
}

static void keep_for_log(struct image_file *f, const struct cluster_image *image)
{
    if (image->is_full || !slice_is_null(image->access)) give_up_log(f);
    if (f->log_room_bytes == 0) return;
    struct writer w;
    writer_init(&w, NULL);
    cluster_image_encode(&w, 0, image);
    struct buf *encoded = writer_finish_buf(&w);
    ASSERT(encoded != NULL);
    if (encoded->size_bytes < f->log_room_bytes) {
        ARRAY_RESERVE(&f->unlogged, f->unlogged.n + encoded->size_bytes);
        memcpy(f->unlogged.at + f->unlogged.n, encoded->bytes, encoded->size_bytes);
        f->unlogged.n += encoded->size_bytes;
        f->log_room_bytes -= encoded->size_bytes;
    } else {
        give_up_log(f);
    }
    buf_unref(encoded);
}

void image_file_applied(struct image_file *f, const struct cluster_image *applied,
                        uint64_t delay_ms)
{
    if (f->is_closing) return;
    keep_for_log(f, applied);
    if (slice_is_null(applied->access) && slice_is_null(applied->access_deltas)) {
        image_file_changed(f, delay_ms);
        return;
    }
    f->is_urgent = true;
    if (!f->is_writing) write_start(f);
}

static void on_timer(struct env_timer *t)
{
    struct image_file *f = CONTAINER_OF(t, struct image_file, timer);
    if (!f->is_writing && f->is_dirty) write_start(f);
}

static void write_work(struct env_job *job)
{
    struct image_file *f = CONTAINER_OF(job, struct image_file, job);
    if (f->is_appending) {
        f->result = image_log_append(&f->log, buf_slice(f->bytes));
        return;
    }
    f->result = durable_replace_private(f->env, f->path, buf_slice(f->bytes));
    if (f->result == STATUS_OK) image_log_restart(&f->log, buf_slice(f->bytes));
}

static void on_written(struct env_job *job)
{
    struct image_file *f = CONTAINER_OF(job, struct image_file, job);
    f->is_writing = false;
    buf_unref(f->bytes);
    f->bytes = NULL;
    if (f->result == STATUS_OK) {
        f->version_written = f->version_writing;
        bool is_access_new = f->access_written != f->access_writing;
        f->access_written = f->access_writing;
        if (is_access_new && f->on_access_written != NULL && !f->is_closing)
            f->on_access_written(f->owner);
    } else {
        f->is_dirty = true;
        give_up_log(f);
        TRACE_WARN(f->env->trace, "cannot write the metadata cache file=%s error=\"%s\"", f->path,
                   env_failure_reason(f->env, f->result));
    }
    if (f->is_urgent)
        write_start(f);
    else if (f->is_closing)
        env_defer(f->env, &f->closed, on_close_done);
    else if (f->is_dirty && !env_timer_is_running(&f->timer))
        write_within(f, f->result == STATUS_OK ? 0 : AGAIN_MS);
}

uint64_t image_file_access_version(const struct image_file *f)
{
    return f->access_written;
}

void image_file_watch_access(struct image_file *f, void (*on_access_written)(void *owner),
                             void *owner)
{
    f->on_access_written = on_access_written;
    f->owner = owner;
}

uint64_t image_file_version(const struct image_file *f)
{
    return f->version_written;
}

void image_file_close(struct image_file *f, void (*on_closed)(void *arg), void *arg)
{
    ASSERT(!f->is_closing);
    f->on_closed = on_closed;
    f->on_closed_arg = arg;
    env_timer_stop(f->env, &f->timer);
    if (!f->is_writing && f->is_dirty) write_start(f);
    f->is_closing = true;
    if (!f->is_writing) env_defer(f->env, &f->closed, on_close_done);
}

static void on_close_done(struct env_deferred *d)
{
    struct image_file *f = CONTAINER_OF(d, struct image_file, closed);
    f->on_closed(f->on_closed_arg);
}
