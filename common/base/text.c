#include "common/base/text.h"

#include <stdarg.h>
#include <stdio.h>

#include "common/base/array.h"
#include "common/base/assert.h"

void text_append(struct text *t, const void *bytes, size_t n)
{
    ARRAY_GROW(t->at, t->capacity, t->n + n + 1);
    if (n > 0) memcpy(t->at + t->n, bytes, n);
    t->n += n;
    t->at[t->n] = '\0';
}

void text_put(struct text *t, const char *text)
{
    text_append(t, text, strlen(text));
}

void text_add(struct text *t, const char *format, ...)
{
    for (size_t n = 0;;) {
        ARRAY_GROW(t->at, t->capacity, t->n + n + 1);
        va_list args;
        va_start(args, format);
        int needed = vsnprintf(t->at + t->n, t->capacity - t->n, format, args);
        va_end(args);
        ASSERT(needed >= 0);
        n = (size_t)needed;
        if (t->n + n < t->capacity) {
            t->n += n;
            return;
        }
    }
}

void text_wrap(struct text *t, const char *prefix, size_t width, const char *words)
{
    size_t used = 0;
    while (*words != '\0') {
        size_t n = strcspn(words, " ");
        if (used > 0 && used + 1 + n > width) {
            text_put(t, "\n");
            used = 0;
        }
        text_add(t, "%s%.*s", used == 0 ? prefix : " ", (int)n, words);
        used += n + (used == 0 ? strlen(prefix) : 1);
        words += n + strspn(words + n, " ");
    }
    text_put(t, "\n");
}

void text_pad(struct text *t, size_t column)
{
    size_t line = t->n;
    while (line > 0 && t->at[line - 1] != '\n') line--;
    do text_put(t, " ");
    while (t->n - line < column);
}

char *text_take(struct text *t)
{
    text_put(t, "");
    char *text = t->at;
    *t = (struct text){ 0 };
    return text;
}

void text_close(struct text *t)
{
    free(t->at);
    *t = (struct text){ 0 };
}
