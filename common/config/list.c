#include "common/config/list.h"

struct slice config_text_unwrap(struct slice text)
{
    text = slice_trim(text);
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
