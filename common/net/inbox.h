/* inbox -- bytes from a stream become frames: int32 length, then that many bytes, contiguous in one
 * counted buf.
 * owner   struct framed
 * memory  nothing while nothing waits. A length from the wire sizes no allocation: a buf is at most
 *         twice what has arrived of its frame, or the largest frame that this side has sent whole.
 *         A frame under an eighth of its buf is copied out, so that a small request which waits long
 *         does not pin a large buf. */
#ifndef FLOTILLA_NET_INBOX_H
#define FLOTILLA_NET_INBOX_H

#include "common/base/buf.h"
#include "common/env/env.h"

struct inbox {
    struct account *account; /* may be NULL */
    size_t frame_bytes_min, frame_bytes_max;
    size_t read_bytes;        /* the smallest buffer that a read gets */
    bool wipes_copied_frames; /* so that a secret exists only in the frame that is handed over */
    bool sums_large_frames;   /* their bufs get received_crcs from lent reads */
    /* private */
    struct buf *buf;   /* NULL = no bytes */
    size_t begin, end; /* bytes in it that are in no frame yet */
    size_t proven_bytes;
    bool is_lent;                   /* another thread writes behind `end`, so `buf` must stay */
    struct crc_prefixes *lent_crcs; /* which that thread extends, or NULL */
};

enum inbox_found {
    INBOX_FRAME,
    INBOX_MORE /* bytes are missing */,
    INBOX_BAD /* length refused */
};

void inbox_init(struct inbox *in, struct account *account, size_t frame_bytes_min,
                size_t frame_bytes_max);
void inbox_close(struct inbox *in);
/* Where the next bytes go; may be asked again without inbox_filled in between. */
struct env_room inbox_room(struct inbox *in);
/* Like inbox_room, but the room stays in place until inbox_filled, which may report 0 bytes. Frames
 * can be taken meanwhile. */
struct env_room inbox_lend_room(struct inbox *in);
/* On the thread that has read `n` bytes into the lent room, before inbox_filled. */
void inbox_sum_lent(const struct inbox *in, size_t n);
void inbox_filled(struct inbox *in, size_t n);
/* The next whole frame, without its length; the reference is the caller's. */
enum inbox_found inbox_take(struct inbox *in, struct piece *take_out);
/* Gives back the unused part of the buffer, if that is most of it. For an inbox that has to wait. */
void inbox_shrink(struct inbox *in);

/* Bytes of a frame that is not whole. */
static inline size_t inbox_bytes(const struct inbox *in)
{
    return in->end - in->begin;
}
struct slice inbox_first_bytes(const struct inbox *in);
/* What the next four bytes say; 0 before they are there. */
int32_t inbox_announced(const struct inbox *in);
/* The first frame is a large one, and all the memory that it needs is taken already. */
bool inbox_is_paid_for(const struct inbox *in);

#endif
