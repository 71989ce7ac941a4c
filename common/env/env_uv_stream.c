/* Streams: connected TCP sockets.
 *
 * Writing                                            and when it fails
 * 1 stream_write      all to the kernel at once      takes part: the rest to uv_write, on_uv_written
 *                     (nothing else waits)           an error: a finished write, with its reason
 * 2 writes_done       finished, waits for the end of the turn: a callback never comes from inside
 * 3 call_writes_done  called back                    stream closed meanwhile: called back all the same
 */
#include <linux/sockios.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <sys/ioctl.h>

#include "common/base/assert.h"
#include "common/env/env_uv_loop.h"

enum {
    BUFS_ON_STACK = 64,
    /* Bytes that the other side's kernel does not acknowledge end the stream after this. */
    UNACKNOWLEDGED_MS = 30000,
    /* The same timeout ends an idle stream whose keepalive probes go unanswered, counted from the
     * last packet received. Probing starts early enough for five probes to fit. */
    KEEPALIVE_IDLE_S = 15,
    KEEPALIVE_INTERVAL_S = 3,
    /* A close while unread bytes wait makes the kernel send RST, which may destroy what we said
     * last on its way: so much is read away before. */
    DRAIN_BYTES = 64 << 10,
};

struct write_op {
    uv_write_t request;
    struct env_write *write;
};

static struct env_uv_stream *stream_of(struct env_stream *s)
{
    return (struct env_uv_stream *)s;
}

/* ---- reading ---- */

static void stream_own(struct env_stream *stream, const struct env_stream_events *events,
                       void *owner)
{
    struct env_uv_stream *s = stream_of(stream);
    s->events = events;
    s->owner = owner;
}

static void on_alloc(uv_handle_t *handle, size_t hint, uv_buf_t *out)
{
    struct env_uv_stream *s = handle->data;
    struct env_room room = s->events->on_room(s->owner);
    ASSERT(room.n > 0);
    *out = uv_buf_init((char *)room.at, (unsigned)(room.n < UINT32_MAX ? room.n : UINT32_MAX));
}

static void on_uv_read(uv_stream_t *handle, ssize_t got, const uv_buf_t *buf)
{
    struct env_uv_stream *s = handle->data;
    if (got == 0) /* nothing there after all */
        return;
    if (got > 0) {
        s->events->on_read(s->owner, (size_t)got);
        return;
    }
    uv_read_stop(handle);
    s->has_ended = true;
    s->events->on_end(s->owner, env_uv_status_of_stream((int)got));
}

static void stream_read_start(struct env_stream *stream)
{
    struct env_uv_stream *s = stream_of(stream);
    ASSERT(s->events != NULL);
    if (!s->has_ended) uv_read_start((uv_stream_t *)&s->tcp, on_alloc, on_uv_read);
}

