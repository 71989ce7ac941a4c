#include "controller/cli/commands/security/kraft_directory.h"

#include <stdio.h>

#include "common/base/assert.h"

enum {
    OFFSET_DIGITS = 20,
    WINDOW_BYTES = 32 << 20, /* Kafka's batches of metadata have at most 8 MiB */
};

struct listing {
    struct arena *arena;
    const char *path;
    const char *snapshot; /* the newest */
    ARRAY_OF(const char *) segments, directories;
};

static const char *join(struct arena *arena, const char *directory, const char *name)
{
    const char *path = arena_printf(arena, "%s/%s", directory, name);
    ASSERT(path != NULL);
    return path;
}

/* Names arrive in order, and those of snapshots and segments begin with an offset of fixed width. */
static void on_entry(void *arg, const char *name, bool is_folder)
{
    struct listing *l = arg;
    const char *suffix = strrchr(name, '.');
    if (is_folder) ARRAY_APPEND(&l->directories, join(l->arena, l->path, name));
    if (is_folder || suffix == NULL || strspn(name, "0123456789") != OFFSET_DIGITS) return;
    if (strcmp(suffix, ".checkpoint") == 0) l->snapshot = join(l->arena, l->path, name);
    if (strcmp(suffix, ".log") == 0) ARRAY_APPEND(&l->segments, join(l->arena, l->path, name));
}

static int64_t offset_of(const char *path)
{
    return strtoll(strrchr(path, '/') + 1, NULL, 10);
}

static bool list(struct env *env, const char *path, struct listing *l, struct err *err)
{
    l->path = path;
    l->snapshot = NULL;
    l->segments.n = 0;
    enum status s = env_path_list(env, path, on_entry, l);
    if (s != STATUS_OK)
        err_set(err, "cannot read the directory %s: %s", path, env_failure_reason(env, s));
    return s == STATUS_OK;
}

static bool find(struct env *env, const char *path, struct listing *l, struct err *err)
{
    const char *found = NULL;
    if (!list(env, path, l, err)) return false;
    if (l->snapshot != NULL || l->segments.n > 0) return true;
    ARRAY_APPEND(&l->directories, path);
    for (size_t i = 0; i < l->directories.n; i++) {
        const char *candidate = join(l->arena, l->directories.at[i], "__cluster_metadata-0");
        if (env_path_exists(env, candidate) != STATUS_OK) continue;
        if (found != NULL) {
            err_set(err, "there are several metadata logs; name one, such as %s", found);
            return false;
        }
        found = candidate;
    }
    if (found != NULL && !list(env, found, l, err)) return false;
    if (l->snapshot != NULL || l->segments.n > 0) return true;
    err_set(err,
            "%s has no KRaft metadata log; copy __cluster_metadata-0 from a Kafka controller's "
            "metadata.log.dir or log.dirs. A cluster with ZooKeeper has none",
            path);
    return false;
}

/* Whether the bytes at the end of a file can be a batch that was being written. */
static bool is_torn(struct slice rest)
{
    uint32_t size_bytes;
    if (rest.n < BATCH_HEADER_BYTES) return true;
    if (record_batch_size(rest, &size_bytes) == STATUS_OK) return size_bytes > rest.n;
    return rest.at[0] == 0 && memcmp(rest.at, rest.at + 1, rest.n - 1) == 0;
}

/* `torn_bytes` is NULL if the file must be complete. */
static bool read_batches(struct env_file *file, enum kraft_file kind, struct kraft_log *log,
                         uint8_t *window, uint64_t *torn_bytes, struct err *err)
{
    for (uint64_t position = 0;;) {
        struct record_batch batch;
        size_t got, used = 0;
        enum status s = env_file_read(file, window, WINDOW_BYTES, position, &got);
        if (s != STATUS_OK) err_set(err, "%s", status_text(s));
        if (s != STATUS_OK || got == 0) return s == STATUS_OK;
        while (record_batch_view(slice_of(window + used, got - used), &batch) == STATUS_OK &&
               record_batch_crc_holds(&batch)) {
            if (!kraft_log_apply(log, kind, &batch, err)) return false;
            used += batch.bytes.n;
        }
        position += used;
        if (used > 0) continue;
        if (torn_bytes != NULL && got < WINDOW_BYTES && is_torn(slice_of(window, got))) {
            *torn_bytes = got;
            return true;
        }
        err_set(err, "the batch at position %llu is corrupt or incomplete; copy the file again",
                (unsigned long long)position);
        return false;
    }
}

static bool read_file(struct env *env, const char *path, enum kraft_file kind,
                      struct kraft_log *log, uint64_t *torn_bytes, struct err *err)
{
    struct env_file *file;
    enum status s = env_file_open(env, path, ENV_OPEN_READ, &file);
    if (s != STATUS_OK) {
        env_failure_explain(env, s, path, err);
        return false;
    }
    uint8_t *window = malloc(WINDOW_BYTES);
    ASSERT(window != NULL);
    bool ok = read_batches(file, kind, log, window, torn_bytes, err);
    if (ok && kind == KRAFT_SNAPSHOT && !log->has_snapshot_footer) {
        err_set(err, "the snapshot is incomplete; copy the file again");
        ok = false;
    }
    if (!ok) err_wrap(err, "%s", path);
    free(window);
    env_file_close(file);
    return ok;
}

bool kraft_directory_read(struct env *env, const char *path, struct kraft_log *log,
                          uint64_t *torn_bytes, struct err *err)
{
    struct arena arena;
    struct listing l = { .arena = &arena };
    arena_init(&arena, SIZE_MAX / 2);
    *torn_bytes = 0;
    bool ok = find(env, path, &l, err);
    if (ok && l.snapshot != NULL) {
        ok = read_file(env, l.snapshot, KRAFT_SNAPSHOT, log, NULL, err);
        log->next_offset = offset_of(l.snapshot);
    }
    if (ok && l.segments.n == 0) {
        err_set(err, "%s has a snapshot, but no .log file with the later changes", l.path);
        ok = false;
    }
    for (size_t i = 0; ok && i < l.segments.n; i++) {
        bool is_last = i + 1 == l.segments.n;
        if (is_last || offset_of(l.segments.at[i + 1]) > log->next_offset)
            ok = read_file(env, l.segments.at[i], KRAFT_SEGMENT, log, is_last ? torn_bytes : NULL,
                           err);
        if (ok && offset_of(l.segments.at[i]) > log->next_offset) {
            err_set(err, "the segment before %s is missing", l.segments.at[i]);
            ok = false;
        }
    }
    ARRAY_FREE(&l.segments);
    ARRAY_FREE(&l.directories);
    arena_close(&arena);
    return ok;
}
