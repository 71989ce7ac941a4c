#include "controller/state/vfs.h"

#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/base/crc32c.h"
#include "proto/bytes.h"

enum { PATH_SIZE = 512 };
enum { HEADER_RESERVED_AT = 20 }; /* sqlite.org/fileformat.html, 1.3.4 */
enum {
    WAL_HEADER_BYTES = 32,
    FRAME_HEADER_BYTES = 24,
    FRAME_BYTES = FRAME_HEADER_BYTES + VFS_PAGE_BYTES
};

struct vfs {
    sqlite3_vfs base; /* first: SQLite hands it back */
    struct env *env;
    char name[40];
    bool has_ended;
};

struct vfs_file {
    sqlite3_file base; /* first: SQLite hands it back */
    struct vfs *vfs;
    struct env_file *file;
    char path[PATH_SIZE];
    bool is_new; /* its entry in the folder is not synced yet */
    bool is_deleted_on_close;
    bool is_database, is_wal;
    bool has_seals;
    bool refuses_reads;   /* to SQLite, during vfs_cached_pages */
    uint32_t *frame_crcs; /* of the pages in a WAL */
    size_t frames_n;
};

void vfs_folder_of(const char *path, char *out, size_t size)
{
    const char *slash = strrchr(path, '/');
    if (slash == NULL)
        snprintf(out, size, ".");
    else
        snprintf(out, size, "%.*s", slash == path ? 1 : (int)(slash - path), path);
}

/* OK and FULL go back to SQLite; what else a disk says is the end. */
static int result_of(struct vfs *v, enum status status, const char *what, const char *path)
{
    if (status == STATUS_OK) return SQLITE_OK;
    if (status == STATUS_DISK_FULL) return SQLITE_FULL;
    env_fatal(v->env, "metadata database %s: %s failed: %s", path, what, status_text(status));
}

static int sync_folder(struct vfs *v, const char *path)
{
    char folder[PATH_SIZE];
    vfs_folder_of(path, folder, sizeof folder);
    return result_of(v, env_path_sync_folder(v->env, folder), "syncing the directory", path);
}

/* ---- pages ---- */

void vfs_seal_page(uint8_t page[VFS_PAGE_BYTES], uint64_t position)
{
    size_t covered = VFS_PAGE_BYTES - sizeof(uint32_t);
    bytes_put_u64(page + VFS_PAGE_BYTES - VFS_SEAL_BYTES, position);
    bytes_put_u32(page + covered, crc32c(0, page, covered));
}

/* Behind the end of the file are zeros; in a table SQLite takes no page of zeros. */
static bool is_blank(const uint8_t page[VFS_PAGE_BYTES])
{
    return page[0] == 0 && memcmp(page, page + 1, VFS_PAGE_BYTES - 1) == 0;
}

static bool seal_holds(const uint8_t page[VFS_PAGE_BYTES], uint64_t position)
{
    uint8_t expected[VFS_PAGE_BYTES];
    memcpy(expected, page, sizeof expected);
    vfs_seal_page(expected, position);
    return memcmp(page, expected, sizeof expected) == 0;
}

/* Of bytes that pass; the header says it for the whole file, if it has one yet. */
static bool is_sealed_page(struct vfs_file *f, const uint8_t *at, int n, sqlite3_int64 position)
{
    if (f->is_database && position == 0 && n > HEADER_RESERVED_AT && at[0] != 0)
        f->has_seals = at[HEADER_RESERVED_AT] != 0;
    return f->has_seals && n == VFS_PAGE_BYTES;
}

/* ---- the WAL: SQLite checks it at a start, and believes it from then on ---- */

static size_t frame_at(sqlite3_int64 position)
{
    return position < WAL_HEADER_BYTES ? 0 : (size_t)(position - WAL_HEADER_BYTES) / FRAME_BYTES;
}

static void frames_end_at(struct vfs_file *f, sqlite3_int64 position)
{
    if (frame_at(position) < f->frames_n) f->frames_n = frame_at(position);
}

static void frame_learn(struct vfs_file *f, size_t frame, const uint8_t *page)
{
    if (frame == f->frames_n) ARRAY_RESIZE(f->frame_crcs, ++f->frames_n);
    if (frame < f->frames_n) f->frame_crcs[frame] = crc32c(0, page, VFS_PAGE_BYTES);
}

static void frame_check(struct vfs_file *f, size_t frame, const uint8_t *page)
{
    if (frame >= f->frames_n)
        frame_learn(f, frame, page);
    else if (f->frame_crcs[frame] != crc32c(0, page, VFS_PAGE_BYTES))
        env_fatal(f->vfs->env,
                  "metadata database %s: WAL frame %zu failed its checksum. The next start "
                  "restores it from the Raft log.",
                  f->path, frame);
}

