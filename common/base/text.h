/* A string that grows on the heap.
 *
 * All zeros is an empty text. Its owner ends it with text_take or text_close. The caller bounds the
 * length; failing to allocate stops the process. */
#ifndef FLOTILLA_BASE_TEXT_H
#define FLOTILLA_BASE_TEXT_H

#include "common/base/slice.h"

struct text {
    char *at; /* ends with a NUL once anything was added */
    size_t n, capacity;
};

void text_append(struct text *t, const void *bytes, size_t n);
void text_put(struct text *t, const char *text);
__attribute__((format(printf, 2, 3))) void text_add(struct text *t, const char *format, ...);
/* Adds `words` as lines of at most `width` columns, each starting with `prefix`. */
void text_wrap(struct text *t, const char *prefix, size_t width, const char *words);
/* Adds spaces up to `column` of the last line, and at least one. */
void text_pad(struct text *t, size_t column);

/* Both leave an empty text. The caller frees the result, which is never NULL. */
char *text_take(struct text *t);
void text_close(struct text *t);

#endif
