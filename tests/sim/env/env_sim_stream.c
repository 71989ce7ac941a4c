/* Streams: what a process holds of a connection.
 *
 * Writing                                          and when it fails
 * 1 stream_write   pieces wait in the stream       the end is closed: called back with a failure
 * 2 pump           as long as the other side's     nobody reads there: the write waits, its
 *                  window has room: a segment      callback too
 * 3 attend         in a turn: called back          stream closed meanwhile: CLOSED, then it is freed
 *
 * Everything that a stream tells its owner it tells from attend. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/env/env_sim_conn.h"

enum {
    SEGMENT_MAX = 64 << 10,
    DRAIN_BYTES = 64 << 10, /* a close reads so much away, to end with FIN instead of RST */
};

struct sim_write {
    struct list node;
    struct env_write *write;
    enum status result;
    size_t count, piece, at;
    struct slice pieces[];
};

struct sim_stream {
    struct env_stream base; /* first */
    struct list node;       /* env->streams */
    struct sim_env *env;
    struct end *end;               /* NULL: closed, or its process died */
    struct sim_listener *listener; /* it was accepted there and not handed over yet */
    const struct env_stream_events *events;
    void *owner;
    bool is_reading, is_closed, said_end;
    struct list writes, written;
    struct sim_delivery attention;
    struct sim_target peer;
    uint16_t peer_port;
};

static void attend(struct sim_delivery *d);

static struct sim_stream *stream_of(struct env_stream *s)
{
    return (struct sim_stream *)s;
}

void sim_stream_wants_attention(struct sim_stream *s)
{
    if (s != NULL) sim_deliver(s->env, &s->attention);
}

/* ---- writing ---- */

static struct sim_write *first_write(const struct sim_stream *s)
{
    return list_is_empty(&s->writes) ? NULL : LIST_ENTRY(s->writes.next, struct sim_write, node);
}

static void write_done(struct sim_stream *s, struct sim_write *w, enum status result)
{
    list_remove(&w->node);
    w->result = result;
    list_push_back(&s->written, &w->node);
    sim_stream_wants_attention(s);
}

static void writes_fail(struct sim_stream *s, enum status why)
{
    for (struct sim_write *w; (w = first_write(s)) != NULL;) write_done(s, w, why);
}

static size_t write_left(const struct sim_write *w)
{
    size_t n = 0;
    for (size_t k = w->piece; k < w->count; k++) n += w->pieces[k].n;
    return n - w->at;
}

/* Reads the owner's bytes now, not when they were handed over: who frees them too early is seen. */
static void write_take(struct sim_write *w, uint8_t *to, size_t n)
{
    while (n > 0) {
        struct slice piece = w->pieces[w->piece];
        size_t part = piece.n - w->at < n ? piece.n - w->at : n;
        if (part > 0) memcpy(to, piece.at + w->at, part);
        to += part;
        n -= part;
        w->at += part;
        if (w->at == piece.n) {
            w->piece++;
            w->at = 0;
        }
    }
}

void sim_on_sent(struct sim *sim, void (*fn)(void *arg, const struct sim_sent *x), void *arg)
{
    sim->on_sent = fn;
    sim->on_sent_arg = arg;
}

static void tell_sent(const struct sim_stream *s, struct slice bytes)
{
    const struct sim *sim = s->env->sim;
    if (sim->on_sent == NULL) return;
    struct sim_sent x = { s->env->process, s->end->conn->number, sim_ip_of(s->peer), s->peer_port,
                          bytes };
    sim->on_sent(sim->on_sent_arg, &x);
}

static void pump(struct sim_stream *s)
{
    struct end *end = s->end;
    size_t window = end->conn->sim->opts.stream_buffer_bytes;
    for (struct sim_write *w; (w = first_write(s)) != NULL;) {
        size_t left = write_left(w);
        size_t room = end->unacknowledged < window ? window - end->unacknowledged : 0;
        if (left > 0 && room == 0) return;
        size_t n = left < room ? left : room;
        if (n > SEGMENT_MAX) n = SEGMENT_MAX;
        if (n > 0) {
            uint8_t *bytes = sim_end_send(end, n);
            write_take(w, bytes, n);
            sim_mix_bytes(end->conn->sim, bytes, n);
            tell_sent(s, slice_of(bytes, n));
        }
        if (n == left) write_done(s, w, STATUS_OK);
    }
}

static size_t stream_untaken(const struct env_stream *base)
{
    const struct sim_stream *s = (const struct sim_stream *)base;
    size_t n = s->end == NULL ? 0 : s->end->unacknowledged;
    LIST_FOR_EACH(it, &s->writes)
    n += write_left(LIST_ENTRY(it, struct sim_write, node));
    return n;
}

