#include "controller/cli/files/lines.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/base/limits.h"

#define FIRST_BYTES KIB(256)
/* The writer goes on filling the rest while the lines of one step stay. */
enum { PIPE_BYTES = 1 << 20 };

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

/* Like read, but it first removes the bytes of the previous call, and leaves the new ones. */
static ssize_t peek(struct lines *l, uint8_t *to, size_t room)
{
    while (l->peeked_bytes > 0) {
        ssize_t removed = read(l->fd, to, l->peeked_bytes < room ? l->peeked_bytes : room);
        if (removed <= 0) return removed;
        l->peeked_bytes -= (size_t)removed;
    }
    /* A pacer that has shrunk the pipe takes this as the permission to fill it. */
    if (fcntl(l->fd, F_GETPIPE_SZ) < PIPE_BYTES) (void)fcntl(l->fd, F_SETPIPE_SZ, PIPE_BYTES);
    ssize_t n = tee(l->fd, l->peek_fds[1], room, 0);
    if (n <= 0) return n;
    l->peeked_bytes = (size_t)n;
    for (ssize_t got = 0, more; got < n; got += more)
        if ((more = read(l->peek_fds[0], to + got, (size_t)(n - got))) <= 0) return -1;
    return n;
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

static enum status read_more(struct lines *l)
{
    if (!l->converts_utf16 || l->decoder.unit_bytes == 1)
        return read_some(l, l->bytes, l->capacity, &l->end);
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
