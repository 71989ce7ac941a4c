#include "broker/rest/json_source.h"

#include <ctype.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/utf8.h"

/* ---- checking ---- */

struct scanner {
    const uint8_t *at, *end;
    bool is_too_deep;
};

static int peek(const struct scanner *s)
{
    return s->at < s->end ? *s->at : 0;
}

static bool take(struct scanner *s, char c)
{
    bool matches = peek(s) == c;
    s->at += matches;
    return matches;
}

static void skip_space(struct scanner *s)
{
    while (peek(s) == ' ' || peek(s) == '\n' || peek(s) == '\r' || peek(s) == '\t') s->at++;
}

static bool take_after_space(struct scanner *s, char c)
{
    skip_space(s);
    return take(s, c);
}

static bool scan_word(struct scanner *s, const char *word)
{
    while (*word != '\0' && take(s, *word)) word++;
    return *word == '\0';
}

static bool scan_digits(struct scanner *s)
{
    const uint8_t *first = s->at;
    while (isdigit(peek(s))) s->at++;
    return s->at > first;
}

static bool scan_number(struct scanner *s)
{
    take(s, '-');
    if ((!take(s, '0') && !scan_digits(s)) || (take(s, '.') && !scan_digits(s))) return false;
    if (!take(s, 'e') && !take(s, 'E')) return true;
    if (!take(s, '+')) take(s, '-');
    return scan_digits(s);
}

/* The size of the character or escape at s->at, or 0 if a string cannot have it. */
static size_t character_bytes(const struct scanner *s)
{
    const uint8_t *c = s->at;
    size_t left = (size_t)(s->end - c);
    if (c[0] == 0xc2 && left >= 2 && (c[1] & 0xc0) == 0x80) return 2; /* includes C1 controls */
    if (c[0] >= 0x80) return utf8_printable_bytes(slice_of(c, left));
    if (c[0] != '\\') return c[0] >= ' ';
    if (left >= 2 && c[1] != '\0' && strchr("\"\\/bfnrt", c[1]) != NULL) return 2;
    bool is_hex = left >= 6 && isxdigit(c[2]) && isxdigit(c[3]) && isxdigit(c[4]) && isxdigit(c[5]);
    return is_hex && c[1] == 'u' ? 6 : 0;
}

static bool scan_string(struct scanner *s)
{
    if (!take_after_space(s, '"')) return false;
    for (size_t n = 1; n > 0 && s->at < s->end && *s->at != '"'; s->at += n) n = character_bytes(s);
    return take(s, '"');
}

static bool scan_value(struct scanner *s, int depth)
{
    skip_space(s);
    int first = peek(s);
    if (first == '"') return scan_string(s);
    if (isalpha(first))
        return scan_word(s, first == 't' ? "true" : first == 'f' ? "false" : "null");
    if (first != '[' && first != '{') return scan_number(s);
    s->is_too_deep = depth == JSON_SOURCE_DEPTH_MAX;
    if (s->is_too_deep) return false;
    char closing = first == '[' ? ']' : '}';
    s->at++;
    if (take_after_space(s, closing)) return true;
    do {
        if (first == '{' && !(scan_string(s) && take_after_space(s, ':'))) return false;
        if (!scan_value(s, depth + 1)) return false;
    } while (take_after_space(s, ','));
    return take(s, closing);
}

const char *json_source_check(struct slice text, size_t *position)
{
    *position = 0;
    if (text.n == 0) return "it is empty";
    struct scanner s = { .at = text.at, .end = text.at + text.n };
    bool is_value = scan_value(&s, 0);
    if (is_value) skip_space(&s);
    *position = (size_t)(s.at - text.at);
    if (s.at == s.end) return is_value ? NULL : "it ends too early";
    return s.is_too_deep ? "it nests deeper than 2048 levels" : "an unexpected character";
}

/* ---- parts of checked text ---- */

/* The size of the string that begins at `at`, or 1 for any other byte. */
static size_t token_bytes(struct slice text, size_t at)
{
    if (text.at[at] != '"') return 1;
    size_t end = at + 1;
    while (end < text.n && text.at[end] != '"') end += text.at[end] == '\\' ? 2 : 1;
    ASSERT(end < text.n);
    return end + 1 - at;
}

bool json_source_is_portable(struct slice text)
{
    if (memchr(text.at, '\\', text.n) == NULL) return true;
    bool follows_high = false, has_nul = false, is_in_string = false;
    for (const uint8_t *c = text.at; c < text.at + text.n; c++) {
        long unit = -1;
        if (*c == '"') {
            is_in_string = !is_in_string;
            has_nul &= !is_in_string;
        } else if (*c == ':' && has_nul && !is_in_string) {
            return false;
        } else if (*c == '\\' && c[1] != 'u') {
            c++;
        } else if (*c == '\\') {
            unit = strtol((char[]){ (char)c[2], (char)c[3], (char)c[4], (char)c[5], 0 }, NULL, 16);
            c += 5;
        }
        if (follows_high != (unit >= 0xdc00 && unit <= 0xdfff)) return false;
        follows_high = unit >= 0xd800 && unit < 0xdc00;
        has_nul |= unit == 0;
    }
    return true;
}

struct slice json_source_compact(struct slice text, uint8_t *out)
{
    size_t out_bytes = 0;
    for (size_t at = 0, n; at < text.n; at += n) {
        n = token_bytes(text, at);
        if (text.at[at] <= ' ') continue;
        memcpy(out + out_bytes, text.at + at, n);
        out_bytes += n;
    }
    return slice_of(out, out_bytes);
}

/* *rest always begins with the bracket or separator before the next part. */
struct slice json_source_next(struct slice *rest)
{
    size_t at = 1;
    if (rest->n <= 2) return SLICE_NULL;
    for (int depth = 0; at < rest->n; at += token_bytes(*rest, at)) {
        uint8_t c = rest->at[at];
        if (c == '[' || c == '{') depth++;
        if (c == ']' || c == '}') depth--;
        if (depth < 0 || (depth == 0 && (c == ',' || c == ':'))) break;
    }
    ASSERT(at < rest->n);
    struct slice part = slice_of(rest->at + 1, at - 1);
    *rest = slice_of(rest->at + at, rest->n - at);
    return part;
}
