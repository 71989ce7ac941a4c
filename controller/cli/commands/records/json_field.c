#include "controller/cli/commands/records/json_field.h"

#include <ctype.h>

#include "common/base/json_scan.h"
#include "controller/decode/json_text.h"

struct slice json_field_unquote(struct slice string, struct printer *buffer)
{
    return json_unescape(slice_of(string.at + 1, string.n - 2), buffer);
}

/* ---- paths ---- */

static struct slice without_first(struct slice s, char c)
{
    return slice_after(s, s.n > 0 && s.at[0] == (uint8_t)c);
}

/* What remains of the path inside the member `name`. Null if the path does not lead there. */
static struct slice path_into_member(struct slice path, struct slice name)
{
    if (path.n == 0 || name.n > path.n || memcmp(path.at, name.at, name.n) != 0) return SLICE_NULL;
    struct slice rest = slice_after(path, name.n);
    if (rest.n > 0 && rest.at[0] != '.' && rest.at[0] != '[') return SLICE_NULL;
    return without_first(rest, '.');
}

/* The same for an element of an array. */
static struct slice path_into_element(struct slice path, size_t index)
{
    if (path.n == 0 || path.at[0] != '[') return path;
    size_t i = 1, wanted = 0;
    for (; i < path.n && i < 10 && isdigit(path.at[i]); i++)
        wanted = wanted * 10 + (size_t)(path.at[i] - '0');
    if (i > 1 && wanted != index) return SLICE_NULL;
    if (i == 1 && i < path.n && path.at[i] == '*') i++;
    return i < path.n && path.at[i] == ']' ? without_first(slice_after(path, i + 1), '.')
                                           : SLICE_NULL;
}

/* ---- values ---- */

struct walk {
    const uint8_t *at, *end;
    struct printer *buffer;
    json_field_test test;
    void *arg;
};

/* Skips white space, commas and colons, and returns the byte behind them. */
static uint8_t peek(struct walk *w)
{
    while (*w->at <= ' ' || *w->at == ',' || *w->at == ':') w->at++;
    return *w->at;
}

static struct slice take_string(struct walk *w)
{
    size_t n = json_scan_string_bytes(slice_of(w->at, (size_t)(w->end - w->at)));
    w->at += n;
    return slice_of(w->at - n, n);
}

static bool is_in_literal(uint8_t c)
{
    return c > ' ' && c != ',' && c != '}' && c != ']';
}

/* Takes one value. A null path only skips it. json_scan_next would read each level again. */
static bool visit(struct walk *w, struct slice path) /* NOLINT(misc-no-recursion) */
{
    uint8_t first = peek(w);
    const uint8_t *begin = w->at;
    bool is_led_here = !slice_is_null(path);
    if (first == '{') {
        for (w->at++; peek(w) != '}';) {
            struct slice name = take_string(w), rest = SLICE_NULL;
            if (is_led_here) rest = path_into_member(path, json_field_unquote(name, w->buffer));
            if (visit(w, rest)) return true;
        }
        w->at++;
    } else if (first == '[') {
        w->at++;
        for (size_t i = 0; peek(w) != ']'; i++)
            if (visit(w, is_led_here ? path_into_element(path, i) : SLICE_NULL)) return true;
        w->at++;
    } else if (first == '"') {
        take_string(w);
    } else {
        while (w->at < w->end && is_in_literal(*w->at)) w->at++;
    }
    if (!is_led_here || path.n > 0) return false;
    struct slice value = slice_of(begin, (size_t)(w->at - begin));
    return w->test(w->arg, first == '"' ? json_field_unquote(value, w->buffer) : value,
                   first == '"');
}

bool json_field_any(struct slice json, struct slice path, struct printer *buffer,
                    json_field_test test, void *arg)
{
    struct walk w = {
        .at = json.at, .end = json.at + json.n, .buffer = buffer, .test = test, .arg = arg
    };
    /* A member may be called $type. */
    if (path.n == 1 || (path.n > 1 && (path.at[1] == '.' || path.at[1] == '[')))
        path = without_first(path, '$');
    return visit(&w, without_first(path, '.'));
}