/* A checkpoint begins with a sync of the WAL. One that ended half way, at a frame that the next start cuts
 * off, would leave a database of two ages. */
static void frames_check(struct vfs_file *f)
{
    uint8_t frame[FRAME_BYTES];
    for (size_t i = 0; i < f->frames_n; i++)
        f->base.pMethods->xRead(&f->base, frame, FRAME_BYTES,
                                WAL_HEADER_BYTES + (sqlite3_int64)i * FRAME_BYTES);
}

/* ---- one file ---- */

static int check_read(struct vfs_file *f, const uint8_t *at, int n, sqlite3_int64 position)
{
    if (f->is_wal && n >= VFS_PAGE_BYTES)
        frame_check(f, frame_at(position), at + n - VFS_PAGE_BYTES);
    if (!is_sealed_page(f, at, n, position) || is_blank(at) || seal_holds(at, (uint64_t)position))
        return SQLITE_OK;
    TRACE_ERROR(f->vfs->env->trace, "metadata page failed its checksum file=%s position=%lld",
                f->path, position);
    return SQLITE_CORRUPT;
}

static struct vfs_file *file_of(sqlite3 *db)
{
    sqlite3_file *file = NULL;
    ASSERT(sqlite3_file_control(db, "main", SQLITE_FCNTL_FILE_POINTER, &file) == SQLITE_OK);
    return (struct vfs_file *)file;
}

void vfs_seal_like(sqlite3 *to, sqlite3 *from)
{
    file_of(to)->has_seals = file_of(from)->has_seals;
}

static int file_close(sqlite3_file *base)
{
    struct vfs_file *f = (struct vfs_file *)base;
    free(f->frame_crcs);
    if (f->vfs->has_ended) return SQLITE_OK; /* went with the env */
    env_file_close(f->file);
    if (!f->is_deleted_on_close) return SQLITE_OK;
    return result_of(f->vfs, env_path_unlink(f->vfs->env, f->path), "removing", f->path);
}

static int file_read(sqlite3_file *base, void *at, int n, sqlite3_int64 position)
{
    struct vfs_file *f = (struct vfs_file *)base;
    if (f->vfs->has_ended || f->refuses_reads) return SQLITE_IOERR;
    size_t got = 0;
    int rc = result_of(f->vfs, env_file_read(f->file, at, (size_t)n, (uint64_t)position, &got),
                       "reading", f->path);
    if (rc != SQLITE_OK) return rc;
    memset((char *)at + got, 0, (size_t)n - got);
    rc = check_read(f, at, n, position);
    if (rc != SQLITE_OK || got == (size_t)n) return rc;
    return SQLITE_IOERR_SHORT_READ; /* beyond the end: zeros, as SQLite wants it */
}

static int file_write(sqlite3_file *base, const void *at, int n, sqlite3_int64 position)
{
    struct vfs_file *f = (struct vfs_file *)base;
    if (f->vfs->has_ended) return SQLITE_IOERR;
    uint8_t page[VFS_PAGE_BYTES];
    if (is_sealed_page(f, at, n, position)) {
        at = memcpy(page, at, sizeof page);
        vfs_seal_page(page, (uint64_t)position);
    }
    int rc = result_of(f->vfs, env_file_write(f->file, at, (size_t)n, (uint64_t)position),
                       "writing", f->path);
    if (rc != SQLITE_OK || position == 0) /* a new header begins a WAL anew */
        frames_end_at(f, position);
    else if (f->is_wal && n == VFS_PAGE_BYTES)
        frame_learn(f, frame_at(position), at);
    return rc;
}

static int file_truncate(sqlite3_file *base, sqlite3_int64 size_bytes)
{
    struct vfs_file *f = (struct vfs_file *)base;
    if (f->vfs->has_ended) return SQLITE_IOERR;
    frames_end_at(f, size_bytes);
    return result_of(f->vfs, env_file_truncate(f->file, (uint64_t)size_bytes), "truncating",
                     f->path);
}

static int file_sync(sqlite3_file *base, int flags)
{
    struct vfs_file *f = (struct vfs_file *)base;
    if (f->vfs->has_ended) return SQLITE_IOERR;
    frames_check(f);
    int rc = result_of(f->vfs, env_file_datasync(f->file), "syncing", f->path);
    if (rc == SQLITE_FULL) /* bytes that were taken are gone: the disk lies */
        env_fatal(f->vfs->env, "metadata database %s: sync failed because the disk is full",
                  f->path);
    if (rc == SQLITE_OK && f->is_new) {
        rc = sync_folder(f->vfs, f->path);
        f->is_new = false;
    }
    return rc;
}

