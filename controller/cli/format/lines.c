#include "controller/cli/format/lines.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/assert.h"
#include "common/base/limits.h"

#define FIRST_BYTES KIB(256)

void lines_init(struct lines *l, int fd)
{
    *l = (struct lines){ .fd = fd, .capacity = FIRST_BYTES, .bytes = malloc(FIRST_BYTES) };
    ASSERT(l->bytes != NULL);
}

void lines_close(struct lines *l)
{
    free(l->bytes);
}

static void make_room(struct lines *l)
{
    memmove(l->bytes, l->bytes + l->begin, l->end - l->begin);
    l->end -= l->begin;
    l->begin = 0;
    if (l->end < l->capacity) return;
    l->capacity *= 2;
    l->bytes = realloc(l->bytes, l->capacity);
    ASSERT(l->bytes != NULL);
}

enum status lines_fill(struct lines *l)
{
    for (;;) {
        make_room(l);
        if (l->end > LIMIT_BATCH_BYTES) return STATUS_TOO_BIG;
        ssize_t n = read(l->fd, l->bytes + l->end, l->capacity - l->end);
        if (n < 0 && errno == EINTR) continue;
        if (n < 0) return STATUS_IO;
        bool has_line = n > 0 && memchr(l->bytes + l->end, '\n', (size_t)n) != NULL;
        l->end += (size_t)n;
        l->is_over = n == 0;
        if (has_line) return STATUS_OK;
        if (n == 0) return l->end > 0 ? STATUS_OK : STATUS_NOT_FOUND;
    }
}

bool lines_next(struct lines *l, struct slice *line)
{
    const uint8_t *at = l->bytes + l->begin;
    size_t left = l->end - l->begin;
    const uint8_t *newline = left > 0 ? memchr(at, '\n', left) : NULL;
    if (newline == NULL && (!l->is_over || left == 0)) return false;
    size_t n = newline != NULL ? (size_t)(newline - at) : left;
    *line = slice_of(at, n);
    l->begin += n + (newline != NULL);
    return true;
}