static void stream_write(struct env_stream *base, struct env_write *write,
                         const struct slice *pieces, size_t count)
{
    struct sim_stream *s = stream_of(base);
    sim_on_loop(s->env);
    ASSERT(!s->is_closed);
    if (s->env->life != SIM_ALIVE) return;
    struct sim_write *w = sim_alloc(sizeof *w + count * sizeof w->pieces[0]);
    w->write = write;
    w->count = count;
    if (count > 0) memcpy(w->pieces, pieces, count * sizeof w->pieces[0]);
    list_init(&w->node);
    list_push_back(&s->writes, &w->node);
    sim_charge(s->env, SIM_WORK_SOCKET_CALL, 1);
    sim_charge(s->env, SIM_WORK_SOCKET_BYTE, write_left(w));
    if (s->end->state == END_OPEN)
        pump(s);
    else
        writes_fail(s, s->end->why);
    if (first_write(s) != NULL) base->untaken_bytes = stream_untaken(base);
}

void sim_stream_has_room(struct sim_stream *s)
{
    if (s != NULL && first_write(s) != NULL) sim_stream_wants_attention(s);
}

void sim_stream_failed(struct sim_stream *s, enum status why)
{
    if (s == NULL) return;
    writes_fail(s, why);
    sim_stream_wants_attention(s);
}

/* ---- reading ---- */

static void stream_free(struct sim_stream *s);

static bool may_read(const struct sim_stream *s)
{
    return s->env->life == SIM_ALIVE && !s->is_closed && s->is_reading && !s->said_end &&
           s->events != NULL;
}

/* Now and then a read gives less than there is, as the kernel may. */
static void read_some(struct sim_stream *s)
{
    struct rng *dice = &s->env->sim->dice_net;
    struct env_room room = s->events->on_room(s->owner);
    ASSERT(room.n > 0);
    if (s->env->life != SIM_ALIVE) return;
    ASSERT(!s->is_closed); /* on_room makes room, nothing else */
    if (rng_below(dice, 4) == 0) room.n = 1 + rng_below(dice, room.n);
    size_t n = sim_end_take(s->end, room);
    sim_charge(s->env, SIM_WORK_SOCKET_CALL, 1);
    sim_charge(s->env, SIM_WORK_SOCKET_BYTE, n);
    if (n > 0) s->events->on_read(s->owner, n);
}

static void attend_reads(struct sim_stream *s)
{
    for (int turns = 32; may_read(s) && s->end->unread > 0; turns--) {
        if (turns == 0) {
            sim_stream_wants_attention(s); /* the others have their turn, too */
            return;
        }
        read_some(s);
    }
    if (!may_read(s) || !s->end->has_ended) return;
    s->events->on_room(s->owner); /* the kernel is asked with room at hand, and says: the end */
    s->said_end = true;
    s->events->on_end(s->owner, s->end->why);
}

static void attend_written(struct sim_stream *s)
{
    struct list batch; /* what these callbacks write is told in the next turn */
    list_init(&batch);
    list_splice_back(&batch, &s->written);
    while (s->env->life == SIM_ALIVE && !list_is_empty(&batch)) {
        struct sim_write *w = LIST_ENTRY(list_pop_front(&batch), struct sim_write, node);
        struct env_write *write = w->write;
        enum status result = w->result;
        free(w);
        if (s->env->life == SIM_ALIVE) write->cb(write, result);
    }
    list_splice_back(&batch, &s->written);
    list_splice_back(&s->written, &batch);
}

static void attend(struct sim_delivery *d)
{
    struct sim_stream *s = CONTAINER_OF(d, struct sim_stream, attention);
    struct sim_listener *l = s->listener;
    s->listener = NULL;
    if (l != NULL) l->op.on_accept(l->op.owner, &s->base);
    if (!s->is_closed && s->end != NULL && s->end->state == END_OPEN) pump(s);
    attend_reads(s);
    attend_written(s);
    if (s->env->life == SIM_ALIVE && s->is_closed && list_is_empty(&s->written)) stream_free(s);
}

static void stream_own(struct env_stream *base, const struct env_stream_events *events, void *owner)
{
    struct sim_stream *s = stream_of(base);
    sim_on_loop(s->env);
    s->events = events;
    s->owner = owner;
}

static void stream_read_start(struct env_stream *base)
{
    struct sim_stream *s = stream_of(base);
    sim_on_loop(s->env);
    ASSERT(s->events != NULL);
    s->is_reading = true;
    if (s->end != NULL && (s->end->unread > 0 || s->end->has_ended)) sim_stream_wants_attention(s);
}

static void stream_read_stop(struct env_stream *base)
{
    sim_on_loop(stream_of(base)->env);
    stream_of(base)->is_reading = false;
}

/* ---- closing ---- */

static void stream_shutdown(struct env_stream *base)
{
    struct sim_stream *s = stream_of(base);
    sim_on_loop(s->env);
    ASSERT(!s->is_closed);
    if (s->env->life != SIM_ALIVE) return;
    ASSERT(first_write(s) == NULL);
    sim_end_shutdown(s->end);
}

