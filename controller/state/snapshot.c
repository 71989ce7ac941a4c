/* Export                                        and when it fails
 * 1 snapshot_export_start   open the target          no room: DISK_FULL from the first slice on
 * 2 copy_slice              some pages a turn; what   no room: the target is removed
 *                           is applied meanwhile goes
 *                           to both sides
 * 3 hash_slice              some rows of the copy
 *                           in each iteration
 * 4 seal                    index and hash, as of the crash before it: a file without a seal, which
 *                           last page; synced         no import takes
 *
 * Import                                        and when it fails
 * 1 copy_file               beside the store         no room: removed
 * 2 check_copy              quick_check, seal, hash  CORRUPT: removed, the store is as it was
 * 3 swap                    close, drop the WAL,     crash: the old content or the new one, never
 *                           rename, open again       the old WAL beside the new file */
#include "controller/state/snapshot.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/limits.h"
#include "common/storage/durable.h"
#include "controller/state/query_mirrors.h"
#include "controller/state/store_private.h"
#include "proto/mirror_secrets.h"

enum { SLICE_PAGES = 32 /* 128 KiB */, SLICE_HASHED_BYTES = 512 << 10, SLICE_PAUSE_US = 500 };

/* ---- checkpoint ---- */

enum status snapshot_checkpoint(struct store *s, uint64_t *index)
{
    int rc = sqlite3_wal_checkpoint_v2(s->db, "main", SQLITE_CHECKPOINT_TRUNCATE, NULL, NULL);
    enum status status = store_result(s, s->db, rc);
    if (status == STATUS_OK) *index = s->facts.applied_index;
    return status;
}

/* ---- files of a database ---- */

static void remove_database(struct env *env, const char *path)
{
    static const char *const suffixes[] = { "-journal", "-wal", "" };
    for (size_t i = 0; i < sizeof suffixes / sizeof suffixes[0]; i++) {
        char name[STORE_PATH_SIZE + 16];
        snprintf(name, sizeof name, "%s%s", path, suffixes[i]);
        env_path_unlink(env, name);
    }
}

static void must_sync_folder(struct env *env, const char *path)
{
    char folder[STORE_PATH_SIZE];
    vfs_folder_of(path, folder, sizeof folder);
    durable_sync_folder(env, folder);
}

/* ---- export ---- */

struct run {
    struct snapshot_export *x;
    sqlite3 *to;
    sqlite3_backup *backup;
    struct store_hasher *hasher;
    enum snapshot_secrets secrets;
};

/* Everything that can fail by room fails here; afterwards nothing is open. */
static enum status close_target(struct store *s, struct run *run, enum status status)
{
    if (run->backup != NULL) {
        int rc = sqlite3_backup_finish(run->backup);
        if (status == STATUS_OK) status = store_result(s, run->to, rc);
    }
    store_hasher_free(run->hasher);
    if (run->to != NULL) ASSERT(sqlite3_close(run->to) == SQLITE_OK);
    free(run);
    return status;
}

static void end_export(struct snapshot_export *x, enum status status)
{
    struct store *s = x->store;
    status = close_target(s, x->run, status);
    x->run = NULL;
    if (status != STATUS_OK) remove_database(s->env, x->path);
    x->cb(x, status);
}

static enum status replace_mirror_source(struct store *s, sqlite3 *to,
                                         const struct stored_mirror *m)
{
    sqlite3_stmt *update = NULL;
    struct writer w;
    writer_init(&w, NULL);
    mirror_source_encode(&w, 0, &m->source);
    struct buf *encoded = writer_finish_buf(&w);
    ASSERT(encoded != NULL);
    int rc = sqlite3_prepare_v2(to, "UPDATE mirror_sources SET encoded = ? WHERE name = ?", -1,
                                &update, NULL);
    if (rc == SQLITE_OK) {
        sqlite3_bind_blob(update, 1, buf_slice(encoded).at, (int)encoded->size_bytes,
                          SQLITE_STATIC);
        sqlite3_bind_text(update, 2, (const char *)m->name.at, (int)m->name.n, SQLITE_STATIC);
        rc = sqlite3_step(update);
    }
    sqlite3_finalize(update);
    buf_unref(encoded);
    return store_result(s, to, rc);
}

static enum status remove_passwords(struct store *s, sqlite3 *to)
{
    struct arena arena;
    struct stored_mirror_array mirrors;
    ASSERT(s->facts.feature_level >= FEATURE_LEVEL_3);
    arena_init(&arena, SIZE_MAX); /* the limits on mirrors and their sources bound it */
    bool is_read = query_mirrors_with_sources(s, &arena, &mirrors) == STATUS_OK &&
                   mirrors_withhold_secrets(&mirrors, &arena);
    ASSERT(is_read);
    enum status status = store_exec(s, to,
                                    "DELETE FROM scram_credentials;"
                                    "UPDATE access_state SET secret = x''");
    for (uint32_t i = 0; status == STATUS_OK && i < mirrors.n; i++)
        status = replace_mirror_source(s, to, &mirrors.at[i]);
    arena_close(&arena);
    return status;
}

