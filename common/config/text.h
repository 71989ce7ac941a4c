/* text -- a string that grows: what --print-config, --help and the reference files are made of.
 * life    zeroed struct -> config_text_add... -> config_text_take (the caller frees) */
#ifndef FLOTILLA_CONFIG_TEXT_H
#define FLOTILLA_CONFIG_TEXT_H

#include <stddef.h>

#include "common/base/slice.h"

struct config_text {
    /* private */
    char *at;
    size_t n, capacity;
};

__attribute__((format(printf, 2, 3))) void config_text_add(struct config_text *t,
                                                           const char *format, ...);
/* `words` as lines of at most `width` columns, each starting with `prefix`. */
void config_text_wrap(struct config_text *t, const char *prefix, size_t width, const char *words);
/* Spaces up to `column` of the last line, at least one. */
void config_text_pad(struct config_text *t, size_t column);
/* NUL-terminated, from malloc; the struct is empty again. */
char *config_text_take(struct config_text *t);

/* `text` without the white space and the pair of quotes that environment files leave around it. */
struct slice config_text_unwrap(struct slice text);
/* Takes the next item, unwrapped, off a comma-separated list. False if none is left. */
bool config_list_next(struct slice *list, struct slice *item);

#endif
