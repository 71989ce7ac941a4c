/* A simulated stream with a codec: a struct env_stream on top of the plain one, the transport. A
 * write is encoded whole and charged to the account until the transport has taken it. Input is kept
 * until the owner has room for it. */
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/env/env_codec.h"
#include "tests/sim/env/env_sim_private.h"

enum { READ_BYTES = 64 << 10 };

struct coded_stream {
    struct env_stream stream; /* first */
    struct env *env;
    struct env_stream *transport; /* NULL once closed */
    struct account *account;
    struct buf *input;
    struct slice rest; /* of `input` */
    const struct env_stream_events *events;
    void *owner;
    bool is_reading, is_aborted, has_ended;
    enum status end;
    struct env_deferred resume;
    uint8_t received[READ_BYTES];
};

struct coded_write {
    struct env_write transport_write;
    struct env_write *write; /* NULL for the codec's last output */
    struct buf *output;
    bool has_failed;
};

static struct coded_stream *coded_of(struct env_stream *s)
{
    return (struct coded_stream *)s;
}

/* ---- writing ---- */

static void on_written(struct env_write *w, enum status result)
{
    struct coded_write op = *CONTAINER_OF(w, struct coded_write, transport_write);
    free(CONTAINER_OF(w, struct coded_write, transport_write));
    buf_unref(op.output);
    if (op.write != NULL) op.write->cb(op.write, op.has_failed ? STATUS_IO : result);
}

static struct coded_write *coded_write_new(struct env_write *w, struct buf *take_output)
{
    struct coded_write *op = sim_alloc(sizeof *op);
    op->write = w;
    op->output = take_output;
    return op;
}

static void transport_write(struct coded_stream *s, struct coded_write *op,
                            const struct slice *pieces, size_t count)
{
    s->transport->untaken_bytes = s->stream.untaken_bytes;
    env_stream_write(s->transport, &op->transport_write, pieces, count, on_written);
    s->stream.untaken_bytes = s->transport->untaken_bytes;
}

static void stream_write(struct env_stream *stream, struct env_write *w, const struct slice *pieces,
                         size_t count)
{
    struct coded_stream *s = coded_of(stream);
    if (stream->codec == NULL) {
        transport_write(s, coded_write_new(w, NULL), pieces, count);
        return;
    }
    struct slice *storage = sim_alloc((count + 1) * sizeof *storage);
    struct env_pieces rest = env_pieces_of(pieces, count, storage);
    size_t records = rest.size_bytes / ENV_CODEC_RECORD_BYTES + 1;
    struct coded_write *op =
        coded_write_new(w, buf_new(s->account, records * ENV_CODEC_OUTPUT_BYTES));
    struct env_room out = { op->output->bytes, op->output->size_bytes };
    bool is_empty = rest.size_bytes == 0;
    size_t n = s->is_aborted ? 0 : env_codec_encode(stream->codec, &rest, out);
    struct slice output = slice_of(out.at, n);
    op->has_failed = n == 0 && !is_empty;
    free(storage);
    transport_write(s, op, &output, 1);
}

/* ---- reading ---- */

static bool has_input(const struct coded_stream *s)
{
    return s->rest.n > 0 || env_codec_has_decoded(s->stream.codec);
}

static void keep_input(struct coded_stream *s, struct slice bytes)
{
    struct buf *before = s->input;
    s->input = bytes.n > 0 ? buf_copy(s->account, bytes) : NULL;
    s->rest = bytes.n > 0 ? buf_slice(s->input) : SLICE_NULL;
    buf_unref(before);
}

/* The owner may stop reading or close the stream in any callback. */
static void deliver(struct coded_stream *s)
{
    while (s->transport != NULL && s->is_reading && s->end == STATUS_OK && has_input(s)) {
        size_t n =
            env_codec_decode(s->stream.codec, &s->rest, s->events->on_room(s->owner), &s->end);
        if (n > 0) s->events->on_read(s->owner, n);
    }
    if (s->transport == NULL || s->has_ended) return;
    keep_input(s, s->rest);
    if (s->end == STATUS_OK) {
        if (s->is_reading) env_stream_read_start(s->transport);
    } else if (s->is_reading || s->is_aborted || s->end == STATUS_IO) {
        s->has_ended = true;
        env_stream_read_stop(s->transport);
        s->events->on_end(s->owner, s->end);
    }
}