static int file_size(sqlite3_file *base, sqlite3_int64 *out)
{
    struct vfs_file *f = (struct vfs_file *)base;
    if (f->vfs->has_ended) return SQLITE_IOERR;
    uint64_t size = 0;
    int rc = result_of(f->vfs, env_file_size(f->file, &size), "sizing", f->path);
    *out = (sqlite3_int64)size;
    return rc;
}

static int file_lock(sqlite3_file *base, int level)
{
    return SQLITE_OK;
}

static int file_is_reserved(sqlite3_file *base, int *out)
{
    *out = 0;
    return SQLITE_OK;
}

static int file_control(sqlite3_file *base, int op, void *arg)
{
    return SQLITE_NOTFOUND;
}

static int file_sector_size(sqlite3_file *base)
{
    return 512;
}

/* Our disk model: a sector is old or new after a power loss, its neighbours are left alone. */
static int file_characteristics(sqlite3_file *base)
{
    return SQLITE_IOCAP_POWERSAFE_OVERWRITE;
}

/* Version 1: without shared memory, so WAL works in EXCLUSIVE locking mode only, which is ours. */
static const sqlite3_io_methods file_methods = {
    .iVersion = 1,
    .xClose = file_close,
    .xRead = file_read,
    .xWrite = file_write,
    .xTruncate = file_truncate,
    .xSync = file_sync,
    .xFileSize = file_size,
    .xLock = file_lock,
    .xUnlock = file_lock,
    .xCheckReservedLock = file_is_reserved,
    .xFileControl = file_control,
    .xSectorSize = file_sector_size,
    .xDeviceCharacteristics = file_characteristics,
};

/* ---- past SQLite ---- */

void vfs_uncache(sqlite3 *db)
{
    env_file_uncache(file_of(db)->file);
}

bool vfs_page_is_whole(sqlite3 *db, uint64_t position)
{
    struct vfs_file *f = file_of(db);
    uint8_t page[VFS_PAGE_BYTES];
    size_t got = 0;
    return env_file_read(f->file, page, sizeof page, position, &got) == STATUS_OK &&
           got == sizeof page && (!f->has_seals || seal_holds(page, position));
}

uint8_t *vfs_cached_pages(sqlite3 *db, size_t *size_bytes)
{
    struct vfs_file *f = file_of(db);
    sqlite3_int64 n = 0;
    f->refuses_reads = true;
    uint8_t *pages = sqlite3_serialize(db, "main", &n, 0);
    f->refuses_reads = false;
    *size_bytes = pages != NULL ? (size_t)n : 0;
    return pages;
}

/* P8: a failed write or sync is no end here, for nobody relies on these bytes yet. Nor can that sync hide the loss
 * of others: the checkpoint that emptied the WAL has synced all that was written to this file. */
bool vfs_rewrite_page(sqlite3 *db, const uint8_t page[VFS_PAGE_BYTES], uint64_t position)
{
    struct vfs_file *f = file_of(db);
    uint8_t sealed[VFS_PAGE_BYTES];
    if (is_blank(page)) return false;
    memcpy(sealed, page, sizeof sealed);
    if (is_sealed_page(f, page, VFS_PAGE_BYTES, (sqlite3_int64)position))
        vfs_seal_page(sealed, position);
    if (env_file_write(f->file, sealed, sizeof sealed, position) != STATUS_OK ||
        env_file_datasync(f->file) != STATUS_OK)
        return false;
    vfs_uncache(db);
    return vfs_page_is_whole(db, position);
}

/* ---- all files ---- */

static unsigned env_flags_of(int flags)
{
    if (flags & SQLITE_OPEN_READONLY) return ENV_OPEN_READ;
    unsigned writable = ENV_OPEN_READ | ENV_OPEN_WRITE | ENV_OPEN_PRIVATE; /* it holds SCRAM keys */
    if (!(flags & SQLITE_OPEN_CREATE)) return writable;
    return writable | (flags & SQLITE_OPEN_EXCLUSIVE ? ENV_OPEN_CREATE : ENV_OPEN_CREATE_OR_OPEN);
}

