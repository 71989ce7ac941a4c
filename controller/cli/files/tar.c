#include "controller/cli/files/tar.h"

#include <string.h>

#include "common/base/assert.h"
#include "common/compress/recompress.h"

enum { BLOCK_BYTES = 512 };

struct tar_header {
    char name[100], mode[8], uid[8], gid[8], size[12], mtime[12], checksum[8], type;
    char link_name[100], magic[6], version[2], unused[247];
};
static_assert(sizeof(struct tar_header) == BLOCK_BYTES, "a header fills one block");

static const uint8_t zeros[2 * BLOCK_BYTES] = { 0 };

/* Concatenated gzip members decompress as one stream, so only compressed bytes are kept. */
static void append(struct tar *t, struct slice bytes)
{
    struct recompressed member;
    if (t->status != STATUS_OK || bytes.n == 0) return;
    t->status = recompress(DECOMPRESS_GZIP, bytes, SLICE_NULL, &member);
    if (t->status != STATUS_OK) return;
    write_raw(&t->compressed, member.bytes);
    recompressed_close(&member);
}

static void put_octal(char *field, size_t field_bytes, uint64_t value)
{
    for (size_t i = field_bytes - 1; i-- > 0; value /= 8) field[i] = (char)('0' + value % 8);
}

void tar_init(struct tar *t, int64_t wall_ms)
{
    *t = (struct tar){ .wall_ms = wall_ms };
    writer_init(&t->compressed, NULL);
}

void tar_add(struct tar *t, const char *name, struct slice content)
{
    struct tar_header h = { .mode = "0000600",
                            .uid = "0000000",
                            .gid = "0000000",
                            .type = '0',
                            .magic = "ustar",
                            .version = { '0', '0' } };
    uint64_t checksum = 0;
    ASSERT(strlen(name) < sizeof h.name);
    memcpy(h.name, name, strlen(name) + 1);
    put_octal(h.size, sizeof h.size, content.n);
    put_octal(h.mtime, sizeof h.mtime, (uint64_t)t->wall_ms / 1000);
    memset(h.checksum, ' ', sizeof h.checksum);
    for (size_t i = 0; i < sizeof h; i++) checksum += ((const uint8_t *)&h)[i];
    put_octal(h.checksum, sizeof h.checksum, checksum);
    append(t, slice_of(&h, sizeof h));
    append(t, content);
    append(t, slice_of(zeros, (BLOCK_BYTES - content.n % BLOCK_BYTES) % BLOCK_BYTES));
}

struct buf *tar_finish(struct tar *t)
{
    append(t, slice_of(zeros, sizeof zeros));
    struct buf *archive = t->status == STATUS_OK ? writer_finish_buf(&t->compressed) : NULL;
    if (archive == NULL) writer_close(&t->compressed);
    return archive;
}
