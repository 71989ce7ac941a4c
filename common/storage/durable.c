#include "common/storage/durable.h"

#include <stdio.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/crc32c.h"
#include "proto/gen/disk.h"

enum { HEAD_BYTES = 16, HEAD_CRC_AT = 12 };

_Noreturn void durable_fatal(struct env *env, enum status why, const char *operation,
                             const char *path)
{
    env_fatal(env,
              "%s: %s failed (%s), so the state of the disk is unknown. Check the disk and the "
              "kernel log, then restart the process",
              path, operation, env_failure_reason(env, why));
}

enum status durable_write(struct env *env, struct env_file *file, const char *path, const void *at,
                          size_t n, uint64_t position)
{
    enum status s = env_file_write(file, at, n, position);
    if (s == STATUS_OK || s == STATUS_DISK_FULL) return s;
    char operation[48];
    snprintf(operation, sizeof operation, "write at %llu", (unsigned long long)position);
    durable_fatal(env, s, operation, path);
}

enum status durable_truncate(struct env *env, struct env_file *file, const char *path,
                             uint64_t size)
{
    enum status s = env_file_truncate(file, size);
    if (s != STATUS_OK && s != STATUS_DISK_FULL) durable_fatal(env, s, "truncate", path);
    return s;
}

void durable_sync(struct env *env, struct env_file *file, const char *path)
{
    enum status s = env_file_datasync(file);
    if (s != STATUS_OK) durable_fatal(env, s, "fdatasync", path);
}

void durable_sync_folder(struct env *env, const char *path)
{
    enum status s = env_path_sync_folder(env, path);
    if (s != STATUS_OK) durable_fatal(env, s, "sync of the directory", path);
}

void durable_unlink(struct env *env, const char *path)
{
    enum status s = env_path_unlink(env, path);
    if (s != STATUS_OK) durable_fatal(env, s, "unlink", path);
}

enum status durable_clear(struct env *env, const char *path)
{
    enum status s = env_path_unlink(env, path);
    if (s != STATUS_OK && s != STATUS_DISK_FULL && s != STATUS_DENIED)
        durable_fatal(env, s, "unlink", path);
    return s;
}

enum status durable_rename(struct env *env, const char *from, const char *to)
{
    enum status s = env_path_rename(env, from, to);
    if (s != STATUS_OK && s != STATUS_DISK_FULL) durable_fatal(env, s, "rename", from);
    return s;
}

void path_join(char out[STORAGE_PATH_SIZE], const char *folder, const char *name)
{
    int n = snprintf(out, STORAGE_PATH_SIZE, "%s/%s", folder, name);
    ASSERT(n > 0 && n < STORAGE_PATH_SIZE);
}

void path_append(char out[STORAGE_PATH_SIZE], const char *path, const char *suffix)
{
    int n = snprintf(out, STORAGE_PATH_SIZE, "%s%s", path, suffix);
    ASSERT(n > 0 && n < STORAGE_PATH_SIZE);
}

void path_copy(char out[STORAGE_PATH_SIZE], const char *path)
{
    path_append(out, path, "");
}

void path_parent(char out[STORAGE_PATH_SIZE], const char *path)
{
    const char *slash = strrchr(path, '/');
    if (slash == NULL)
        snprintf(out, STORAGE_PATH_SIZE, ".");
    else if (slash == path)
        snprintf(out, STORAGE_PATH_SIZE, "/");
    else
        snprintf(out, STORAGE_PATH_SIZE, "%.*s", (int)(slash - path), path);
}

static enum status replace(struct env *env, const char *path, struct slice content, unsigned flags)
{
    char temporary[STORAGE_PATH_SIZE], folder[STORAGE_PATH_SIZE];
    path_append(temporary, path, ".tmp");
    path_parent(folder, path);

    /* a leftover is removed first: its pages may be clean and old after a sync that failed */
    struct env_file *file;
    enum status s = durable_clear(env, temporary);
    if (s == STATUS_OK)
        s = env_file_open(env, temporary, ENV_OPEN_WRITE | ENV_OPEN_CREATE | flags, &file);
    if (s != STATUS_OK) return s;
    s = durable_write(env, file, temporary, content.at, content.n, 0);
    if (s == STATUS_OK) durable_sync(env, file, temporary);
    env_file_close(file);
    if (s == STATUS_OK) s = durable_rename(env, temporary, path);
    if (s != STATUS_OK) {
        (void)durable_clear(env, temporary);
        return s;
    }
    durable_sync_folder(env, folder);
    return STATUS_OK;
}

enum status durable_replace(struct env *env, const char *path, struct slice content)
{
    return replace(env, path, content, 0);
}

enum status durable_replace_in_place(struct env *env, const char *path, struct slice content)
{
    return replace(env, path, content, ENV_OPEN_IN_PLACE);
}

enum status durable_replace_private(struct env *env, const char *path, struct slice content)
{
    return replace(env, path, content, ENV_OPEN_PRIVATE);
}

enum status durable_read(struct env *env, const char *path, size_t bytes_max, struct buf **out)
{
    struct env_file *file;
    uint64_t size;
    enum status s = env_file_open(env, path, ENV_OPEN_READ, &file);
    if (s != STATUS_OK) return s;
    s = env_file_size(file, &size);
    if (s == STATUS_OK && size > bytes_max) s = STATUS_TOO_BIG;
    if (s != STATUS_OK) {
        env_file_close(file);
        return s;
    }
    struct buf *content = buf_new(NULL, size);
    size_t got = 0;
    if (size > 0) s = env_file_read(file, content->bytes, size, 0, &got);
    env_file_close(file);
    if (s == STATUS_OK && got < size) s = STATUS_IO; /* it shrank under us */
    if (s != STATUS_OK) {
        buf_unref(content);
        return s;
    }
    *out = content;
    return STATUS_OK;
}

/* ---- sealed bodies ---- */

static struct buf *sealed(const struct disk_file_head *head, struct slice body)
{
    struct writer w;
    writer_init(&w, NULL);
    disk_file_head_encode(&w, 1, head);
    write_raw(&w, body);
    struct buf *out = writer_finish_buf(&w);
    ASSERT(out != NULL);
    return out;
}

/* Over the head's fields before the CRC, and the body. */
static uint32_t seal_crc(struct slice file)
{
    return crc32c(crc32c(0, file.at, HEAD_CRC_AT), file.at + HEAD_BYTES, file.n - HEAD_BYTES);
}

struct buf *durable_seal(uint32_t magic, uint32_t format, struct slice body)
{
    struct disk_file_head head = { magic, format, (uint32_t)body.n, 0 };
    struct buf *unsealed = sealed(&head, body);
    head.crc = seal_crc(buf_slice(unsealed));
    buf_unref(unsealed);
    return sealed(&head, body);
}

enum status durable_unseal(uint32_t magic, uint32_t format, struct slice file, struct slice *body)
{
    struct reader r = reader_of(file);
    struct disk_file_head head;
    disk_file_head_decode(&r, 1, NULL, &head);
    if (!reader_ok(&r) || head.magic != magic) return STATUS_CORRUPT;
    if (head.body_bytes != file.n - HEAD_BYTES || head.crc != seal_crc(file)) return STATUS_CORRUPT;
    if (head.format != format) return STATUS_UNSUPPORTED_VERSION;
    *body = slice_of(file.at + HEAD_BYTES, file.n - HEAD_BYTES);
    return STATUS_OK;
}