static void stream_read_stop(struct env_stream *stream)
{
    uv_read_stop((uv_stream_t *)&stream_of(stream)->tcp);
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

static void on_uv_written(uv_write_t *request, int error)
{
    struct write_op *op = CONTAINER_OF(request, struct write_op, request);
    struct env_write *w = op->write;
    free(op);
    w->cb(w, env_uv_status_of_stream(error));
}

/* Drops the first n bytes; returns how many bufs are left, moved to the front. */
static unsigned bufs_advance(uv_buf_t *bufs, unsigned count, size_t n)
{
    unsigned skip = 0;
    while (skip < count && n >= bufs[skip].len) n -= bufs[skip++].len;
    memmove(bufs, bufs + skip, (count - skip) * sizeof *bufs);
    if (n > 0) {
        bufs[0].base += n;
        bufs[0].len -= n;
    }
    return count - skip;
}

static unsigned bufs_of(const struct slice *pieces, size_t count, uv_buf_t *out)
{
    unsigned n = 0;
    for (size_t i = 0; i < count; i++) {
        if (pieces[i].n > 0)
            out[n++] = (uv_buf_t){ .base = (char *)pieces[i].at, .len = pieces[i].n };
    }
    return n;
}

static size_t stream_untaken(const struct env_stream *stream)
{
    const struct env_uv_stream *s = (const struct env_uv_stream *)stream;
    int fd, in_kernel = 0;
    if (uv_fileno((const uv_handle_t *)&s->tcp, &fd) == 0) ioctl(fd, SIOCOUTQ, &in_kernel);
    return uv_stream_get_write_queue_size((const uv_stream_t *)&s->tcp) + (size_t)in_kernel;
}

static void write_bufs(struct env_uv_stream *s, struct env_write *w, uv_buf_t *bufs, unsigned n)
{
    uv_stream_t *handle = (uv_stream_t *)&s->tcp;
    if (uv_stream_get_write_queue_size(handle) == 0 && n > 0) {
        int taken = uv_try_write(handle, bufs, n);
        if (taken < 0 && taken != UV_EAGAIN) {
            write_done(s->u, w, env_uv_status_of_stream(taken));
            return;
        }
        n = bufs_advance(bufs, n, taken > 0 ? (size_t)taken : 0);
    }
    if (n == 0) {
        write_done(s->u, w, STATUS_OK);
        return;
    }
    struct write_op *op = malloc(sizeof *op);
    ASSERT(op != NULL);
    op->write = w;
    int error = uv_write(&op->request, handle, bufs, n, on_uv_written);
    if (error != 0) {
        free(op);
        write_done(s->u, w, env_uv_status_of_stream(error));
    }
    s->stream.untaken_bytes = stream_untaken(&s->stream);
}

static void stream_write(struct env_stream *stream, struct env_write *w, const struct slice *pieces,
                         size_t count)
{
    struct env_uv_stream *s = stream_of(stream);
    uv_buf_t few[BUFS_ON_STACK], *bufs = few;
    ASSERT(!uv_is_closing((uv_handle_t *)&s->tcp));
    if (count > BUFS_ON_STACK) {
        bufs = malloc(count * sizeof *bufs);
        ASSERT(bufs != NULL);
    }
    write_bufs(s, w, bufs, bufs_of(pieces, count, bufs));
    if (bufs != few) free(bufs); /* uv_write has its own copy */
}

/* ---- end ---- */

static void on_uv_closed(uv_handle_t *handle)
{
    free(handle->data);
}

void env_uv_stream_dispose(struct env_uv_stream *s)
{
    s->u->env.streams_n--;
    uv_close((uv_handle_t *)&s->tcp, on_uv_closed);
}

static void drain(struct env_uv_stream *s)
{
    char away[4096];
    uv_os_fd_t fd;
    if (s->has_ended || uv_fileno((uv_handle_t *)&s->tcp, &fd) != 0) return;
    for (size_t n = 0; n < DRAIN_BYTES; n += sizeof away) {
        if (recv(fd, away, sizeof away, MSG_DONTWAIT) <= 0) return;
    }
}

/* uv calls running writes back with UV_ECANCELED before on_uv_closed. */
static void stream_close(struct env_stream *stream)
{
    struct env_uv_stream *s = stream_of(stream);
    ASSERT(!uv_is_closing((uv_handle_t *)&s->tcp));
    drain(s);
    env_uv_stream_dispose(s);
}

static void stream_peer(const struct env_stream *stream, char text[ENV_PEER_TEXT_SIZE],
                        struct env_ip *ip)
{
    const struct env_uv_stream *s = (const struct env_uv_stream *)stream;
    memcpy(text, s->peer, ENV_PEER_TEXT_SIZE);
    *ip = s->ip;
}

/* ---- birth ---- */

static const struct env_stream_ops stream_ops = {
    .own = stream_own,
    .read_start = stream_read_start,
    .read_stop = stream_read_stop,
    .write = stream_write,
    .untaken = stream_untaken,
    .close = stream_close,
    .peer = stream_peer,
};

struct env_uv_stream *env_uv_stream_new(struct env_uv *u)
{
    struct env_uv_stream *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    s->stream.ops = &stream_ops;
    s->u = u;
    u->env.streams_n++;
    uv_tcp_init(&u->loop, &s->tcp);
    s->tcp.data = s;
    return s;
}

static void set_tcp_option(int fd, int option, int value)
{
    (void)setsockopt(fd, IPPROTO_TCP, option, &value, sizeof value);
}

void env_uv_stream_connected(struct env_uv_stream *s)
{
    struct sockaddr_storage peer = { 0 };
    int size = sizeof peer, fd = -1;
    uv_tcp_nodelay(&s->tcp, 1);
    uv_tcp_keepalive(&s->tcp, 1, KEEPALIVE_IDLE_S);
    if (uv_fileno((uv_handle_t *)&s->tcp, &fd) == 0) {
        set_tcp_option(fd, TCP_KEEPINTVL, KEEPALIVE_INTERVAL_S);
        set_tcp_option(fd, TCP_USER_TIMEOUT, UNACKNOWLEDGED_MS);
    }
    /* fails if the other side is gone already: reading will say so */
    if (uv_tcp_getpeername(&s->tcp, (struct sockaddr *)&peer, &size) != 0) peer.ss_family = AF_INET;
    env_uv_ip_of_sockaddr((struct sockaddr *)&peer, &s->ip);
    env_uv_text_of_sockaddr((struct sockaddr *)&peer, s->peer);
}
