/* Streams: connected TCP sockets. The event loop learns from libuv which sockets are ready, and
 * decides for each read and write which thread makes the system call and runs the codec.
 *
 * 1. A small read or write runs on the event loop at once. Handing it over would cost as much as
 *    doing it, and would add two thread wake-ups to the latency of a request.
 * 2. A large one becomes a transfer on an I/O thread, and so do small writes after the first few of
 *    a turn. A read goes straight into the room that the owner lends. A stream has one transfer at a
 *    time, and the event loop does not touch its socket meanwhile.
 * 3. When the transfer returns, the owner gets its bytes, and the stream continues at step 1.
 * 4. A finished write is called back at the end of the turn.
 *
 * If the kernel does not take a whole write, the rest waits until the socket is writable. After a
 * failed write, all later ones fail. Closing recalls the transfer, so no thread uses the owner's
 * memory afterwards, and unfinished writes are called back with CLOSED.
 *
 * A write is large from 16 KiB on, and a read if it follows a read of that size. The first 8
 * small writes of an iteration stay on the event loop, which reads at most 16 KiB at a time.
 * While 16 transfers per thread are in flight, the event loop does all further work itself. The
 * thread that reads a frame of more than 64 KiB also computes its checksums
 * (common/base/crc_prefixes.h).
 *
 * The event loop wakes one idle thread after it has polled, and one at the end of the iteration,
 * if it has queued transfers. A thread that leaves transfers in the queue wakes the next. */
#include <linux/sockios.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "common/base/assert.h"
#include "common/env/env_uv_loop.h"

enum {
    /* From this size on, a read or write is worth a transfer. */
    TRANSFER_BYTES_MIN = 16 << 10,
    /* A turn with more small writes than this is busy enough to share one wake-up among them. */
    LOOP_WRITES_PER_TURN = 8,
    /* These two keep one fast sender from holding a thread. */
    READ_BYTES_MAX = 2 << 20,
    READS_PER_TURN = 32,
    /* Bytes that the other side's kernel does not acknowledge end the stream after this. */
    UNACKNOWLEDGED_MS = 30000,
    /* The same timeout ends an idle stream whose keepalive probes go unanswered, counted from the
     * last packet received. Probing starts early enough for five probes to fit. */
    KEEPALIVE_IDLE_S = 15,
    KEEPALIVE_INTERVAL_S = 3,
};

struct env_uv_write {
    struct list node;
    struct env_write *write;
    bool is_encoded; /* a write from before the codec was attached is not */
    bool has_waited;
    size_t unsent_bytes; /* of `rest`, as the event loop last saw it */
    struct env_pieces rest;
    struct slice storage[];
};

static void on_poll(uv_poll_t *poll, int error, int events);
static void on_transfer_done(struct io_transfer *t);

static struct env_uv_stream *stream_of(struct env_stream *s)
{
    return (struct env_uv_stream *)s;
}

/* ---- readiness ---- */

static bool wants_input(const struct env_uv_stream *s)
{
    return s->is_reading && !s->has_ended && !s->is_closed && !s->is_aborted;
}

/* Both directions are watched during a transfer, or a stream that is busy in one would starve the
 * other. */
static int wanted_events(const struct env_uv_stream *s)
{
    bool awaits_readable =
        wants_input(s) && (!s->is_transferring || (s->writing != NULL && !s->became_readable));
    return (awaits_readable ? UV_READABLE : 0) | (s->awaits_writable ? UV_WRITABLE : 0);
}

static void poll_for(struct env_uv_stream *s, int events)
{
    s->polled_events = events;
    ASSERT(uv_poll_start(&s->poll, events, on_poll) == 0);
}

/* A change costs system calls, so an event that is no longer wanted stays until it occurs. */
static void poll_for_wanted(struct env_uv_stream *s)
{
    int wanted = wanted_events(s);
    if (!s->is_closed && (wanted & ~s->polled_events) != 0) poll_for(s, wanted);
}

static void charge(struct env_uv_stream *s, size_t bytes)
{
    size_t before = s->charged_bytes;
    s->charged_bytes = bytes;
    if (s->account == NULL || bytes == before) return;
    if (bytes > before)
        account_add(s->account, bytes - before);
    else
        account_subtract(s->account, before - bytes);
}

/* Called after each use of the socket, on the event loop. */
static void note_leftovers(struct env_uv_stream *s)
{
    s->leftover_output_bytes = s->socket.output.rest.n;
    charge(s, s->socket.input.size_bytes + s->socket.output.size_bytes);
}