static void stream_close(struct env_stream *base)
{
    struct sim_stream *s = stream_of(base);
    sim_on_loop(s->env);
    ASSERT(!s->is_closed);
    s->is_closed = true;
    if (s->env->life == SIM_DEAD) {
        stream_free(s);
        return;
    }
    if (s->env->life != SIM_ALIVE) return; /* its death is near */
    struct end *end = s->end;
    s->end = NULL;
    writes_fail(s, STATUS_CLOSED);
    sim_end_close(end, end->unread > DRAIN_BYTES ? SEGMENT_RESET : SEGMENT_END);
    sim_stream_wants_attention(s);
}

static void writes_free(struct list *writes)
{
    for (struct list *it; (it = list_pop_front(writes)) != NULL;) {
        struct sim_write *w = LIST_ENTRY(it, struct sim_write, node);
        sim_bury(w->write);
        free(w);
    }
}

static void stream_free(struct sim_stream *s)
{
    ASSERT(s->end == NULL);
    writes_free(&s->writes);
    writes_free(&s->written);
    list_remove(&s->attention.node);
    list_remove(&s->node);
    free(s);
}

static void stream_peer(const struct env_stream *base, char text[ENV_PEER_TEXT_SIZE],
                        struct env_ip *ip)
{
    const struct sim_stream *s = (const struct sim_stream *)base;
    *ip = sim_ip_of(s->peer);
    if (s->peer.loopback && s->peer.ipv6)
        snprintf(text, ENV_PEER_TEXT_SIZE, "[::1]:%u", s->peer_port);
    else
        snprintf(text, ENV_PEER_TEXT_SIZE, "%u.%u.%u.%u:%u", ip->bytes[12], ip->bytes[13],
                 ip->bytes[14], ip->bytes[15], s->peer_port);
}

static struct env_stream *stream_attach_codec(struct env_stream *take_stream,
                                              struct env_codec *take_codec, struct slice input,
                                              struct account *account)
{
    return sim_codec_attach(&stream_of(take_stream)->env->env, take_stream, take_codec, input,
                            account);
}

static const struct env_stream_ops stream_ops = {
    .own = stream_own,
    .read_start = stream_read_start,
    .read_stop = stream_read_stop,
    .write = stream_write,
    .untaken = stream_untaken,
    .shutdown = stream_shutdown,
    .close = stream_close,
    .peer = stream_peer,
    .attach_codec = stream_attach_codec,
};

/* ---- birth, and the end of its process ---- */

struct sim_stream *sim_stream_new(struct sim_env *e, struct end *end, struct sim_target peer,
                                  uint16_t peer_port)
{
    struct sim_stream *s = sim_alloc(sizeof *s);
    s->base.ops = &stream_ops;
    s->env = e;
    s->end = end;
    s->peer = peer;
    s->peer_port = peer_port;
    s->attention.deliver = attend;
    s->attention.who = 7;
    list_init(&s->attention.node);
    list_init(&s->writes);
    list_init(&s->written);
    list_init(&s->node);
    list_push_back(&e->streams, &s->node);
    return s;
}

struct env_stream *sim_stream_base(struct sim_stream *s)
{
    return &s->base;
}

struct sim_stream *sim_stream_accepted(struct sim_listener *l, struct end *end,
                                       struct sim_target peer, uint16_t peer_port)
{
    struct sim_stream *s = sim_stream_new(l->env, end, peer, peer_port);
    s->listener = l;
    sim_stream_wants_attention(s);
    return s;
}

void sim_streams_forget_listener(struct sim_env *e, const struct sim_listener *l)
{
    LIST_FOR_EACH_SAFE(it, &e->streams)
    {
        struct sim_stream *s = LIST_ENTRY(it, struct sim_stream, node);
        if (s->listener != l) continue;
        s->listener = NULL;
        if (e->life == SIM_ALIVE) stream_close(&s->base);
    }
}

void sim_streams_end(struct sim_env *e, bool silent)
{
    LIST_FOR_EACH(it, &e->streams)
    {
        struct sim_stream *s = LIST_ENTRY(it, struct sim_stream, node);
        struct end *end = s->end;
        s->end = NULL;
        if (end == NULL) continue;
        if (!silent) {
            sim_end_close(end, end->unread > 0 ? SEGMENT_RESET : SEGMENT_END);
            continue;
        }
        sim_end_vanish(end);
    }
}

void sim_streams_free(struct sim_env *e)
{
    LIST_FOR_EACH_SAFE(it, &e->streams)
    stream_free(LIST_ENTRY(it, struct sim_stream, node));
}

size_t sim_process_streams(const struct sim_process *p)
{
    size_t n = 0;
    LIST_FOR_EACH(it, &p->env->streams)
    n += !LIST_ENTRY(it, struct sim_stream, node)->is_closed;
    return n;
}
