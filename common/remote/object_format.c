#include "common/remote/object_format.h"

#include <string.h>

#include "common/base/crc32c.h"
#include "proto/record_batch.h"

enum { OBJECT_MAGIC = 0x464c524f /* "FLRO" */, OBJECT_VERSION = 0 };

/* ---- writing ---- */

void object_writer_init(struct object_writer *w, uint64_t first_offset)
{
    *w = (struct object_writer){ .end_offset = first_offset, .max_timestamp_ms = -1 };
}

void object_writer_close(struct object_writer *w)
{
    for (size_t i = 0; i < w->pieces.n; i++) buf_unref(w->pieces.at[i].buf);
    ARRAY_FREE(&w->pieces);
    ARRAY_FREE(&w->blocks);
    ARRAY_FREE(&w->aborted);
}

static void add_piece(struct object_writer *w, struct buf *take_bytes)
{
    ARRAY_APPEND(&w->pieces, (struct piece){ take_bytes, buf_slice(take_bytes) });
    w->size_bytes += take_bytes->size_bytes;
    ASSERT(w->size_bytes <= UINT32_MAX);
}

void object_writer_add_block(struct object_writer *w, const struct slice *batches, size_t n)
{
    ASSERT(n > 0);
    size_t size_bytes = 0;
    for (size_t i = 0; i < n; i++) size_bytes += batches[i].n;
    struct buf *bytes = buf_new(NULL, size_bytes);
    struct remote_block block = { .first_offset = w->end_offset,
                                  .position = (uint32_t)w->size_bytes,
                                  .max_timestamp_ms = -1 };
    for (size_t i = 0; i < n; i++) {
        struct record_batch b;
        enum status s = record_batch_view(batches[i], &b);
        ASSERT(s == STATUS_OK && (uint64_t)record_batch_offset_end(&b) > w->end_offset);
        w->end_offset = (uint64_t)record_batch_offset_end(&b);
        if (b.max_timestamp_ms > block.max_timestamp_ms)
            block.max_timestamp_ms = b.max_timestamp_ms;
        memcpy(bytes->bytes + block.size_bytes, batches[i].at, batches[i].n);
        block.size_bytes += (uint32_t)batches[i].n;
    }
    block.crc = crc32c(0, bytes->bytes, size_bytes);
    if (block.max_timestamp_ms > w->max_timestamp_ms) w->max_timestamp_ms = block.max_timestamp_ms;
    ARRAY_APPEND(&w->blocks, block);
    add_piece(w, bytes);
}

void object_writer_add_aborted(struct object_writer *w, struct remote_aborted row)
{
    ARRAY_APPEND(&w->aborted, row);
}

bool object_writer_is_full(const struct object_writer *w)
{
    return w->blocks.n + w->aborted.n >= REMOTE_FOOTER_ROWS_ENOUGH;
}

static int by_marker_offset(const void *a, const void *b)
{
    const struct remote_aborted *x = a, *y = b;
    return (x->marker_offset > y->marker_offset) - (x->marker_offset < y->marker_offset);
}

static void tidy_aborted(struct object_writer *w)
{
    struct remote_aborted *rows = w->aborted.at;
    size_t kept = 0;
    if (w->aborted.n > 0) qsort(rows, w->aborted.n, sizeof *rows, by_marker_offset);
    for (size_t i = 0; i < w->aborted.n; i++) {
        bool repeats = kept > 0 && rows[kept - 1].marker_offset == rows[i].marker_offset;
        if (!repeats && rows[i].first_offset < w->end_offset) rows[kept++] = rows[i];
    }
    w->aborted.n = kept;
}

struct buf *object_tail_new(const struct remote_footer *f)
{
    struct writer out;
    writer_init(&out, NULL);
    remote_footer_encode(&out, OBJECT_VERSION, f);
    struct buf *footer = writer_finish_buf(&out);
    ASSERT(footer != NULL && footer->size_bytes <= REMOTE_FOOTER_BYTES_MAX);
    writer_init(&out, NULL);
    write_raw(&out, buf_slice(footer));
    remote_trailer_encode(&out, 0,
                          &(struct remote_trailer){
                              .footer_bytes = (uint32_t)footer->size_bytes,
                              .footer_crc = crc32c(0, footer->bytes, footer->size_bytes),
                              .version = OBJECT_VERSION,
                              .magic = OBJECT_MAGIC,
                          });
    ASSERT(out.size_bytes == footer->size_bytes + REMOTE_TRAILER_BYTES);
    buf_unref(footer);
    return writer_finish_buf(&out);
}

void object_writer_finish(struct object_writer *w, struct remote_partition p, uint64_t nonce)
{
    ASSERT(w->blocks.n > 0);
    tidy_aborted(w);
    add_piece(w, object_tail_new(&(struct remote_footer){
                     .topic_id = p.topic_id,
                     .partition = p.partition,
                     .nonce = nonce,
                     .end_offset = w->end_offset,
                     .blocks = { .at = w->blocks.at, .n = (uint32_t)w->blocks.n },
                     .aborted = { .at = w->aborted.at, .n = (uint32_t)w->aborted.n },
                 }));
}

/* ---- reading ---- */

static enum status read_trailer(struct slice tail, struct remote_trailer *out)
{
    if (tail.n < REMOTE_TRAILER_BYTES) return STATUS_CORRUPT;
    struct reader r =
        reader_of(slice_of(tail.at + tail.n - REMOTE_TRAILER_BYTES, REMOTE_TRAILER_BYTES));
    remote_trailer_decode(&r, 0, NULL, out);
    if (reader_done(&r) != STATUS_OK || out->magic != OBJECT_MAGIC) return STATUS_CORRUPT;
    if (out->version != OBJECT_VERSION) return STATUS_UNSUPPORTED_VERSION;
    return out->footer_bytes <= REMOTE_FOOTER_BYTES_MAX ? STATUS_OK : STATUS_CORRUPT;
}

