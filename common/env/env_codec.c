#include "common/env/env_codec.h"

#include "common/base/assert.h"
#include "common/base/order.h"

struct env_stream *env_stream_attach_codec(struct env_stream *take_s, struct env_codec *take_codec,
                                           struct slice input, struct account *account)
{
    ASSERT(take_s->codec == NULL);
    env_stream_read_stop(take_s);
    return take_s->ops->attach_codec(take_s, take_codec, input, account);
}

void env_stream_abort(struct env_stream *s)
{
    ASSERT(s->codec != NULL);
    s->ops->abort(s);
}

struct env_pieces env_pieces_of(const struct slice *pieces, size_t count, struct slice *storage)
{
    struct env_pieces p = { .at = storage };
    for (size_t i = 0; i < count; i++) {
        if (pieces[i].n > 0) storage[p.count++] = pieces[i];
        p.size_bytes += pieces[i].n;
    }
    return p;
}

void env_pieces_skip(struct env_pieces *p, size_t n)
{
    ASSERT(n <= p->size_bytes);
    p->size_bytes -= n;
    for (; n > 0 && n >= p->at->n; p->at++, p->count--) n -= p->at->n;
    if (n > 0) *p->at = slice_of(p->at->at + n, p->at->n - n);
}

/* A record that lies in one piece is not copied. */
static struct slice take_record(struct env_pieces *p, uint8_t packed[ENV_CODEC_RECORD_BYTES])
{
    size_t size_bytes = min_u64(p->size_bytes, ENV_CODEC_RECORD_BYTES);
    if (p->at->n >= size_bytes) {
        struct slice record = slice_of(p->at->at, size_bytes);
        env_pieces_skip(p, size_bytes);
        return record;
    }
    for (size_t filled = 0; filled < size_bytes;) {
        size_t n = min_u64(p->at->n, size_bytes - filled);
        memcpy(packed + filled, p->at->at, n);
        env_pieces_skip(p, n);
        filled += n;
    }
    return slice_of(packed, size_bytes);
}

size_t env_codec_encode(struct env_codec *c, struct env_pieces *p, struct env_room out)
{
    uint8_t packed[ENV_CODEC_RECORD_BYTES];
    size_t filled = 0;
    while (p->size_bytes > 0 && out.n - filled >= ENV_CODEC_OUTPUT_BYTES) {
        size_t n = c->ops->drain != NULL ? c->ops->drain(c, out.at + filled) : 0;
        if (n == 0) n = c->ops->encode(c, take_record(p, packed), out.at + filled);
        if (n == 0) return 0;
        filled += n;
    }
    return filled;
}

size_t env_codec_decode(struct env_codec *c, struct slice *input, struct env_room room,
                        enum status *end)
{
    if (c != NULL) return c->ops->decode(c, input, room, end);
    size_t n = min_u64(input->n, room.n);
    if (n == 0) return 0;
    memcpy(room.at, input->at, n);
    *input = slice_of(input->at + n, input->n - n);
    return n;
}

bool env_codec_has_decoded(const struct env_codec *c)
{
    return c != NULL && c->ops->has_decoded(c);
}
