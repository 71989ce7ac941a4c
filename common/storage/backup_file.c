#include "common/storage/backup_file.h"

#include "common/base/assert.h"
#include "common/storage/durable.h"
#include "proto/gen/disk.h"

enum { BACKUP_MAGIC = 0x464c424b /* "FLBK" */, BACKUP_FORMAT = 1 };

struct buf *backup_file_encode(const struct backup_body *body)
{
    struct writer w;
    writer_init(&w, NULL);
    backup_body_encode(&w, 0, body);
    struct buf *encoded = writer_finish_buf(&w);
    ASSERT(encoded != NULL);
    struct buf *file = durable_seal(BACKUP_MAGIC, BACKUP_FORMAT, buf_slice(encoded));
    buf_unref(encoded);
    return file;
}

bool backup_file_has_magic(struct slice file)
{
    struct reader r = reader_of(file);
    struct disk_file_head head;
    disk_file_head_decode(&r, 1, NULL, &head);
    return reader_ok(&r) && head.magic == BACKUP_MAGIC;
}

enum status backup_file_decode(struct slice file, struct backup_body *out, struct err *err)
{
    struct slice body = SLICE_NULL;
    enum status s = durable_unseal(BACKUP_MAGIC, BACKUP_FORMAT, file, &body);
    if (s == STATUS_OK) {
        struct arena unused;
        struct reader r = reader_of(body);
        arena_init(&unused, 0);
        backup_body_decode(&r, 0, &unused, out);
        arena_close(&unused);
        if (reader_done(&r) != STATUS_OK) s = STATUS_CORRUPT;
    }
    if (s == STATUS_UNSUPPORTED_VERSION)
        err_set(err, "a newer version of Flotilla wrote this backup");
    else if (s != STATUS_OK)
        err_set(err, "this is not a backup, or it is truncated or corrupt");
    return s;
}