static void start_transfer(struct env_uv_stream *s,
                           void (*work)(struct io_transfer *t, struct env_uv_scratch *scratch))
{
    s->is_transferring = true;
    s->transfer.work = work;
    s->transfer.done = on_transfer_done;
    io_threads_start(s->u->io_threads, &s->transfer);
}

/* ---- writing ---- */

static void write_done(struct env_uv *u, struct env_write *w, enum status result)
{
    w->result = result;
    list_init(&w->node);
    list_push_back(&u->writes_done, &w->node);
}

void env_uv_call_writes_done(struct env_uv *u)
{
    struct list batch; /* what these callbacks write comes in the next turn */
    list_init(&batch);
    list_splice_back(&batch, &u->writes_done);
    for (struct list *node; (node = list_pop_front(&batch)) != NULL;) {
        struct env_write *w = LIST_ENTRY(node, struct env_write, node);
        w->cb(w, w->result);
    }
}

static size_t stream_untaken(const struct env_stream *stream)
{
    const struct env_uv_stream *s = (const struct env_uv_stream *)stream;
    int in_kernel = 0;
    (void)ioctl(s->socket.fd, SIOCOUTQ, &in_kernel);
    return s->unsent_bytes + s->leftover_output_bytes + (size_t)in_kernel;
}

static struct env_uv_write *first_write(const struct env_uv_stream *s)
{
    return list_is_empty(&s->writes) ? NULL : LIST_ENTRY(s->writes.next, struct env_uv_write, node);
}

static void finish_write(struct env_uv_stream *s, struct env_uv_write *op, enum status result)
{
    s->unsent_bytes -= op->unsent_bytes;
    list_remove(&op->node);
    write_done(s->u, op->write, result);
    free(op);
}

static void note_write(struct env_uv_stream *s, struct env_uv_write *op, bool is_finished)
{
    s->unsent_bytes -= op->unsent_bytes - op->rest.size_bytes;
    op->unsent_bytes = op->rest.size_bytes;
    note_leftovers(s);
    if (is_finished) {
        finish_write(s, op, s->socket.write_error);
        return;
    }
    s->awaits_writable = true;
    if (!op->has_waited) s->stream.untaken_bytes = stream_untaken(&s->stream);
    op->has_waited = true;
}

static void write_work(struct io_transfer *t, struct env_uv_scratch *scratch)
{
    struct env_uv_stream *s = CONTAINER_OF(t, struct env_uv_stream, transfer);
    s->is_write_finished =
        env_uv_socket_write(&s->socket, &s->writing->rest, scratch, s->writing->is_encoded);
}

static bool is_worth_a_write_transfer(const struct env_uv_stream *s, const struct env_uv_write *op)
{
    return s->stream.on_lend_room != NULL && !s->is_closed &&
           io_threads_have_room(s->u->io_threads) &&
           (op->unsent_bytes + s->leftover_output_bytes >= TRANSFER_BYTES_MIN ||
            s->u->turn_writes >= LOOP_WRITES_PER_TURN);
}

/* Makes no callback. */
static void continue_writing(struct env_uv_stream *s)
{
    struct env_uv_write *op;
    while (!s->is_transferring && !s->awaits_writable && (op = first_write(s)) != NULL) {
        if (is_worth_a_write_transfer(s, op)) {
            s->writing = op;
            start_transfer(s, write_work);
            return;
        }
        s->u->turn_writes++;
        note_write(s, op,
                   env_uv_socket_write(&s->socket, &op->rest, &s->u->scratch, op->is_encoded));
    }
}

static void stream_write(struct env_stream *stream, struct env_write *w, const struct slice *pieces,
                         size_t count)
{
    struct env_uv_stream *s = stream_of(stream);
    ASSERT(!s->is_closed);
    if (s->is_aborted) {
        write_done(s->u, w, STATUS_IO);
        return;
    }
    struct env_uv_write *op = malloc(sizeof *op + count * sizeof *op->storage);
    ASSERT(op != NULL);
    *op = (struct env_uv_write){ .write = w, .is_encoded = stream->codec != NULL };
    op->rest = env_pieces_of(pieces, count, op->storage);
    op->unsent_bytes = op->rest.size_bytes;
    s->unsent_bytes += op->unsent_bytes;
    list_init(&op->node);
    list_push_back(&s->writes, &op->node);
    continue_writing(s);
    poll_for_wanted(s);
}

