/* links: remote */
/* An object from the bucket. The checksums of its footer and blocks are corrected first, so that
 * mutations reach the checks behind them. */
#include "common/base/crc32c.h"
#include "common/remote/object_format.h"
#include "proto/record_batch.h"

static void correct_footer_crc(uint8_t *footer, size_t footer_bytes)
{
    uint32_t crc = crc32c(0, footer, footer_bytes);
    for (size_t i = 0; i < 4; i++) footer[footer_bytes + 4 + i] = (uint8_t)(crc >> (24 - 8 * i));
}

/* Readers assert that a verified block has a batch for each of its offsets. */
static void check_block(struct remote_footer *f, size_t i, const uint8_t *object)
{
    struct remote_block *block = &f->blocks.at[i];
    struct slice rest = slice_of(object + block->position, block->size_bytes);
    ASSERT(object_block_of(f, block->first_offset) == i);
    ASSERT(object_block_of(f, object_block_end(f, i) - 1) == i);
    block->crc = crc32c(0, rest.at, rest.n);
    if (object_blocks_verify(f, i, i + 1, rest) != STATUS_OK) return;
    uint64_t offset = block->first_offset;
    for (struct record_batch b; rest.n > 0;
         rest = slice_of(rest.at + b.bytes.n, rest.n - b.bytes.n)) {
        enum status s = record_batch_view(rest, &b);
        ASSERT(s == STATUS_OK && (uint64_t)record_batch_offset_end(&b) > offset);
        offset = (uint64_t)record_batch_offset_end(&b);
    }
    ASSERT(offset == object_block_end(f, i));
}

/* The manifest is taken to agree with whatever the footer says. */
static void check_object(struct buf *bytes, size_t tail_bytes, struct arena *arena)
{
    struct remote_footer f;
    uint8_t *footer = bytes->bytes + bytes->size_bytes - tail_bytes;
    struct reader r = reader_of(slice_of(footer, tail_bytes - REMOTE_TRAILER_BYTES));
    correct_footer_crc(footer, tail_bytes - REMOTE_TRAILER_BYTES);
    remote_footer_decode(&r, 0, arena, &f);
    if (!reader_ok(&r)) f = (struct remote_footer){ .nonce = 0 };
    struct remote_partition p = { f.topic_id, f.partition };
    struct remote_object o = { .first_offset = f.blocks.n > 0 ? f.blocks.at[0].first_offset : 0,
                               .end_offset = f.end_offset,
                               .nonce = f.nonce,
                               .size_bytes = (uint32_t)bytes->size_bytes };
    if (object_footer_parse(buf_slice(bytes), p, &o, arena, &f) != STATUS_OK) return;
    for (size_t i = 0; i < f.blocks.n; i++) check_block(&f, i, bytes->bytes);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    size_t tail_bytes;
    if (object_tail_bytes(slice_of(data, size), &tail_bytes) != STATUS_OK || tail_bytes > size)
        return 0;
    struct arena arena;
    struct buf *bytes = buf_copy(NULL, slice_of(data, size));
    arena_init(&arena, MIB(16));
    check_object(bytes, tail_bytes, &arena);
    arena_close(&arena);
    buf_unref(bytes);
    return 0;
}
