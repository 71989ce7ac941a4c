/* Listening. Our own accept loop on uv_poll instead of uv_listen: at the descriptor limit uv accepts
 * and closes without a word; we say so, and leave the callers in the kernel's queue for a while. */
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/assert.h"
#include "common/env/env_uv_loop.h"

enum { BACKLOG = 1024, ACCEPTS_PER_TURN = 64, PAUSE_MS = 100, SAY_AGAIN_US = 1000000 };
/* Callers never get the last descriptors: a log that cannot open its folder to sync it ends the
 * process. */
enum { FOR_FILES = 64 };

struct uv_listener {
    struct env_listener listener; /* first */
    struct env_uv *u;
    uv_poll_t poll;
    int fd;
    uint16_t port;
    bool is_closed;
    struct env_listen_op op;
    struct env_timer pause;
    uint64_t said_us; /* when the limit was last spoken of */
};

static void on_readable(uv_poll_t *poll, int error, int events);

static void on_pause_over(struct env_timer *t)
{
    struct uv_listener *l = CONTAINER_OF(t, struct uv_listener, pause);
    uv_poll_start(&l->poll, UV_READABLE, on_readable);
}

static void pause_accepts(struct uv_listener *l, int error)
{
    uint64_t now_us = env_now_us(&l->u->env);
    if (l->said_us == 0 || now_us - l->said_us >= SAY_AGAIN_US) {
        l->said_us = now_us;
        TRACE_WARN(l->u->env.trace, "cannot accept connections, will retry port=%u error=\"%s\"",
                   l->port, strerror(error));
    }
    uv_poll_stop(&l->poll);
    env_timer_start(&l->u->env, &l->pause, PAUSE_MS, on_pause_over);
}

static void hand_over(struct uv_listener *l, int fd)
{
    struct env_uv_stream *s = env_uv_stream_new(l->u, fd);
    if (s == NULL) return;
    env_uv_stream_connected(s);
    l->op.on_accept(l->op.owner, &s->stream);
}

/* The kernel gives the lowest number that is free. */
static bool leaves_enough_for_files(const struct uv_listener *l)
{
    uint64_t limit = env_uv_descriptors_limit();
    uint64_t for_files = limit / 4 < FOR_FILES ? limit / 4 : FOR_FILES;
    if (l->op.is_internal) for_files /= 2;
    int lowest = fcntl(l->fd, F_DUPFD_CLOEXEC, 0);
    if (lowest < 0) return false;
    close(lowest);
    return (uint64_t)lowest + for_files < limit;
}

/* Whether accept should be called again at once. */
static bool accept_one(struct uv_listener *l)
{
    if (!leaves_enough_for_files(l)) {
        pause_accepts(l, EMFILE);
        return false;
    }
    int fd = accept4(l->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd >= 0) {
        hand_over(l, fd);
        return true;
    }
    switch (errno) {
    case EAGAIN: return false;
    case EMFILE:
    case ENFILE:
    case ENOBUFS:
    case ENOMEM: pause_accepts(l, errno); return false;
    default: return true; /* that caller is gone already: the next one */
    }
}

static void on_readable(uv_poll_t *poll, int error, int events)
{
    struct uv_listener *l = poll->data;
    for (int i = 0; i < ACCEPTS_PER_TURN && !l->is_closed; i++) {
        if (!accept_one(l)) return;
    }
}

/* ---- life ---- */

static uint16_t listener_port(const struct env_listener *listener)
{
    return ((const struct uv_listener *)listener)->port;
}

static void on_poll_closed(uv_handle_t *handle)
{
    free(handle->data);
}

static void listener_close(struct env_listener *listener)
{
    struct uv_listener *l = (struct uv_listener *)listener;
    ASSERT(!l->is_closed);
    l->is_closed = true;
    env_timer_stop(&l->u->env, &l->pause);
    uv_poll_stop(&l->poll);
    uv_close((uv_handle_t *)&l->poll, on_poll_closed);
    close(l->fd);
}

static const struct env_listener_ops listener_ops = {
    .port = listener_port,
    .close = listener_close,
};

static enum status status_of_bind(int error)
{
    switch (error) {
    case EADDRINUSE: return STATUS_EXISTS;
    case EADDRNOTAVAIL:
    case EAFNOSUPPORT: return STATUS_INVALID;
    case EACCES:
    case EMFILE:
    case ENFILE: return STATUS_DENIED;
    default: return STATUS_IO;
    }
}

/* A listening socket, or the negative errno. */
static int open_socket(const struct sockaddr_storage *at, socklen_t size)
{
    int on = 1;
    int fd = socket(at->ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) return -errno;
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on); /* a restart need not wait */
    if (bind(fd, (const struct sockaddr *)at, size) == 0 && listen(fd, BACKLOG) == 0) return fd;
    int error = errno;
    close(fd);
    return -error;
}

static int open_first_of(const struct addrinfo *found, int family, uint16_t port)
{
    int fd = -EADDRNOTAVAIL;
    for (; found != NULL && fd == -EADDRNOTAVAIL; found = found->ai_next) {
        struct sockaddr_storage where;
        struct env_ip ip;
        if (found->ai_family != family) continue;
        env_uv_ip_of_sockaddr(found->ai_addr, &ip);
        fd = open_socket(&where, env_uv_sockaddr_of(&ip, port, &where));
    }
    return fd;
}

/* Blocking when the host is a name: listeners open at start, before anybody waits. IPv4 goes first: localhost
 * is often ::1 before it is 127.0.0.1, where everybody looks who was told nothing. */
static int open_at(const struct env_address *at)
{
    struct sockaddr_storage where;
    struct env_ip ip;
    if (env_uv_ip_of_text(at->host, &ip))
        return open_socket(&where, env_uv_sockaddr_of(&ip, at->port, &where));
    struct addrinfo hints = { .ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM }, *found = NULL;
    if (getaddrinfo(at->host, NULL, &hints, &found) != 0) return -EADDRNOTAVAIL;
    int fd = open_first_of(found, AF_INET, at->port);
    if (fd == -EADDRNOTAVAIL) fd = open_first_of(found, AF_INET6, at->port);
    freeaddrinfo(found);
    return fd;
}

static uint16_t port_of(int fd)
{
    struct sockaddr_storage at = { 0 };
    socklen_t size = sizeof at;
    ASSERT(getsockname(fd, (struct sockaddr *)&at, &size) == 0);
    return env_uv_port_of_sockaddr((struct sockaddr *)&at);
}

enum status env_uv_listen(struct env *env, const struct env_address *at, struct env_listen_op op,
                          struct env_listener **out)
{
    *out = NULL;
    int fd = open_at(at);
    if (fd < 0) return status_of_bind(-fd);
    struct uv_listener *l = calloc(1, sizeof *l);
    ASSERT(l != NULL);
    l->listener.ops = &listener_ops;
    l->u = env_uv_of(env);
    l->fd = fd;
    l->port = port_of(fd);
    l->op = op;
    ASSERT(uv_poll_init(&l->u->loop, &l->poll, fd) == 0);
    l->poll.data = l;
    uv_poll_start(&l->poll, UV_READABLE, on_readable);
    *out = &l->listener;
    return STATUS_OK;
}