static void on_resume(struct env_deferred *d)
{
    deliver(CONTAINER_OF(d, struct coded_stream, resume));
}

static struct env_room on_transport_room(void *owner)
{
    struct coded_stream *s = owner;
    return (struct env_room){ s->received, sizeof s->received };
}

static void on_transport_read(void *owner, size_t n)
{
    struct coded_stream *s = owner;
    ASSERT(s->rest.n == 0);
    s->rest = slice_of(s->received, n);
    deliver(s);
}

static void on_transport_end(void *owner, enum status why)
{
    struct coded_stream *s = owner;
    if (s->end == STATUS_OK) s->end = why;
    deliver(s);
}

static void stream_own(struct env_stream *stream, const struct env_stream_events *events,
                       void *owner)
{
    coded_of(stream)->events = events;
    coded_of(stream)->owner = owner;
}

static void stream_read_start(struct env_stream *stream)
{
    struct coded_stream *s = coded_of(stream);
    s->is_reading = true;
    env_defer(s->env, &s->resume, on_resume);
}

static void stream_read_stop(struct env_stream *stream)
{
    coded_of(stream)->is_reading = false;
    env_stream_read_stop(coded_of(stream)->transport);
}

static void stream_abort(struct env_stream *stream)
{
    struct coded_stream *s = coded_of(stream);
    s->is_aborted = true;
    s->end = STATUS_CLOSED;
    env_stream_read_stop(s->transport);
    env_defer(s->env, &s->resume, on_resume);
}

/* ---- life ---- */

static size_t stream_untaken(const struct env_stream *stream)
{
    const struct env_stream *transport = ((const struct coded_stream *)stream)->transport;
    return transport->ops->untaken(transport);
}

static void stream_peer(const struct env_stream *stream, char text[ENV_PEER_TEXT_SIZE],
                        struct env_ip *ip)
{
    env_stream_peer(((const struct coded_stream *)stream)->transport, text, ip);
}

static void on_closed(struct env_deferred *d)
{
    free(CONTAINER_OF(d, struct coded_stream, resume));
}

static void stream_shutdown(struct env_stream *stream)
{
    env_stream_shutdown(coded_of(stream)->transport);
}

static void stream_close(struct env_stream *stream)
{
    struct coded_stream *s = coded_of(stream);
    if (stream->codec != NULL) {
        struct coded_write *op = coded_write_new(NULL, buf_new(NULL, ENV_CODEC_OUTPUT_BYTES));
        size_t n = stream->codec->ops->close(stream->codec, op->output->bytes);
        struct slice last = slice_of(op->output->bytes, n);
        transport_write(s, op, &last, 1);
    }
    keep_input(s, SLICE_NULL);
    env_stream_close(s->transport);
    s->transport = NULL;
    env_defer(s->env, &s->resume, on_closed);
}

struct env_stream *sim_codec_attach(struct env *env, struct env_stream *take_transport,
                                    struct env_codec *take_codec, struct slice input,
                                    struct account *account)
{
    static const struct env_stream_ops ops = {
        .own = stream_own,
        .read_start = stream_read_start,
        .read_stop = stream_read_stop,
        .write = stream_write,
        .untaken = stream_untaken,
        .shutdown = stream_shutdown,
        .close = stream_close,
        .peer = stream_peer,
        .abort = stream_abort,
    };
    static const struct env_stream_events events = {
        .on_room = on_transport_room,
        .on_read = on_transport_read,
        .on_end = on_transport_end,
    };
    struct coded_stream *s = sim_alloc(sizeof *s);
    s->stream = (struct env_stream){ .ops = &ops, .codec = take_codec };
    s->env = env;
    s->transport = take_transport;
    s->account = account;
    keep_input(s, input);
    env_stream_own(take_transport, &events, s);
    return &s->stream;
}
