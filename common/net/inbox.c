#include "common/net/inbox.h"

#include "common/base/assert.h"
#include "common/base/crc_prefixes.h"
#include "common/base/order.h"
#include "proto/header.h"

enum {
    READ_BYTES = 64 << 10,       /* asked from the socket at once while nothing is known */
    STREAMING_BYTES = 256 << 10, /* see is_streaming */
    PROVEN_MAX = 16 << 20, /* a larger frame's buf grows as it arrives, whatever came before */
    SLACK_BYTES = 512, /* behind a large frame: a read that does not fill its room is the last */
    COPIED_BELOW = 8,  /* frames under 1/8 of their buf */
};

void inbox_init(struct inbox *in, struct account *account, size_t frame_bytes_min,
                size_t frame_bytes_max)
{
    ASSERT(frame_bytes_max <= INT32_MAX);
    *in = (struct inbox){
        .account = account,
        .frame_bytes_min = frame_bytes_min,
        .frame_bytes_max = frame_bytes_max,
        .read_bytes = READ_BYTES,
    };
}

void inbox_close(struct inbox *in)
{
    buf_unref(in->buf);
    in->buf = NULL;
    in->begin = in->end = 0;
}

struct slice inbox_first_bytes(const struct inbox *in)
{
    return in->buf == NULL ? slice_of("", 0)
                           : slice_of(in->buf->bytes + in->begin, inbox_bytes(in));
}

int32_t inbox_announced(const struct inbox *in)
{
    if (inbox_bytes(in) < FRAME_LENGTH_BYTES) return 0;
    return frame_length(in->buf->bytes + in->begin);
}

bool inbox_is_paid_for(const struct inbox *in)
{
    int64_t whole = (int64_t)inbox_announced(in) + FRAME_LENGTH_BYTES;
    return whole > (int64_t)READ_BYTES && (size_t)whole <= in->buf->size_bytes - in->begin;
}

/* How large a buf the frame that has begun may have now, its length included. */
static size_t bytes_allowed(const struct inbox *in)
{
    size_t have = inbox_bytes(in);
    if (have < FRAME_LENGTH_BYTES) return in->read_bytes;
    size_t whole = (size_t)inbox_announced(in) + FRAME_LENGTH_BYTES; /* checked by inbox_take */
    size_t proven = max_u64(in->read_bytes, max_u64(2 * have, in->proven_bytes));
    return whole + SLACK_BYTES <= proven ? max_u64(whole + SLACK_BYTES, in->read_bytes)
                                         : min_u64(whole, proven);
}

static void move_to_new_buf(struct inbox *in, size_t size_bytes)
{
    struct slice have = inbox_first_bytes(in);
    struct buf *b = buf_new(in->account, size_bytes);
    ASSERT(have.n < size_bytes);
    if (have.n > 0) memcpy(b->bytes, have.at, have.n);
    buf_unref(in->buf);
    in->buf = b;
    in->begin = 0;
    in->end = have.n;
}

/* Whether the frame that has begun fits behind `begin`. */
static bool is_room_enough(const struct inbox *in)
{
    size_t capacity = in->buf->size_bytes - in->begin;
    if (inbox_bytes(in) == capacity) return false;
    if (inbox_bytes(in) < FRAME_LENGTH_BYTES) return capacity >= FRAME_LENGTH_BYTES;
    size_t whole = (size_t)inbox_announced(in) + FRAME_LENGTH_BYTES;
    return whole <= capacity || bytes_allowed(in) <= capacity;
}

struct env_room inbox_room(struct inbox *in)
{
    ASSERT(!in->is_lent);
    if (in->buf == NULL || !is_room_enough(in)) {
        size_t allowed = bytes_allowed(in), have = inbox_bytes(in); /* may be many whole frames */
        move_to_new_buf(in, allowed > have ? allowed : have + in->read_bytes);
    }
    return (struct env_room){ in->buf->bytes + in->end, in->buf->size_bytes - in->end };
}

/* Whether small frames have filled the whole buf, so that more are probably waiting. A lent room is
 * filled only once per turn, and READ_BYTES per turn would limit a replication stream. */
