/* No event signals that a pipe is empty, but a pipe of one page is writable only when it is. So the
 * pacer shrinks the pipe. A socket, and a pipe that cannot shrink, are asked after growing pauses. */
#include "controller/cli/files/pipe_pacer.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/sockios.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/assert.h"

enum { FIRST_PAUSE_US = 10, TICK_US = 100000, AHEAD_WRITE_BYTES = 64 << 10 };

static enum pipe_pacer_kind kind_of(int fd)
{
    struct stat file;
    int domain = 0;
    socklen_t size = sizeof domain;
    if (fstat(fd, &file) == 0 && S_ISFIFO(file.st_mode)) return PIPE_PACER_PIPE;
    return getsockopt(fd, SOL_SOCKET, SO_DOMAIN, &domain, &size) == 0 && domain == AF_UNIX
               ? PIPE_PACER_SOCKET
               : PIPE_PACER_OFF;
}

void pipe_pacer_open(struct pipe_pacer *p, FILE *out)
{
    *p = (struct pipe_pacer){ .kind = kind_of(fileno(out)), .fd = fileno(out) };
    if (p->kind == PIPE_PACER_OFF) return;
    p->record = open_memstream(&p->bytes, &p->size_bytes);
    ASSERT(p->record != NULL);
    p->capacity_bytes = fcntl(p->fd, F_GETPIPE_SZ);
    p->shrunk_bytes = fcntl(p->fd, F_SETPIPE_SZ, PIPE_BUF);
}

static void restore_capacity(const struct pipe_pacer *p)
{
    if (p->capacity_bytes > 0) (void)fcntl(p->fd, F_SETPIPE_SZ, p->capacity_bytes);
}

void pipe_pacer_close(struct pipe_pacer *p)
{
    if (p->kind == PIPE_PACER_OFF) return;
    restore_capacity(p);
    fclose(p->record);
    free(p->bytes);
}

static int await_events(const struct pipe_pacer *p, short events, long timeout_us)
{
    struct pollfd writer = { .fd = p->fd, .events = events };
    (void)ppoll(&writer, 1, &(struct timespec){ .tv_nsec = timeout_us * 1000 }, NULL);
    return writer.revents;
}

bool pipe_pacer_is_closed(const struct pipe_pacer *p)
{
    return p->kind != PIPE_PACER_OFF && await_events(p, 0, 0) != 0;
}

/* A socket whose reader closes it drops the unread bytes, and reports that as an error. */
static bool is_empty(const struct pipe_pacer *p)
{
    int unread_bytes = 0;
    bool is_pipe = p->kind == PIPE_PACER_PIPE;
    (void)ioctl(p->fd, is_pipe ? FIONREAD : SIOCOUTQ, &unread_bytes);
    return unread_bytes == 0 && (is_pipe || (await_events(p, 0, 0) & POLLERR) == 0);
}

static bool await_empty(const struct pipe_pacer *p, pipe_pacer_tick tick, void *arg)
{
    for (long pause_us = FIRST_PAUSE_US;; pause_us += pause_us < TICK_US ? pause_us / 4 : 0) {
        int events = await_events(p, POLLOUT, TICK_US);
        if (is_empty(p)) return true;
        if ((events & ~POLLOUT) != 0 || !tick(arg)) return false;
        if (events != 0) (void)await_events(p, 0, pause_us);
    }
}

/* Returns how many bytes were written, which is all of them unless the reader has gone. */
static size_t write_all(const struct pipe_pacer *p, const char *at, size_t n)
{
    size_t written = 0;
    while (written < n) {
        ssize_t result = write(p->fd, at + written, n - written);
        if (result < 0 && errno != EINTR && errno != EAGAIN) break;
        if (result < 0) (void)await_events(p, POLLOUT, TICK_US);
        written += result > 0 ? (size_t)result : 0;
    }
    return written;
}

/* Returns the size of what was printed, which stays in `bytes` until more is printed. */
static size_t take_printed(struct pipe_pacer *p)
{
    int flushed = fflush(p->record);
    size_t n = p->size_bytes;
    int rewound = fseek(p->record, 0, SEEK_SET);
    ASSERT(flushed == 0 && rewound == 0);
    return n;
}

/* After a failure the pacer stays ahead, because the records' fate is unknown. */
static bool write_ahead(struct pipe_pacer *p)
{
    size_t n = take_printed(p);
    return write_all(p, p->bytes, n) == n;
}

bool pipe_pacer_drain(struct pipe_pacer *p, pipe_pacer_tick tick, void *arg)
{
    if (p->is_ahead && !pipe_pacer_is_closed(p) && write_ahead(p) && await_empty(p, tick, arg))
        p->is_ahead = false;
    return !p->is_ahead;
}

bool pipe_pacer_deliver(struct pipe_pacer *p, pipe_pacer_tick tick, void *arg)
{
    if (p->kind == PIPE_PACER_OFF) return true;
    p->is_ahead =
        p->is_ahead || (p->shrunk_bytes > 0 && fcntl(p->fd, F_GETPIPE_SZ) > p->shrunk_bytes);
    if (p->is_ahead) return ftell(p->record) < AHEAD_WRITE_BYTES || (write_ahead(p) && tick(arg));
    size_t n = take_printed(p), at = 0;
    bool is_taken = tick(arg);
    /* A piece fits the empty pipe, so the write does not block, and the ticks go on. */
    while (is_taken && at < n) {
        size_t piece = n - at < PIPE_BUF ? n - at : PIPE_BUF;
        is_taken = write_all(p, p->bytes + at, piece) == piece && await_empty(p, tick, arg);
        at += piece;
    }
    if (at > 0 && at < n) { /* a reader that goes on must not get half a record */
        restore_capacity(p);
        (void)write_all(p, p->bytes + at, n - at);
    }
    return is_taken;
}
