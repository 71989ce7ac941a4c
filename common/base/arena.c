#include "common/base/arena.h"

#include <stdalign.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/buf.h"

enum { BLOCK_BYTES = 4096, ALIGN_BYTES = alignof(max_align_t) };

struct arena_block {
    struct arena_block *next;
    size_t used_bytes, size_bytes;
    alignas(max_align_t) uint8_t bytes[];
};

void arena_init(struct arena *a, size_t limit_bytes)
{
    *a = (struct arena){ .limit_bytes = limit_bytes };
}

void arena_close(struct arena *a)
{
    size_t bytes = 0;
    while (a->blocks != NULL) {
        struct arena_block *b = a->blocks;
        a->blocks = b->next;
        bytes += b->size_bytes;
        free(b);
    }
    a->used_bytes = 0;
    if (a->account != NULL) account_subtract(a->account, bytes);
}

static struct arena_block *block_add(struct arena *a, size_t size_bytes)
{
    struct arena_block *b = malloc(sizeof *b + size_bytes);
    ASSERT(b != NULL);
    if (a->account != NULL) account_add(a->account, size_bytes);
    *b = (struct arena_block){ .size_bytes = size_bytes };
    if (a->blocks != NULL && size_bytes > BLOCK_BYTES) { /* keep filling the current one */
        b->next = a->blocks->next;
        a->blocks->next = b;
    } else {
        b->next = a->blocks;
        a->blocks = b;
    }
    return b;
}

void *arena_alloc(struct arena *a, size_t n)
{
    if (n > a->limit_bytes - a->used_bytes || a->used_bytes > a->limit_bytes) return NULL;
    n = n == 0 ? ALIGN_BYTES : (n + ALIGN_BYTES - 1) / ALIGN_BYTES * ALIGN_BYTES;
    struct arena_block *b = a->blocks;
    if (b == NULL || b->size_bytes - b->used_bytes < n)
        b = block_add(a, n > BLOCK_BYTES ? n : BLOCK_BYTES);
    void *at = b->bytes + b->used_bytes;
    b->used_bytes += n;
    a->used_bytes += n;
    return memset(at, 0, n);
}

void *arena_array(struct arena *a, size_t count, size_t element_bytes)
{
    size_t n;
    return __builtin_mul_overflow(count, element_bytes, &n) ? NULL : arena_alloc(a, n);
}

char *arena_text(struct arena *a, struct slice s)
{
    char *text = slice_is_null(s) ? NULL : arena_alloc(a, s.n + 1);
    if (text != NULL && s.n > 0) memcpy(text, s.at, s.n);
    return text;
}

struct slice arena_slice(struct arena *a, struct slice s)
{
    char *text = arena_text(a, s);
    return text == NULL ? SLICE_NULL : slice_of(text, s.n);
}

char *arena_printf(struct arena *a, const char *format, ...)
{
    char short_text[128]; /* most texts are formatted only once */
    va_list args;
    va_start(args, format);
    int n = vsnprintf(short_text, sizeof short_text, format, args);
    va_end(args);
    char *text = n < 0 ? NULL : arena_alloc(a, (size_t)n + 1);
    if (text == NULL) return NULL;
    if ((size_t)n < sizeof short_text) return memcpy(text, short_text, (size_t)n + 1);
    va_start(args, format);
    vsnprintf(text, (size_t)n + 1, format, args);
    va_end(args);
    return text;
}
