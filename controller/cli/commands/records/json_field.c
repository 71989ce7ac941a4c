#include "controller/cli/commands/records/json_field.h"

#include <ctype.h>

/* ---- strings ---- */

static uint32_t hex_unit(const uint8_t *digits)
{
    char text[5] = { 0 };
    memcpy(text, digits, 4);
    return (uint32_t)strtoul(text, NULL, 16);
}

static uint8_t *put_utf8(uint8_t *to, uint32_t point)
{
    static const uint8_t lead[] = { 0x00, 0xc0, 0xe0, 0xf0 };
    int more = (point >= 0x80) + (point >= 0x800) + (point >= 0x10000);
    *to++ = (uint8_t)(lead[more] | point >> 6 * more);
    while (more-- > 0) *to++ = (uint8_t)(0x80 | (point >> 6 * more & 0x3f));
    return to;
}

/* Takes the escape that follows a backslash. */
static uint32_t take_escape(const uint8_t **at, const uint8_t *end)
{
    static const char letters[] = "bfnrt", meanings[] = "\b\f\n\r\t";
    uint8_t letter = *(*at)++;
    if (letter != 'u') {
        const char *known = memchr(letters, letter, sizeof letters - 1);
        return known != NULL ? (uint8_t)meanings[known - letters] : letter;
    }
    uint32_t unit = hex_unit(*at);
    *at += 4;
    if (unit >> 10 != 0xd800 >> 10 || end - *at < 6 || memcmp(*at, "\\u", 2) != 0) return unit;
    uint32_t low = hex_unit(*at + 2);
    if (low >> 10 != 0xdc00 >> 10) return unit;
    *at += 6;
    return 0x10000 + ((unit & 0x3ff) << 10 | (low & 0x3ff));
}

struct slice json_field_unquote(struct slice string, struct json_field_buffer *buffer)
{
    const uint8_t *at = string.at + 1, *end = string.at + string.n - 1;
    if (memchr(at, '\\', string.n - 2) == NULL) return slice_of(at, string.n - 2);
    ARRAY_RESERVE(&buffer->bytes, string.n);
    uint8_t *to = buffer->bytes.at;
    while (at < end) {
        uint8_t c = *at++;
        if (c == '\\')
            to = put_utf8(to, take_escape(&at, end));
        else
            *to++ = c;
    }
    return slice_of(buffer->bytes.at, (size_t)(to - buffer->bytes.at));
}

/* ---- paths ---- */

static struct slice behind(struct slice s, size_t n)
{
    return slice_of(s.at + n, s.n - n);
}

static struct slice without_first(struct slice s, char c)
{
    return behind(s, s.n > 0 && s.at[0] == (uint8_t)c);
}

/* What remains of the path inside the member `name`. Null if the path does not lead there. */
static struct slice path_into_member(struct slice path, struct slice name)
{
    if (path.n == 0 || name.n > path.n || memcmp(path.at, name.at, name.n) != 0) return SLICE_NULL;
    struct slice rest = behind(path, name.n);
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
    return i < path.n && path.at[i] == ']' ? without_first(behind(path, i + 1), '.') : SLICE_NULL;
}

/* ---- values ---- */

struct walk {
    const uint8_t *at, *end;
    struct json_field_buffer *buffer;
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
    const uint8_t *begin = w->at++;
    while (*w->at != '"') w->at += *w->at == '\\' ? 2 : 1;
    return slice_of(begin, (size_t)(++w->at - begin));
}

static bool is_in_literal(uint8_t c)
{
    return c > ' ' && c != ',' && c != '}' && c != ']';
}

/* Takes one value. A null path only skips it. */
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

bool json_field_any(struct slice json, struct slice path, struct json_field_buffer *buffer,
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
