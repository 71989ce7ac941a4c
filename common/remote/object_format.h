/* The bytes of an object: blocks of unchanged record batches, then a footer, then a trailer of a
 * fixed size (proto/schema/remote_object.schema). The trailer's checksum covers the footer, and the
 * footer's checksums cover the blocks.
 *
 * Nothing here has effects, so any thread may call it. */
#ifndef FLOTILLA_REMOTE_OBJECT_FORMAT_H
#define FLOTILLA_REMOTE_OBJECT_FORMAT_H

#include "common/base/array.h"
#include "common/remote/remote_key.h"

enum {
    REMOTE_TRAILER_BYTES = 15,
    REMOTE_FOOTER_BYTES_MAX = 16 << 20,
    /* A writer that has this many blocks and aborted transactions takes no further block. */
    REMOTE_FOOTER_ROWS_ENOUGH = 100000,
};

/* ---- writing ---- */

struct object_writer {
    ARRAY_OF(struct piece) pieces; /* the bytes so far */
    uint64_t end_offset;
    size_t size_bytes;
    int64_t max_timestamp_ms; /* -1 if no batch has a timestamp */
    /* private */
    ARRAY_OF(struct remote_block) blocks;
    ARRAY_OF(struct remote_aborted) aborted;
};

void object_writer_init(struct object_writer *w, uint64_t first_offset);
void object_writer_close(struct object_writer *w);
/* Copies at least one batch. The batches are valid and in order, and end above w->end_offset. */
void object_writer_add_block(struct object_writer *w, const struct slice *batches, size_t n);
/* Rows may repeat, come in any order, and begin after the object's end. */
void object_writer_add_aborted(struct object_writer *w, struct remote_aborted row);
bool object_writer_is_full(const struct object_writer *w);
/* Appends the footer and the trailer as one piece. */
void object_writer_finish(struct object_writer *w, struct remote_partition p, uint64_t nonce);
/* The footer and the trailer. */
struct buf *object_tail_new(const struct remote_footer *f);

/* ---- reading ---- */

/* How many bytes at the end of an object the footer and the trailer take. `tail` is any suffix of
 * the object. Returns CORRUPT or UNSUPPORTED_VERSION. */
enum status object_tail_bytes(struct slice tail, size_t *out);
/* Verifies and decodes a suffix of at least that size. Returns CORRUPT, also for the footer of
 * another object, or UNSUPPORTED_VERSION. */
enum status object_footer_parse(struct slice tail, struct remote_partition p,
                                const struct remote_object *object, struct arena *arena,
                                struct remote_footer *out);
/* 0, or the size of the longer suffix that must be read because `tail` lacks part of the footer. */
size_t object_tail_needed(struct slice tail, const struct remote_object *object);
/* As object_footer_parse, but it also verifies all blocks if `tail` is the whole object. */
bool object_tail_verify(struct slice tail, struct remote_partition p,
                        const struct remote_object *object, struct arena *arena,
                        struct remote_footer *out);
/* The block that holds an offset of the object. */
size_t object_block_of(const struct remote_footer *footer, uint64_t offset);
uint64_t object_block_end(const struct remote_footer *footer, size_t block);
/* Verifies the bytes of the blocks [first, end), and every batch in them. Returns CORRUPT. */
enum status object_blocks_verify(const struct remote_footer *footer, size_t first, size_t end,
                                 struct slice bytes);

#endif
