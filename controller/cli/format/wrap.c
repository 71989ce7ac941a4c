#include "controller/cli/format/wrap.h"

#include "common/base/utf8.h"
#include "controller/cli/format/show.h"

enum { LINE_BYTES_MAX = 60 };

static size_t first_line_bytes(struct slice text)
{
    size_t n = LINE_BYTES_MAX;
    if (text.n <= n) return text.n;
    const uint8_t *comma = memrchr(text.at, ',', n);
    return comma != NULL ? (size_t)(comma - text.at) + 1 : utf8_shorten(text, n).n;
}

json_t *wrap_rows(json_t *take_rows, const char *key)
{
    json_t *out = json_array();
    for (size_t i = 0; i < json_array_size(take_rows); i++) {
        json_t *row = json_array_get(take_rows, i);
        struct slice rest = show_string(json_object_get(row, key));
        if (rest.n == 0) json_array_append(out, row);
        for (bool is_first = true; rest.n > 0; is_first = false) {
            size_t n = first_line_bytes(rest);
            json_t *line = json_copy(row);
            for (void *it = json_object_iter(line); it != NULL && !is_first;
                 it = json_object_iter_next(line, it))
                json_object_iter_set_new(line, it, json_string(""));
            json_object_set_new(line, key, json_stringn((const char *)rest.at, n));
            json_array_append_new(out, line);
            rest = slice_of(rest.at + n, rest.n - n);
        }
    }
    json_decref(take_rows);
    return out;
}