/* VACUUM also drops the free pages, which may hold earlier credentials. */
static enum status remove_secrets(struct store *s, sqlite3 *to, enum snapshot_secrets secrets)
{
    enum status status =
        store_exec(s, to, "PRAGMA journal_mode = DELETE; PRAGMA secure_delete = ON");
    if (status == STATUS_OK && s->facts.feature_level >= FEATURE_LEVEL_5)
        status = store_exec(s, to, "DELETE FROM access_keys");
    if (status == STATUS_OK && secrets == SNAPSHOT_WITHOUT_SECRETS)
        status = remove_passwords(s, to);
    return status == STATUS_OK ? store_exec(s, to, "VACUUM") : status;
}

static enum status seal(struct store *s, sqlite3 *to, uint64_t hash)
{
    char text[256];
    snprintf(text, sizeof text,
             "PRAGMA journal_mode = DELETE; PRAGMA synchronous = FULL;"
             "CREATE TABLE seal (applied_index INTEGER NOT NULL, hash INTEGER NOT NULL) STRICT;"
             "INSERT INTO seal SELECT applied_index, %lld FROM meta",
             (long long)hash);
    return store_exec(s, to, text);
}

/* `rc` is the result of the last sqlite3_backup_step. */
static enum status finish_copy(struct store *s, struct run *run, int rc)
{
    enum status status = store_result(s, run->to, rc);
    if (status == STATUS_OK) {
        rc = sqlite3_backup_finish(run->backup);
        run->backup = NULL;
        status = store_result(s, run->to, rc);
    }
    return status;
}

static enum status copy_and_seal(struct store *s, struct run *run)
{
    enum status status = finish_copy(s, run, sqlite3_backup_step(run->backup, -1));
    if (status != STATUS_OK) return status;
    if (run->secrets == SNAPSHOT_WITH_SECRETS) return seal(s, run->to, store_hash(s));
    status = remove_secrets(s, run->to, run->secrets);
    return status == STATUS_OK ? seal(s, run->to, store_hash_of(run->to)) : status;
}

/* Hashing a full schema registry at once would delay the leader's heartbeats. */
static void hash_slice(struct env_timer *t)
{
    struct snapshot_export *x = CONTAINER_OF(t, struct snapshot_export, timer);
    struct run *run = x->run;
    uint64_t hash;
    if (store_hasher_step(run->hasher, SLICE_HASHED_BYTES, &hash))
        end_export(x, seal(x->store, run->to, hash));
    else
        env_timer_start_us(x->store->env, &x->timer, SLICE_PAUSE_US, hash_slice);
}

static void copy_slice(struct env_timer *t)
{
    struct snapshot_export *x = CONTAINER_OF(t, struct snapshot_export, timer);
    struct run *run = x->run;
    struct store *s = x->store;
    int rc = sqlite3_backup_step(run->backup, SLICE_PAGES);
    if (rc == SQLITE_OK) {
        env_timer_start_us(s->env, &x->timer, SLICE_PAUSE_US, copy_slice);
        return;
    }
    x->index = s->facts.applied_index;
    enum status status = finish_copy(s, run, rc);
    /* The copy's header now asks for a WAL, which reading it would create. */
    if (status == STATUS_OK) status = store_exec(s, run->to, "PRAGMA journal_mode = DELETE");
    if (status != STATUS_OK) {
        end_export(x, status);
        return;
    }
    run->hasher = store_hasher_new(run->to);
    hash_slice(t);
}

static void fail_export(struct env_timer *t)
{
    end_export(CONTAINER_OF(t, struct snapshot_export, timer), STATUS_DISK_FULL);
}

/* Written from nothing: no rollback journal is needed, a torn copy is thrown away. */
static bool open_target(struct store *s, struct run *run, const char *path)
{
    struct err err;
    if (store_connect(s->vfs, path, &run->to, &err) != STATUS_OK) return false;
    if (store_exec(s, run->to, "PRAGMA journal_mode = OFF") != STATUS_OK) return false;
    vfs_seal_like(run->to, s->db);
    run->backup = sqlite3_backup_init(run->to, "main", s->db, "main");
    return run->backup != NULL;
}

void snapshot_export_start(struct snapshot_export *x)
{
    struct run *run = calloc(1, sizeof *run);
    ASSERT(run != NULL);
    run->x = x;
    x->run = run;
    x->timer = (struct env_timer){ 0 };
    remove_database(x->store->env, x->path);
    bool is_open = open_target(x->store, run, x->path);
    env_timer_start_us(x->store->env, &x->timer, 0, is_open ? copy_slice : fail_export);
}

enum status snapshot_export_now(struct store *s, const char *path, enum snapshot_secrets secrets)
{
    struct run *run = calloc(1, sizeof *run);
    ASSERT(run != NULL);
    run->secrets = secrets;
    remove_database(s->env, path);
    enum status status = open_target(s, run, path) ? copy_and_seal(s, run) : STATUS_DISK_FULL;
    status = close_target(s, run, status);
    if (status != STATUS_OK) remove_database(s->env, path);
    return status;
}