enum status object_tail_bytes(struct slice tail, size_t *out)
{
    struct remote_trailer trailer;
    enum status s = read_trailer(tail, &trailer);
    if (s == STATUS_OK) *out = (size_t)trailer.footer_bytes + REMOTE_TRAILER_BYTES;
    return s;
}

/* The blocks must tile both the offsets and the bytes before the footer. */
static bool blocks_fit(const struct remote_footer *f, const struct remote_object *object,
                       size_t tail_bytes)
{
    uint64_t position = 0;
    if (f->blocks.n == 0 || f->blocks.at[0].first_offset != object->first_offset) return false;
    for (size_t i = 0; i < f->blocks.n; i++) {
        const struct remote_block *block = &f->blocks.at[i];
        if (block->position != position || block->size_bytes < BATCH_HEADER_BYTES ||
            block->first_offset >= object_block_end(f, i))
            return false;
        position += block->size_bytes;
    }
    return position + tail_bytes == object->size_bytes;
}

static bool aborted_are_ordered(const struct remote_footer *f)
{
    for (size_t i = 0; i < f->aborted.n; i++) {
        const struct remote_aborted *row = &f->aborted.at[i];
        if (row->first_offset >= row->marker_offset || row->marker_offset > INT64_MAX ||
            (i > 0 && row[-1].marker_offset >= row->marker_offset))
            return false;
    }
    return true;
}

enum status object_footer_parse(struct slice tail, struct remote_partition p,
                                const struct remote_object *object, struct arena *arena,
                                struct remote_footer *out)
{
    struct remote_trailer trailer;
    enum status s = read_trailer(tail, &trailer);
    if (s != STATUS_OK) return s;
    size_t tail_bytes = (size_t)trailer.footer_bytes + REMOTE_TRAILER_BYTES;
    if (tail_bytes > tail.n) return STATUS_CORRUPT;
    struct slice bytes = slice_of(tail.at + tail.n - tail_bytes, trailer.footer_bytes);
    if (crc32c(0, bytes.at, bytes.n) != trailer.footer_crc) return STATUS_CORRUPT;
    struct reader r = reader_of(bytes);
    remote_footer_decode(&r, trailer.version, arena, out);
    bool is_valid = reader_done(&r) == STATUS_OK && uuid_equal(out->topic_id, p.topic_id) &&
                    out->partition == p.partition && out->nonce == object->nonce &&
                    out->end_offset == object->end_offset && blocks_fit(out, object, tail_bytes) &&
                    aborted_are_ordered(out);
    return is_valid ? STATUS_OK : STATUS_CORRUPT;
}

size_t object_tail_needed(struct slice tail, const struct remote_object *object)
{
    size_t n;
    return object_tail_bytes(tail, &n) == STATUS_OK && n > tail.n && n < object->size_bytes ? n : 0;
}

bool object_tail_verify(struct slice tail, struct remote_partition p,
                        const struct remote_object *object, struct arena *arena,
                        struct remote_footer *out)
{
    if (object_footer_parse(tail, p, object, arena, out) != STATUS_OK) return false;
    if (tail.n < object->size_bytes) return true;
    const struct remote_block *last = &out->blocks.at[out->blocks.n - 1];
    struct slice blocks = slice_of(tail.at, last->position + last->size_bytes);
    return object_blocks_verify(out, 0, out->blocks.n, blocks) == STATUS_OK;
}

size_t object_block_of(const struct remote_footer *footer, uint64_t offset)
{
    ASSERT(offset >= footer->blocks.at[0].first_offset && offset < footer->end_offset);
    size_t low = 0, high = footer->blocks.n;
    while (high - low > 1) {
        size_t middle = low + (high - low) / 2;
        if (footer->blocks.at[middle].first_offset <= offset)
            low = middle;
        else
            high = middle;
    }
    return low;
}

uint64_t object_block_end(const struct remote_footer *footer, size_t block)
{
    return block + 1 < footer->blocks.n ? footer->blocks.at[block + 1].first_offset
                                        : footer->end_offset;
}

static bool batches_are_valid(struct slice bytes, uint64_t offset, uint64_t end_offset)
{
    while (bytes.n > 0) {
        struct record_batch b;
        if (record_batch_view(bytes, &b) != STATUS_OK || b.magic != BATCH_MAGIC_KAFKA ||
            !record_batch_crc_holds(&b) || b.base_offset < 0 || b.last_offset_delta < 0 ||
            b.last_offset_delta == INT32_MAX)
            return false;
        uint64_t batch_end = (uint64_t)b.base_offset + (uint64_t)b.last_offset_delta + 1;
        if (batch_end <= offset) return false;
        offset = batch_end;
        bytes = slice_of(bytes.at + b.bytes.n, bytes.n - b.bytes.n);
    }
    return offset == end_offset;
}

enum status object_blocks_verify(const struct remote_footer *footer, size_t first, size_t end,
                                 struct slice bytes)
{
    ASSERT(first < end && end <= footer->blocks.n);
    struct reader r = reader_of(bytes);
    for (size_t i = first; i < end; i++) {
        const struct remote_block *block = &footer->blocks.at[i];
        struct slice batches = read_raw(&r, block->size_bytes);
        if (!reader_ok(&r) || crc32c(0, batches.at, batches.n) != block->crc ||
            !batches_are_valid(batches, block->first_offset, object_block_end(footer, i)))
            return STATUS_CORRUPT;
    }
    return reader_done(&r) == STATUS_OK ? STATUS_OK : STATUS_CORRUPT;
}
