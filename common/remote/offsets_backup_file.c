#include "common/remote/offsets_backup_file.h"

#include "common/base/assert.h"
#include "common/storage/durable.h"

enum { MAGIC = 0x464c4f42 /* "FLOB" */, FORMAT = 1 };

struct buf *offsets_backup_file_encode(const struct offsets_backup *backup)
{
    struct writer w;
    writer_init(&w, NULL);
    offsets_backup_encode(&w, 0, backup);
    struct buf *body = writer_finish_buf(&w);
    ASSERT(body != NULL);
    struct buf *file = durable_seal(MAGIC, FORMAT, buf_slice(body));
    buf_unref(body);
    return file;
}

bool offsets_backup_file_decode(struct slice file, struct arena *arena, struct offsets_backup *out)
{
    struct slice body = SLICE_NULL;
    if (durable_unseal(MAGIC, FORMAT, file, &body) != STATUS_OK) return false;
    struct reader r = reader_of(body);
    offsets_backup_decode(&r, 0, arena, out);
    return reader_done(&r) == STATUS_OK;
}
