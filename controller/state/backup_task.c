#include "controller/state/backup_task.h"

#include <stdlib.h>

#include "common/storage/durable.h"
#include "controller/state/store_private.h"

enum { HEADER_RESERVED_BYTES_POSITION = 20 }; /* in SQLite's file format */

struct backup_task {
    struct list node;
    enum backup_task_kind kind;
    struct env_job job;
    struct store *copy; /* only the job uses it */
    uint8_t *pages;
    sqlite3_int64 pages_bytes;
    enum snapshot_secrets secrets;
    struct buf *file;
    struct backup_body body;
    enum status result;
    struct err err;
    backup_made_cb *on_made;
    backup_loaded_cb *on_loaded;
    void *arg;
    void (*on_ended)(void *arg);
    void *on_ended_arg;
};

static struct backup_task *task_new(struct store *s, enum backup_task_kind kind, const char *path,
                                    void *arg)
{
    struct backup_task *t = calloc(1, sizeof *t);
    ASSERT(t != NULL && !backup_task_is_running(s, kind));
    t->kind = kind;
    t->copy = store_new(s->env, path);
    t->arg = arg;
    list_init(&t->node);
    list_push_back(&s->backup_tasks, &t->node);
    return t;
}

static void remove_copy(struct backup_task *t)
{
    store_disconnect(t->copy);
    backup_remove(t->copy->env, t->copy->path);
}

static void on_done(struct env_job *job)
{
    struct backup_task *t = CONTAINER_OF(job, struct backup_task, job);
    list_remove(&t->node);
    if (t->on_made != NULL) t->on_made(t->arg, t->result, t->file);
    if (t->on_loaded != NULL) {
        t->on_loaded(t->arg, t->result, t->copy, &t->err);
    } else {
        remove_copy(t);
        store_close(t->copy);
    }
    buf_unref(t->file);
    if (t->on_ended != NULL) t->on_ended(t->on_ended_arg);
    free(t);
}

/* Pages get their checksums when they are written, so those in SQLite's cache may be outdated. */
static enum status write_copy(struct backup_task *t)
{
    size_t n = (size_t)t->pages_bytes;
    if (t->pages == NULL) return STATUS_NO_MEMORY;
    if (t->pages[HEADER_RESERVED_BYTES_POSITION] == VFS_SEAL_BYTES)
        for (size_t at = 0; at < n; at += VFS_PAGE_BYTES) vfs_seal_page(t->pages + at, at);
    backup_remove(t->copy->env, t->copy->path);
    return durable_replace_private(t->copy->env, t->copy->path, slice_of(t->pages, n));
}

/* sqlite3_serialize gives zeros for a page that it cannot read, and reports nothing. */
static bool may_lack_a_page(const struct backup_task *t)
{
    static const uint8_t zeros[VFS_PAGE_BYTES];
    for (sqlite3_int64 at = 0; t->pages != NULL && at < t->pages_bytes; at += VFS_PAGE_BYTES)
        if (memcmp(t->pages + at, zeros, sizeof zeros) == 0) return true;
    return false;
}

static void make(struct env_job *job)
{
    struct backup_task *t = CONTAINER_OF(job, struct backup_task, job);
    char scratch[STORAGE_PATH_SIZE];
    path_append(scratch, t->copy->path, ".export");
    if (t->result == STATUS_OK) t->result = write_copy(t);
    sqlite3_free(t->pages);
    if (t->result == STATUS_OK) t->result = store_reopen(t->copy, &t->err);
    if (t->result == STATUS_OK) t->result = backup_make_at(t->copy, scratch, t->secrets, &t->file);
    remove_copy(t);
}

void backup_task_make(struct store *s, enum backup_task_kind kind, const char *directory,
                      enum snapshot_secrets secrets, backup_made_cb *cb, void *arg)
{
    char path[STORAGE_PATH_SIZE];
    path_join(path, directory,
              kind == BACKUP_FOR_BUCKET ? "bucket-backup.tmp" : "client-backup.tmp");
    struct backup_task *t = task_new(s, kind, path, arg);
    t->pages = sqlite3_serialize(s->db, "main", &t->pages_bytes, 0);
    if (may_lack_a_page(t)) t->result = store_verify(s->db, &t->err);
    t->secrets = secrets;
    t->on_made = cb;
    env_spawn(s->env, &t->job, ENV_JOB_OTHER, make, on_done);
}

static void load(struct env_job *job)
{
    struct backup_task *t = CONTAINER_OF(job, struct backup_task, job);
    t->result = backup_load_into(t->copy, &t->body, &t->err);
}

void backup_task_load(struct store *s, struct buf *file, const struct backup_body *body,
                      const char *path, backup_loaded_cb *cb, void *arg)
{
    struct backup_task *t = task_new(s, BACKUP_LOADING, path, arg);
    t->file = buf_ref(file);
    t->body = *body;
    t->on_loaded = cb;
    env_spawn(s->env, &t->job, ENV_JOB_OTHER, load, on_done);
}

bool backup_task_is_running(const struct store *s, enum backup_task_kind kind)
{
    LIST_FOR_EACH(it, &s->backup_tasks)
    {
        if (LIST_ENTRY(it, struct backup_task, node)->kind == kind) return true;
    }
    return false;
}

void backup_tasks_abandon(struct store *s, const void *arg)
{
    LIST_FOR_EACH(it, &s->backup_tasks)
    {
        struct backup_task *t = LIST_ENTRY(it, struct backup_task, node);
        if (t->arg != arg) continue;
        t->on_made = NULL;
        t->on_loaded = NULL;
    }
}

int backup_tasks_await(struct store *s, void (*on_ended)(void *arg), void *arg)
{
    int n = 0;
    LIST_FOR_EACH(it, &s->backup_tasks)
    {
        struct backup_task *t = LIST_ENTRY(it, struct backup_task, node);
        t->on_ended = on_ended;
        t->on_ended_arg = arg;
        n++;
    }
    return n;
}

uint64_t backup_task_urgent_version(const struct store *s)
{
    return s->urgent_version;
}