/* ---- reading ---- */

static struct env_room clipped(struct env_room room, size_t bytes_max)
{
    ASSERT(room.n > 0);
    return (struct env_room){ room.at, room.n < bytes_max ? room.n : bytes_max };
}

static void read_work(struct io_transfer *t, struct env_uv_scratch *scratch)
{
    struct env_uv_stream *s = CONTAINER_OF(t, struct env_uv_stream, transfer);
    s->read_bytes = env_uv_socket_read(&s->socket, s->lent_room, scratch);
    s->stream.on_lent_read(s->owner, s->read_bytes);
}

/* The size of the next read is not known, so that of the last one decides. If that was small, the
 * event loop reads just enough to find out whether this one is large. */
static void read_once(struct env_uv_stream *s)
{
    bool may_transfer = s->stream.on_lend_room != NULL && io_threads_have_room(s->u->io_threads);
    if (may_transfer && s->read_bytes >= TRANSFER_BYTES_MIN) {
        s->lent_room = clipped(s->stream.on_lend_room(s->owner), READ_BYTES_MAX);
        start_transfer(s, read_work);
        return;
    }
    struct env_room room =
        clipped(s->events->on_room(s->owner), may_transfer ? TRANSFER_BYTES_MIN : READ_BYTES_MAX);
    s->read_bytes = env_uv_socket_read(&s->socket, room, &s->u->scratch);
    note_leftovers(s);
    if (s->read_bytes > 0) s->events->on_read(s->owner, s->read_bytes);
}

/* A stopped reader learns of the end only after it has resumed, unless the stream is broken. */
static void report_end(struct env_uv_stream *s)
{
    if (s->is_closed || s->is_transferring || s->has_ended || s->events == NULL) return;
    enum status why = s->is_aborted ? STATUS_CLOSED : s->socket.read_end;
    if (why == STATUS_OK || !(s->is_reading || s->is_aborted || why == STATUS_IO)) return;
    s->has_ended = true;
    s->events->on_end(s->owner, why);
}

static bool can_read(const struct env_uv_stream *s)
{
    return wants_input(s) && !s->is_transferring && env_uv_socket_has_input(&s->socket);
}

/* Does all that the stream can do now. The owner may stop reading, write or close in any callback.
 * Input that is in the kernel can wait for the next turn, but no event would announce the rest. */
static void advance(struct env_uv_stream *s)
{
    for (int i = 1; can_read(s); i++) {
        read_once(s);
        if (i >= READS_PER_TURN && !s->is_transferring) s->socket.is_readable = false;
    }
    continue_writing(s);
    report_end(s);
    poll_for_wanted(s);
}

static void on_resume(struct env_deferred *d)
{
    advance(CONTAINER_OF(d, struct env_uv_stream, resume));
}

static void on_transfer_done(struct io_transfer *t)
{
    struct env_uv_stream *s = CONTAINER_OF(t, struct env_uv_stream, transfer);
    struct env_uv_write *op = s->writing;
    s->is_transferring = false;
    s->writing = NULL;
    s->socket.is_readable |= s->became_readable;
    s->became_readable = false;
    if (op != NULL) {
        note_write(s, op, s->is_write_finished);
    } else {
        note_leftovers(s);
        s->events->on_read(s->owner, s->read_bytes);
        continue_writing(s); /* reads and writes alternate */
    }
    advance(s);
}

/* After an error libuv has stopped polling, and the next system call finds the cause. */
static void on_poll(uv_poll_t *poll, int error, int events)
{
    struct env_uv_stream *s = CONTAINER_OF(poll, struct env_uv_stream, poll);
    if (error != 0) {
        s->polled_events = 0;
        events = UV_READABLE | UV_WRITABLE;
    }
    if ((events & UV_WRITABLE) != 0) s->awaits_writable = false;
    if ((events & UV_READABLE) != 0) {
        if (!s->is_transferring)
            s->socket.is_readable = true;
        else if (s->writing != NULL)
            s->became_readable = true;
    }
    advance(s);
    if (!s->is_closed && (events & s->polled_events & ~wanted_events(s)) != 0)
        poll_for(s, wanted_events(s));
}

static void stream_own(struct env_stream *stream, const struct env_stream_events *events,
                       void *owner)
{
    struct env_uv_stream *s = stream_of(stream);
    s->events = events;
    s->owner = owner;
}