static bool is_streaming(const struct inbox *in)
{
    int32_t announced = inbox_announced(in);
    return announced > 0 && announced <= READ_BYTES && in->end == in->buf->size_bytes &&
           in->end >= READ_BYTES && inbox_bytes(in) <= READ_BYTES && in->read_bytes == READ_BYTES &&
           (in->account == NULL || !account_is_short(in->account));
}

/* Only then may another thread read the whole buf: a frame that was handed over can be modified. */
static bool holds_only_part_of_large_frame(const struct inbox *in)
{
    int32_t announced = inbox_announced(in);
    return in->begin == 0 && announced > READ_BYTES &&
           in->end < (size_t)announced + FRAME_LENGTH_BYTES;
}

static struct crc_prefixes *crcs_to_lend(struct inbox *in)
{
    struct buf *b = in->buf;
    if (!in->sums_large_frames || !holds_only_part_of_large_frame(in)) return NULL;
    ASSERT(b->refs == 1);
    if (b->received_crcs == NULL) b->received_crcs = crc_prefixes_new(buf_slice(b));
    return b->received_crcs;
}

void inbox_sum_lent(const struct inbox *in, size_t n)
{
    if (in->lent_crcs != NULL) crc_prefixes_extend(in->lent_crcs, in->end + n);
}

struct env_room inbox_lend_room(struct inbox *in)
{
    if (is_streaming(in)) move_to_new_buf(in, STREAMING_BYTES);
    struct env_room room = inbox_room(in);
    in->is_lent = true;
    in->lent_crcs = crcs_to_lend(in);
    return room;
}

void inbox_filled(struct inbox *in, size_t n)
{
    ASSERT(n <= in->buf->size_bytes - in->end);
    in->end += n;
    in->is_lent = false;
    in->lent_crcs = NULL;
    if (inbox_bytes(in) == 0) inbox_close(in);
}

/* A frame at the front of what is there: by reference, or a copy if it is small in its buf. */
static struct piece cut_frame(struct inbox *in, size_t size_bytes)
{
    struct slice frame = slice_of(in->buf->bytes + in->begin + FRAME_LENGTH_BYTES, size_bytes);
    in->begin += FRAME_LENGTH_BYTES + size_bytes;
    if (size_bytes > in->buf->size_bytes / COPIED_BELOW)
        return (struct piece){ buf_ref(in->buf), frame };
    struct buf *copy = buf_copy(in->account, frame);
    if (in->wipes_copied_frames)
        explicit_bzero(in->buf->bytes + in->begin - size_bytes, size_bytes);
    return (struct piece){ copy, buf_slice(copy) };
}

/* It is to go with its frame: where memory is short nobody asks for the next one. */
static void leave_large_buf(struct inbox *in)
{
    if (inbox_bytes(in) == 0)
        inbox_close(in);
    else if (inbox_bytes(in) <= SLACK_BYTES)
        move_to_new_buf(in, 2 * SLACK_BYTES);
}

void inbox_shrink(struct inbox *in)
{
    size_t needed_bytes = inbox_bytes(in) + SLACK_BYTES;
    if (in->buf != NULL && !in->is_lent && in->buf->size_bytes > 2 * needed_bytes)
        move_to_new_buf(in, needed_bytes);
}

enum inbox_found inbox_take(struct inbox *in, struct piece *take_out)
{
    if (inbox_bytes(in) < FRAME_LENGTH_BYTES) {
        if (inbox_bytes(in) == 0 && !in->is_lent) inbox_close(in);
        return INBOX_MORE;
    }
    int32_t announced = inbox_announced(in);
    if (announced < 0 || (size_t)announced < in->frame_bytes_min ||
        (size_t)announced > in->frame_bytes_max)
        return INBOX_BAD;
    size_t size_bytes = (size_t)announced;
    if (inbox_bytes(in) - FRAME_LENGTH_BYTES < size_bytes) return INBOX_MORE;
    in->proven_bytes = max_u64(in->proven_bytes,
                               min_u64(size_bytes + FRAME_LENGTH_BYTES + SLACK_BYTES, PROVEN_MAX));
    *take_out = cut_frame(in, size_bytes);
    if (size_bytes + FRAME_LENGTH_BYTES > READ_BYTES && !in->is_lent) leave_large_buf(in);
    return INBOX_FRAME;
}
