#include "common/storage/direct_append.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"

enum {
    BLOCK_BYTES = ENV_DIRECT_ALIGNMENT,
    BUFFER_BYTES = 2 << 20,
    /* A direct write waits for the disk, whereas cached ones share the round's sync. */
    DIRECT_BYTES_MIN = 128 << 10,
};

/* What is left to write. */
struct source {
    const struct slice *piece;
    size_t taken_bytes; /* of that piece */
};

void direct_buffer_close(struct direct_buffer *b)
{
    free(b->bytes);
    b->bytes = NULL;
}

static void copy_out(struct source *from, uint8_t *out, size_t n)
{
    while (n > 0) {
        size_t here = from->piece->n - from->taken_bytes;
        if (here > n) here = n;
        if (here > 0) memcpy(out, from->piece->at + from->taken_bytes, here);
        out += here;
        n -= here;
        from->taken_bytes += here;
        if (from->taken_bytes == from->piece->n) *from = (struct source){ from->piece + 1, 0 };
    }
}

/* The next write is the rest of the first block, whole blocks, or the start of the last block. */
static size_t next_bytes(uint64_t position, uint64_t left_bytes)
{
    if (position % BLOCK_BYTES != 0) return BLOCK_BYTES - position % BLOCK_BYTES;
    if (left_bytes < BLOCK_BYTES) return left_bytes;
    return left_bytes > BUFFER_BYTES ? BUFFER_BYTES : left_bytes - left_bytes % BLOCK_BYTES;
}

enum status direct_append(struct direct_buffer *b, struct env_file *file,
                          const struct slice *pieces, size_t count, uint64_t position)
{
    uint64_t end = position;
    for (size_t i = 0; i < count; i++) end += pieces[i].n;
    if (end - position < DIRECT_BYTES_MIN) return env_file_writev(file, pieces, count, position);
    if (b->bytes == NULL) b->bytes = aligned_alloc(BLOCK_BYTES, BUFFER_BYTES);
    ASSERT(b->bytes != NULL);

    struct source from = { pieces, 0 };
    enum status s = STATUS_OK;
    while (position < end && s == STATUS_OK) {
        size_t n = next_bytes(position, end - position);
        copy_out(&from, b->bytes, n);
        s = n < BLOCK_BYTES ? env_file_write(file, b->bytes, n, position)
                            : env_file_write_direct(file, b->bytes, n, position);
        position += n;
    }
    return s;
}