static void stream_read_start(struct env_stream *stream)
{
    struct env_uv_stream *s = stream_of(stream);
    ASSERT(s->events != NULL);
    if (s->is_reading) return;
    s->is_reading = true;
    if (s->is_transferring) return;
    s->socket.is_readable = false; /* the kernel's input waits for the next turn */
    if (env_uv_socket_has_input(&s->socket) || s->socket.read_end != STATUS_OK)
        env_defer(&s->u->env, &s->resume, on_resume);
    poll_for_wanted(s);
}

static void stream_read_stop(struct env_stream *stream)
{
    stream_of(stream)->is_reading = false;
}

/* ---- codecs ---- */

static struct env_stream *stream_attach_codec(struct env_stream *take_stream,
                                              struct env_codec *take_codec, struct slice input,
                                              struct account *account)
{
    struct env_uv_stream *s = stream_of(take_stream);
    ASSERT(!s->is_transferring);
    s->events = NULL;
    s->account = account;
    s->stream.codec = s->socket.codec = take_codec;
    env_uv_socket_unread(&s->socket, input);
    note_leftovers(s);
    return take_stream;
}

static void stream_abort(struct env_stream *stream)
{
    struct env_uv_stream *s = stream_of(stream);
    s->is_aborted = true;
    env_defer(&s->u->env, &s->resume, on_resume);
}

/* ---- life ---- */

static void on_uv_closed(uv_handle_t *handle)
{
    free(CONTAINER_OF((uv_poll_t *)handle, struct env_uv_stream, poll));
}

static void stream_shutdown(struct env_stream *stream)
{
    struct env_uv_stream *s = stream_of(stream);
    ASSERT(list_is_empty(&s->writes));
    (void)shutdown(s->socket.fd, SHUT_WR); /* the next read reports a broken stream */
}

/* A write that a transfer has completed but not reported is completed again, with nothing to send. */
static void stream_close(struct env_stream *stream)
{
    struct env_uv_stream *s = stream_of(stream);
    ASSERT(!s->is_closed);
    s->is_closed = true;
    if (s->is_transferring) io_threads_recall(s->u->io_threads, &s->transfer);
    s->is_transferring = false;
    continue_writing(s);
    bool is_between_writes = list_is_empty(&s->writes);
    for (struct env_uv_write *op; (op = first_write(s)) != NULL;)
        finish_write(s, op, STATUS_CLOSED);
    env_defer_cancel(&s->resume);
    uv_close((uv_handle_t *)&s->poll, on_uv_closed);
    env_uv_socket_close(&s->socket, is_between_writes);
    charge(s, 0);
    s->u->env.streams_n--;
}

static void stream_peer(const struct env_stream *stream, char text[ENV_PEER_TEXT_SIZE],
                        struct env_ip *ip)
{
    const struct env_uv_stream *s = (const struct env_uv_stream *)stream;
    memcpy(text, s->peer, ENV_PEER_TEXT_SIZE);
    *ip = s->ip;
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
    .abort = stream_abort,
};

struct env_uv_stream *env_uv_stream_new(struct env_uv *u, int take_fd)
{
    struct env_uv_stream *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    if (uv_poll_init(&u->loop, &s->poll, take_fd) != 0) {
        close(take_fd);
        free(s);
        return NULL;
    }
    s->stream.ops = &stream_ops;
    s->u = u;
    s->socket.fd = take_fd;
    list_init(&s->writes);
    u->env.streams_n++;
    return s;
}

static void set_option(int fd, int level, int option, int value)
{
    (void)setsockopt(fd, level, option, &value, sizeof value);
}

void env_uv_stream_connected(struct env_uv_stream *s)
{
    struct sockaddr_storage peer = { 0 };
    socklen_t size = sizeof peer;
    int fd = s->socket.fd;
    set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
    set_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
    set_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, KEEPALIVE_IDLE_S);
    set_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, KEEPALIVE_INTERVAL_S);
    set_option(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, UNACKNOWLEDGED_MS);
    /* fails if the other side is gone already: reading will say so */
    if (getpeername(fd, (struct sockaddr *)&peer, &size) != 0) peer.ss_family = AF_INET;
    env_uv_ip_of_sockaddr((struct sockaddr *)&peer, &s->ip);
    env_uv_text_of_sockaddr((struct sockaddr *)&peer, s->peer);
}
