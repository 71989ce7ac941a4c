#include "common/config/text.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"

static void reserve(struct config_text *t, size_t more)
{
    if (t->capacity - t->n > more) return;
    t->capacity = (t->n + more + 1) * 2;
    t->at = realloc(t->at, t->capacity);
    ASSERT(t->at != NULL);
}

void config_text_add(struct config_text *t, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    int n = vsnprintf(NULL, 0, format, args);
    va_end(args);
    ASSERT(n >= 0);
    reserve(t, (size_t)n);
    va_start(args, format);
    vsnprintf(t->at + t->n, t->capacity - t->n, format, args);
    va_end(args);
    t->n += (size_t)n;
}

void config_text_wrap(struct config_text *t, const char *prefix, size_t width, const char *words)
{
    size_t used = 0;
    while (*words != '\0') {
        size_t n = strcspn(words, " ");
        if (used > 0 && used + 1 + n > width) {
            config_text_add(t, "\n");
            used = 0;
        }
        config_text_add(t, "%s%.*s", used == 0 ? prefix : " ", (int)n, words);
        used += n + (used == 0 ? strlen(prefix) : 1);
        words += n + strspn(words + n, " ");
    }
    config_text_add(t, "\n");
}

void config_text_pad(struct config_text *t, size_t column)
{
    size_t line = t->n;
    while (line > 0 && t->at[line - 1] != '\n') line--;
    do config_text_add(t, " ");
    while (t->n - line < column);
}

char *config_text_take(struct config_text *t)
{
    reserve(t, 0);
    t->at[t->n] = '\0';
    char *text = t->at;
    *t = (struct config_text){ 0 };
    return text;
}

struct slice config_text_unwrap(struct slice text)
{
    while (text.n > 0 && isspace(text.at[0])) text = slice_of(text.at + 1, text.n - 1);
    while (text.n > 0 && isspace(text.at[text.n - 1])) text.n--;
    bool is_quoted = text.n >= 2 && (text.at[0] == '"' || text.at[0] == '\'') &&
                     memchr(text.at + 1, text.at[0], text.n - 1) == text.at + text.n - 1;
    return is_quoted ? slice_of(text.at + 1, text.n - 2) : text;
}

bool config_list_next(struct slice *list, struct slice *item)
{
    if (list->n == 0 || config_text_unwrap(*list).n == 0) return false;
    const uint8_t *comma = memchr(list->at, ',', list->n);
    size_t n = comma == NULL ? list->n : (size_t)(comma - list->at);
    *item = config_text_unwrap(slice_of(list->at, n));
    *list = comma == NULL ? SLICE_NULL : slice_of(comma + 1, list->n - n - 1);
    return true;
}