static int vfs_open(sqlite3_vfs *base, const char *path, sqlite3_file *file, int flags,
                    int *flags_out)
{
    struct vfs *v = (struct vfs *)base;
    struct vfs_file *f = (struct vfs_file *)file;
    f->base.pMethods = NULL;
    if (v->has_ended) return SQLITE_IOERR;
    if (path == NULL || strlen(path) >= PATH_SIZE)
        return SQLITE_CANTOPEN; /* temporary files: there are none, temp_store is MEMORY */
    bool was_there = env_path_exists(v->env, path) == STATUS_OK;
    struct env_file *opened;
    enum status status = env_file_open(v->env, path, env_flags_of(flags), &opened);
    if (status == STATUS_NOT_FOUND || status == STATUS_EXISTS || status == STATUS_DENIED)
        return SQLITE_CANTOPEN;
    int rc = result_of(v, status, "opening", path);
    if (rc != SQLITE_OK) return rc;
    *f = (struct vfs_file){ .vfs = v, .file = opened, .is_new = !was_there };
    f->is_wal = flags & SQLITE_OPEN_WAL;
    f->is_database = flags & SQLITE_OPEN_MAIN_DB;
    f->is_deleted_on_close = flags & SQLITE_OPEN_DELETEONCLOSE;
    snprintf(f->path, sizeof f->path, "%s", path);
    f->base.pMethods = &file_methods;
    if (flags_out != NULL) *flags_out = flags;
    return SQLITE_OK;
}

static int vfs_delete(sqlite3_vfs *base, const char *path, int sync)
{
    struct vfs *v = (struct vfs *)base;
    if (v->has_ended) return SQLITE_IOERR;
    int rc = result_of(v, env_path_unlink(v->env, path), "removing", path);
    return rc == SQLITE_OK && sync ? sync_folder(v, path) : rc;
}

static int vfs_access(sqlite3_vfs *base, const char *path, int flags, int *out)
{
    struct vfs *v = (struct vfs *)base;
    if (v->has_ended) return SQLITE_IOERR;
    enum status status = env_path_exists(v->env, path);
    *out = status == STATUS_OK;
    return status == STATUS_NOT_FOUND ? SQLITE_OK
                                      : result_of(v, status, "checking for the file", path);
}

static int vfs_full_path(sqlite3_vfs *base, const char *path, int size, char *out)
{
    snprintf(out, (size_t)size, "%s", path);
    return SQLITE_OK;
}

static int vfs_random(sqlite3_vfs *base, int n, char *out)
{
    env_random(((struct vfs *)base)->env, out, (size_t)n);
    return n;
}

static int vfs_sleep(sqlite3_vfs *base, int microseconds)
{
    return 0; /* nobody to wait for */
}

/* Milliseconds of the Julian day number. */
static int vfs_time_64(sqlite3_vfs *base, sqlite3_int64 *out)
{
    const sqlite3_int64 epoch_1970 = INT64_C(210866760000000);
    *out = epoch_1970 + env_wall_ms(((struct vfs *)base)->env);
    return SQLITE_OK;
}

static int vfs_time(sqlite3_vfs *base, double *out)
{
    sqlite3_int64 ms;
    vfs_time_64(base, &ms);
    *out = (double)ms / 86400000.0;
    return SQLITE_OK;
}

static int vfs_last_error(sqlite3_vfs *base, int size, char *out)
{
    return 0;
}

/* SQLite seeds its generator from the default VFS when it is first used: for that moment this one is
 * the default. */
static void seed_sqlite(struct vfs *v)
{
    sqlite3_vfs *usual = sqlite3_vfs_find(NULL);
    unsigned char byte;
    sqlite3_vfs_register(&v->base, 1);
    sqlite3_randomness(0, NULL);
    sqlite3_randomness(1, &byte);
    sqlite3_vfs_register(usual, 1);
}

struct vfs *vfs_new(struct env *env)
{
    struct vfs *v = calloc(1, sizeof *v);
    ASSERT(v != NULL);
    sqlite3_config(SQLITE_CONFIG_MEMSTATUS,
                   0); /* else it counts under a lock; refused if it runs */
    ASSERT(sqlite3_initialize() == SQLITE_OK);
    v->env = env;
    snprintf(v->name, sizeof v->name, "flotilla-%p", (void *)v);
    v->base = (sqlite3_vfs){
        .iVersion = 2,
        .szOsFile = sizeof(struct vfs_file),
        .mxPathname = PATH_SIZE,
        .zName = v->name,
        .xOpen = vfs_open,
        .xDelete = vfs_delete,
        .xAccess = vfs_access,
        .xFullPathname = vfs_full_path,
        .xRandomness = vfs_random,
        .xSleep = vfs_sleep,
        .xCurrentTime = vfs_time,
        .xGetLastError = vfs_last_error,
        .xCurrentTimeInt64 = vfs_time_64,
    };
    ASSERT(sqlite3_vfs_register(&v->base, 0) == SQLITE_OK);
    seed_sqlite(v);
    return v;
}

void vfs_free(struct vfs *v)
{
    if (v == NULL) return;
    sqlite3_vfs_unregister(&v->base);
    free(v);
}

void vfs_end(struct vfs *v)
{
    v->has_ended = true;
}

const char *vfs_name(const struct vfs *v)
{
    return v->name;
}
