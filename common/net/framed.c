/* Writing                                              and when it fails
 * 1 framed_put      the frame waits in the outbox      -
 * 2 framed_flush    a portion goes to the stream       -
 * 3 on_written      the next portion                   on_end; the rest stays until framed_close
 * 4 framed_close    the stream ends, 3 comes once more if a write runs, then on_closed */
#include "common/net/framed.h"

#include <stdlib.h>

#include "common/base/assert.h"

struct framed {
    struct env *env;
    struct env_stream *stream;
    const struct framed_events *events;
    void *owner;
    struct inbox in;
    struct outbox out;
    struct env_write write;
    size_t writing_bytes; /* 0 = no write runs */
    uint64_t writing_since_us;
    bool has_ended, is_closing;
    void (*on_closed)(void *arg);
    void *on_closed_arg;
    struct env_deferred closed;
};

/* ---- reading ---- */

static struct env_room on_room(void *owner)
{
    struct framed *f = owner;
    return inbox_room(&f->in);
}

static struct env_room on_lend_room(void *owner)
{
    struct framed *f = owner;
    return inbox_lend_room(&f->in);
}

static void on_lent_read(void *owner, size_t n)
{
    const struct framed *f = owner;
    inbox_sum_lent(&f->in, n);
}

static void on_read(void *owner, size_t n)
{
    struct framed *f = owner;
    inbox_filled(&f->in, n);
    if (n > 0) f->events->on_read(f->owner, n);
}

static void framed_end(struct framed *f, enum status why)
{
    if (f->has_ended) return;
    f->has_ended = true;
    f->events->on_end(f->owner, why);
}

/* P13: the room that the last read did not need goes at once. Thousands may end in one turn, and the memory
 * would be short until its end. */
static void on_end(void *owner, enum status why)
{
    struct framed *f = owner;
    if (inbox_bytes(&f->in) == 0) inbox_close(&f->in);
    framed_end(f, why);
}

void framed_read_start(struct framed *f)
{
    env_stream_read_start(f->stream);
}

void framed_read_stop(struct framed *f)
{
    env_stream_read_stop(f->stream);
}

enum inbox_found framed_take(struct framed *f, struct piece *take_out)
{
    return inbox_take(&f->in, take_out);
}

const struct inbox *framed_inbox(const struct framed *f)
{
    return &f->in;
}

struct inbox *framed_mutable_inbox(struct framed *f)
{
    return &f->in;
}

struct env_stream *framed_stream(const struct framed *f)
{
    return f->stream;
}

void framed_shrink_inbox(struct framed *f)
{
    inbox_shrink(&f->in);
}

/* ---- writing ---- */

static void on_closed(struct env_deferred *d)
{
    struct framed *f = CONTAINER_OF(d, struct framed, closed);
    void (*cb)(void *arg) = f->on_closed;
    void *arg = f->on_closed_arg;
    inbox_close(&f->in);
    outbox_close(&f->out);
    free(f);
    cb(arg);
}

static void on_written(struct env_write *w, enum status result)
{
    struct framed *f = CONTAINER_OF(w, struct framed, write);
    size_t n = f->writing_bytes;
    f->writing_bytes = 0;
    f->writing_since_us = 0;
    if (f->is_closing) {
        env_defer(f->env, &f->closed, on_closed);
    } else if (result != STATUS_OK) {
        framed_end(f, result);
    } else {
        outbox_written(&f->out, n);
        f->events->on_written(f->owner, n);
    }
}

void framed_put(struct framed *f, struct message *take_frame)
{
    outbox_put(&f->out, take_frame);
}

void framed_flush(struct framed *f)
{
    struct slice pieces[OUTBOX_WRITE_PIECES];
    size_t bytes;
    if (f->writing_bytes > 0 || f->has_ended || f->is_closing || f->out.queued_bytes == 0) return;
    size_t count = outbox_portion(&f->out, pieces, &bytes);
    ASSERT(count > 0);
    f->writing_bytes = bytes;
    f->writing_since_us = env_now_us(f->env);
    env_stream_write(f->stream, &f->write, pieces, count, on_written);
}

void framed_look(struct framed *f)
{
    if (f->writing_bytes > 0 && !f->is_closing && env_stream_moves(f->stream))
        f->writing_since_us = env_now_us(f->env);
}

size_t framed_out_bytes(const struct framed *f)
{
    return f->out.queued_bytes;
}

uint64_t framed_writing_since_us(const struct framed *f)
{
    return f->writing_since_us;
}

/* ---- life ---- */

struct framed *framed_new(struct env *env, struct env_stream *take_stream, const struct inbox *in,
                          const struct framed_events *events, void *owner)
{
    static const struct env_stream_events stream_events = {
        .on_room = on_room,
        .on_read = on_read,
        .on_end = on_end,
    };
    struct framed *f = calloc(1, sizeof *f);
    ASSERT(f != NULL);
    f->env = env;
    f->stream = take_stream;
    f->events = events;
    f->owner = owner;
    f->in = *in;
    outbox_init(&f->out);
    env_stream_own(f->stream, &stream_events, f);
    env_stream_allow_lending(f->stream, on_lend_room, on_lent_read);
    return f;
}

void framed_close(struct framed *f, void (*cb)(void *arg), void *arg)
{
    ASSERT(!f->is_closing);
    f->is_closing = true;
    f->on_closed = cb;
    f->on_closed_arg = arg;
    env_stream_close(f->stream);
    if (f->writing_bytes == 0) env_defer(f->env, &f->closed, on_closed);
}