void snapshot_export_cancel(struct snapshot_export *x)
{
    if (x->run == NULL) return;
    env_timer_stop(x->store->env, &x->timer);
    close_target(x->store, x->run, STATUS_CANCELED);
    x->run = NULL;
    remove_database(x->store->env, x->path);
}

/* ---- import ---- */

struct copying {
    struct env *env;
    const char *path; /* of `to` */
    struct env_file *from, *to;
    uint8_t *chunk;
};

static enum status copy_bytes(struct copying *c)
{
    uint64_t position = 0;
    for (;;) {
        size_t got = 0;
        enum status status = env_file_read(c->from, c->chunk, MIB(1), position, &got);
        if (status == STATUS_OK && got > 0)
            status = durable_write(c->env, c->to, c->path, c->chunk, got, position);
        if (status != STATUS_OK || got == 0) return status;
        position += got;
    }
}

/* A file that cannot be read is damaged; a disk that does not write ends the process (P8), and the next
 * start imports again. */
static enum status copy_file(struct env *env, const char *from, const char *to)
{
    struct copying c = { .env = env, .path = to, .chunk = malloc(MIB(1)) };
    ASSERT(c.chunk != NULL);
    enum status status = env_file_open(env, from, ENV_OPEN_READ, &c.from);
    if (status == STATUS_OK)
        status = env_file_open(env, to, ENV_OPEN_READ | ENV_OPEN_WRITE | ENV_OPEN_CREATE, &c.to);
    if (status == STATUS_OK) status = copy_bytes(&c);
    if (status == STATUS_OK) durable_sync(env, c.to, to);
    if (c.to != NULL) env_file_close(c.to);
    if (c.from != NULL) env_file_close(c.from);
    free(c.chunk);
    return status;
}

static enum status check_seal(sqlite3 *db, const char *path, uint64_t index, struct err *err)
{
    int64_t sealed = store_number(db, "SELECT applied_index FROM seal", -1);
    int64_t applied = store_number(db, "SELECT applied_index FROM meta", -2);
    if (sealed != applied || (uint64_t)sealed != index) {
        err_set(err,
                "snapshot %s is corrupt: its checksum is for index %lld and its tables are "
                "at index %lld, but index %llu was expected",
                path, (long long)sealed, (long long)applied, (unsigned long long)index);
        return STATUS_CORRUPT;
    }
    if ((uint64_t)store_number(db, "SELECT hash FROM seal", 0) != store_hash_of(db)) {
        err_set(err, "snapshot %s is corrupt: its content does not match its checksum", path);
        return STATUS_CORRUPT;
    }
    return STATUS_OK;
}

/* The copy is verified, not the original: what was checked is what is used. */
static enum status check_copy(struct store *s, const char *path, uint64_t index, struct err *err)
{
    sqlite3 *db;
    enum status status = store_connect(s->vfs, path, &db, err);
    if (status != STATUS_OK) return status;
    status = store_verify(db, err);
    if (status == STATUS_OK) status = check_seal(db, path, index, err);
    if (status == STATUS_OK) status = store_exec(s, db, "DROP TABLE seal");
    ASSERT(sqlite3_close(db) == SQLITE_OK);
    return status;
}

static void drop_wal(struct store *s)
{
    char wal[STORE_PATH_SIZE + 8];
    snprintf(wal, sizeof wal, "%s-wal", s->path);
    durable_unlink(s->env, wal);
    must_sync_folder(s->env, s->path);
}

/* The WAL does not know which file it belongs to: it is gone, durably, before the file changes. */
static enum status swap(struct store *s, const char *copy, struct err *err)
{
    store_disconnect(s);
    drop_wal(s);
    enum status status = env_path_rename(s->env, copy, s->path);
    if (status != STATUS_OK)
        env_fatal(s->env, "cannot install the metadata snapshot: renaming %s failed: %s", copy,
                  status_text(status));
    must_sync_folder(s->env, s->path);
    status = store_reopen(s, err);
    if (status != STATUS_OK)
        env_fatal(s->env, "cannot reopen the metadata database after installing a snapshot: %s",
                  err != NULL ? err->text : "");
    return status;
}

enum status snapshot_import(struct store *s, const char *path, uint64_t index, struct err *err)
{
    if (index <= s->facts.applied_index) return STATUS_OK;
    char copy[STORE_PATH_SIZE + 16];
    snprintf(copy, sizeof copy, "%s.import", s->path);
    remove_database(s->env, copy);
    enum status status = copy_file(s->env, path, copy);
    if (status != STATUS_OK) err_set(err, "%s: %s", path, status_text(status));
    if (status == STATUS_OK) status = check_copy(s, copy, index, err);
    if (status != STATUS_OK) {
        remove_database(s->env, copy);
        return status;
    }
    return swap(s, copy, err);
}
