#include "controller/cli/files/lines.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/base/limits.h"

#define FIRST_BYTES KIB(256)
enum { PIPE_BYTES = 1 << 20 }; /* the most that an ordinary user may ask for */
enum { REFILLS_MAX = 8, REFILL_MS = 1 };

void lines_init(struct lines *l, int fd)
{
    *l = (struct lines){
        .fd = fd, .peek_fds = { -1, -1 }, .capacity = FIRST_BYTES, .bytes = malloc(FIRST_BYTES)
    };
    ASSERT(l->bytes != NULL);
}

void lines_leave_in_pipe(struct lines *l)
{
    if (fcntl(l->fd, F_GETPIPE_SZ) > 0 && pipe2(l->peek_fds, O_CLOEXEC) == 0)
        (void)fcntl(l->peek_fds[1], F_SETPIPE_SZ, PIPE_BYTES);
}

void lines_close(struct lines *l)
{
    for (size_t i = 0; i < 2 && l->peek_fds[i] >= 0; i++) close(l->peek_fds[i]);
    free(l->bytes);
}

static void make_room(struct lines *l)
{
    memmove(l->bytes, l->bytes + l->begin, l->end - l->begin);
    l->end -= l->begin;
    l->begin = 0;
    size_t needed = l->end + 2 * sizeof l->undecoded;
    ARRAY_GROW(l->bytes, l->capacity, needed > l->fill_bytes ? needed : l->fill_bytes);
}

static bool read_all(int fd, uint8_t *to, ssize_t n)
{
    for (ssize_t got = 0, more; got < n; got += more)
        if ((more = read(fd, to + got, (size_t)(n - got))) <= 0) return false;
    return true;
}

/* Like read, but the last byte stays in the pipe until the next call. */
static ssize_t peek(struct lines *l, uint8_t *to, size_t room)
{
    if (l->has_left_byte && !read_all(l->fd, to, 1)) return -1;
    l->has_left_byte = false;
    /* A pacer that has shrunk the pipe takes this as the permission to fill it. */
    if (fcntl(l->fd, F_GETPIPE_SZ) < PIPE_BYTES) (void)fcntl(l->fd, F_SETPIPE_SZ, PIPE_BYTES);
    ssize_t n = tee(l->fd, l->peek_fds[1], room, 0);
    if (n <= 0) return n;
    l->has_left_byte = true;
    return read_all(l->peek_fds[0], to, n) && read_all(l->fd, to, n - 1) ? n : -1;
}

static enum status read_some(struct lines *l, uint8_t *to, size_t room, size_t *filled)
{
    ssize_t n;
    do
        n = l->peek_fds[0] >= 0 ? peek(l, to + *filled, room - *filled)
                                : read(l->fd, to + *filled, room - *filled);
    while (n < 0 && errno == EINTR);
    if (n < 0) return STATUS_IO;
    *filled += (size_t)n;
    l->is_over = n == 0;
    return STATUS_OK;
}

/* A writer that had filled the pipe gets a moment to fill it again, because a fill may be larger. */
static enum status read_unconverted(struct lines *l)
{
    size_t before = l->end;
    enum status s = read_some(l, l->bytes, l->capacity, &l->end);
    bool was_full = l->has_left_byte && l->end - before > PIPE_BYTES / 2;
    for (int i = 0; was_full && s == STATUS_OK && l->end < l->capacity && i < REFILLS_MAX; i++) {
        int unread_bytes = 0;
        (void)poll(NULL, 0, REFILL_MS);
        (void)ioctl(l->fd, FIONREAD, &unread_bytes);
        if (unread_bytes > 1) s = read_some(l, l->bytes, l->capacity, &l->end);
    }
    return s;
}

static enum status read_more(struct lines *l)
{
    if (!l->converts_utf16 || l->decoder.unit_bytes == 1) return read_unconverted(l);
    enum status s = read_some(l, l->undecoded, sizeof l->undecoded, &l->undecoded_n);
    struct slice in = slice_of(l->undecoded, l->undecoded_n);
    if (s != STATUS_OK) return s;
    if (l->decoder.unit_bytes == 0 && text_lacks_utf16_mark(in)) return STATUS_MALFORMED;
    if (!text_decode(&l->decoder, &in, l->is_over, l->bytes, &l->end)) return STATUS_MALFORMED;
    memmove(l->undecoded, in.at, in.n);
    l->undecoded_n = in.n;
    return STATUS_OK;
}

enum status lines_fill(struct lines *l)
{
    for (;;) {
        make_room(l);
        if (l->end > LIMIT_BATCH_BYTES) return STATUS_TOO_BIG;
        size_t before = l->end;
        enum status s = read_more(l);
        if (s != STATUS_OK) return s;
        if (memchr(l->bytes + before, '\n', l->end - before) != NULL) return STATUS_OK;
        if (l->is_over) return l->end > 0 ? STATUS_OK : STATUS_NOT_FOUND;
    }
}

bool lines_peek(const struct lines *l, size_t *skipped_bytes, struct slice *line)
{
    const uint8_t *at = l->bytes + l->begin + *skipped_bytes;
    size_t left = l->end - l->begin - *skipped_bytes;
    const uint8_t *newline = left > 0 ? memchr(at, '\n', left) : NULL;
    if (newline == NULL && (!l->is_over || left == 0)) return false;
    size_t n = newline != NULL ? (size_t)(newline - at) : left;
    *line = slice_of(at, n);
    *skipped_bytes += n + (newline != NULL);
    return true;
}

bool lines_next(struct lines *l, struct slice *line)
{
    size_t line_bytes = 0;
    bool has_line = lines_peek(l, &line_bytes, line);
    l->begin += line_bytes;
    return has_line;
}
