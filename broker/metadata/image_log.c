/* Reads and appends to image.log.
 *
 * A corrupt log counts as a corrupt image. */
#include "broker/metadata/image_log.h"

#include "common/base/assert.h"
#include "common/base/crc32c.h"
#include "proto/wire.h"

enum {
    LOG_MAGIC = 0x464c494c, /* "FLIL" */
    LOG_FORMAT = 1,
    CONTENT_POSITION = 4096, /* so that no append shares a block with the head */
};

static struct buf *head_of(const struct image_log *log)
{
    struct writer w;
    writer_init(&w, NULL);
    write_uint32(&w, log->image_crc);
    write_uint32(&w, log->length_bytes);
    write_uint32(&w, log->crc);
    struct buf *fields = writer_finish_buf(&w);
    ASSERT(fields != NULL);
    struct buf *head = durable_seal(LOG_MAGIC, LOG_FORMAT, buf_slice(fields));
    buf_unref(fields);
    return head;
}

static void begin_empty(struct image_log *log, struct slice image)
{
    log->image_crc = crc32c(0, image.at, image.n);
    log->length_bytes = log->crc = 0;
}

static enum status parse(struct image_log *log, struct slice file, struct slice *content)
{
    struct buf *empty_head = head_of(log);
    struct slice fields, head = slice_of(file.at, empty_head->size_bytes);
    buf_unref(empty_head);
    if (file.n < CONTENT_POSITION) return STATUS_CORRUPT;
    enum status s = durable_unseal(LOG_MAGIC, LOG_FORMAT, head, &fields);
    if (s != STATUS_OK) return s;
    struct reader r = reader_of(fields);
    if (read_uint32(&r) != log->image_crc)
        return STATUS_OK; /* a crash kept it from being removed */
    log->length_bytes = read_uint32(&r);
    log->crc = read_uint32(&r);
    if (log->length_bytes > file.n - CONTENT_POSITION) return STATUS_CORRUPT;
    *content = slice_of(file.at + CONTENT_POSITION, log->length_bytes);
    return crc32c(0, content->at, content->n) == log->crc ? STATUS_OK : STATUS_CORRUPT;
}

enum status image_log_read(struct image_log *log, struct slice image, size_t bytes_max,
                           struct piece *out)
{
    struct buf *file;
    *out = (struct piece){ .slice = slice_of("", 0) };
    begin_empty(log, image);
    enum status s = durable_read(log->env, log->path, CONTENT_POSITION + bytes_max, &file);
    if (s == STATUS_NOT_FOUND) return STATUS_OK;
    if (s != STATUS_OK) return s == STATUS_DENIED ? s : STATUS_CORRUPT;
    out->buf = file;
    return parse(log, buf_slice(file), &out->slice);
}

static enum status create(const struct image_log *log, struct slice head, struct slice bytes)
{
    struct buf *file = buf_new(NULL, CONTENT_POSITION + bytes.n);
    memset(file->bytes, 0, CONTENT_POSITION);
    memcpy(file->bytes, head.at, head.n);
    memcpy(file->bytes + CONTENT_POSITION, bytes.at, bytes.n);
    enum status s = durable_replace_private(log->env, log->path, buf_slice(file));
    buf_unref(file);
    return s;
}

static enum status write_and_sync(const struct image_log *log, struct env_file *file,
                                  struct slice bytes, uint64_t position)
{
    enum status s = durable_write(log->env, file, log->path, bytes.at, bytes.n, position);
    if (s == STATUS_OK) durable_sync(log->env, file, log->path);
    return s;
}

static enum status extend(const struct image_log *log, struct slice head, struct slice bytes)
{
    struct env_file *file;
    if (env_file_open(log->env, log->path, ENV_OPEN_WRITE, &file) != STATUS_OK)
        return STATUS_DENIED;
    enum status s =
        write_and_sync(log, file, bytes, CONTENT_POSITION + log->length_bytes - bytes.n);
    if (s == STATUS_OK) s = write_and_sync(log, file, head, 0);
    env_file_close(file);
    return s;
}

enum status image_log_append(struct image_log *log, struct slice bytes)
{
    bool is_first = log->length_bytes == 0;
    log->length_bytes += (uint32_t)bytes.n;
    log->crc = crc32c(log->crc, bytes.at, bytes.n);
    struct buf *head = head_of(log);
    enum status s =
        is_first ? create(log, buf_slice(head), bytes) : extend(log, buf_slice(head), bytes);
    buf_unref(head);
    return s;
}

void image_log_restart(struct image_log *log, struct slice image)
{
    begin_empty(log, image);
    /* A log that stays behind continues another image, so it is ignored and later replaced. */
    if (env_path_exists(log->env, log->path) == STATUS_OK) (void)durable_clear(log->env, log->path);
}
