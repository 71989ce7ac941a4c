#include "common/base/json_scan.h"

#include "common/base/hex.h"
#include "common/base/utf8.h"

static struct slice between(const uint8_t *begin, const uint8_t *end)
{
    return slice_of(begin, (size_t)(end - begin));
}

static bool is_space(uint8_t c)
{
    return c <= ' ' && (c == ' ' || c == '\n' || c == '\r' || c == '\t');
}

/* ---- escapes ---- */

static bool is_surrogate(uint32_t c)
{
    return c >= 0xd800 && c <= 0xdfff;
}

/* The number of the \uXXXX that begins the text, or -1. */
static int read_unit(struct slice text)
{
    if (text.n < 6 || text.at[0] != '\\' || text.at[1] != 'u') return -1;
    int high = hex_byte(text.at + 2), low = hex_byte(text.at + 4);
    return high < 0 || low < 0 ? -1 : high << 8 | low;
}

/* Of the letters that follow a backslash. */
static const uint8_t meanings[256] = { ['"'] = '"',  ['\\'] = '\\', ['/'] = '/',  ['b'] = '\b',
                                       ['f'] = '\f', ['n'] = '\n',  ['r'] = '\r', ['t'] = '\t' };

size_t json_scan_escape(struct slice text, uint32_t *code_point)
{
    *code_point = text.n >= 2 && text.at[0] == '\\' ? meanings[text.at[1]] : 0;
    if (*code_point != 0) return 2;
    int first = read_unit(text);
    if (first < 0) return 0;
    int second = first >= 0xd800 && first < 0xdc00 ? read_unit(slice_after(text, 6)) : -1;
    bool is_pair = second >= 0xdc00 && second <= 0xdfff;
    *code_point =
        (uint32_t)(is_pair ? 0x10000 + ((first & 0x3ff) << 10 | (second & 0x3ff)) : first);
    return is_pair ? 12 : 6;
}

struct slice json_scan_unescape(struct slice text, uint8_t *out)
{
    uint8_t *to = out;
    for (const uint8_t *at = text.at, *end = at + text.n; at < end;) {
        if (*at != '\\') {
            *to++ = *at++;
        } else if (at + 1 < end && meanings[at[1]] != 0) {
            *to++ = meanings[at[1]];
            at += 2;
        } else {
            uint32_t c;
            size_t n = json_scan_escape(between(at, end), &c);
            if (is_surrogate(c))
                to = mempcpy(to, (uint8_t[]){ 0xed, 0x80 | (c >> 6 & 0x3f), 0x80 | (c & 0x3f) }, 3);
            else
                to += utf8_encode(n > 0 ? c : '\\', to);
            at += n > 0 ? n : 1;
        }
    }
    return between(out, to);
}

/* Whether a character is better shown as an escape: it is a control character or a lone surrogate,
 * ends a line, or changes the direction of the text. The console's json.js has the same rule. */
static bool stays_escaped(uint32_t c)
{
    return c < ' ' || (c >= 0x7f && c <= 0x9f) || (c >= 0x2028 && c <= 0x202e) ||
           (c >= 0x2066 && c <= 0x2069) || is_surrogate(c);
}

/* ---- checking ---- */

struct scanner {
    const uint8_t *at, *end;
    const uint8_t *uncopied; /* the input from here to `at` is still to be copied to `to` */
    uint8_t *to;
    struct json_scan *scan;
    bool is_too_deep;
};

static bool take(struct scanner *s, char c)
{
    if (s->at == s->end || *s->at != (uint8_t)c) return false;
    s->at++;
    return true;
}

static void copy(struct scanner *s)
{
    if (s->to != NULL) s->to = mempcpy(s->to, s->uncopied, (size_t)(s->at - s->uncopied));
}

static inline void skip_space(struct scanner *s)
{
    if (s->at == s->end || *s->at > ' ') return;
    copy(s);
    while (s->at < s->end && is_space(*s->at)) s->at++;
    s->uncopied = s->at;
}

static bool scan_digits(struct scanner *s)
{
    const uint8_t *begin = s->at;
    while (s->at < s->end && *s->at >= '0' && *s->at <= '9') s->at++;
    return s->at > begin;
}

static bool scan_number(struct scanner *s)
{
    take(s, '-');
    if ((!take(s, '0') && !scan_digits(s)) || (take(s, '.') && !scan_digits(s))) return false;
    if (!take(s, 'e') && !take(s, 'E')) return true;
    if (!take(s, '+')) take(s, '-');
    return scan_digits(s);
}

static bool scan_word(struct scanner *s, const char *word)
{
    while (*word != '\0' && take(s, *word)) word++;
    return *word == '\0';
}

static size_t scan_escape(struct scanner *s, bool is_name)
{
    if (s->at + 1 < s->end && meanings[s->at[1]] != 0 && s->at[1] != '/') return 2;
    uint32_t c;
    size_t n = json_scan_escape(between(s->at, s->end), &c);
    if (is_surrogate(c) || (is_name && c == 0)) s->scan->is_unportable = true;
    if (n > 0 && s->scan->unescapes && !stays_escaped(c)) {
        copy(s);
        if (c == '"' || c == '\\') *s->to++ = '\\';
        s->to += utf8_encode(c, s->to);
        s->uncopied = s->at + n;
    }
    return n;
}

static bool scan_string(struct scanner *s, bool is_name)
{
    if (!take(s, '"')) return false;
    for (size_t n = 1; n > 0; s->at += n) {
        const uint8_t *at = s->at, *end = s->end;
        while (at < end && (int8_t)*at >= ' ' && *at != '"' && *at != '\\') at++;
        s->at = at;
        while (at < end && *at >= 0x80) at++;
        if (at > s->at)
            n = utf8_valid_bytes(between(s->at, at));
        else
            n = at < end && *at == '\\' ? scan_escape(s, is_name) : 0;
    }
    return take(s, '"');
}

static bool scan_value(struct scanner *s, int depth);

/* Scans an object or an array, from its opening bracket. */
static bool scan_members(struct scanner *s, char closing, int depth)
{
    s->is_too_deep = depth == s->scan->depth_max;
    if (s->is_too_deep) return false;
    s->at++;
    skip_space(s);
    if (take(s, closing)) return true;
    do {
        if (closing == '}') {
            skip_space(s);
            if (!scan_string(s, true)) return false;
            skip_space(s);
            if (!take(s, ':')) return false;
        }
        if (!scan_value(s, depth + 1)) return false;
        skip_space(s);
    } while (take(s, ','));
    return take(s, closing);
}

static bool scan_value(struct scanner *s, int depth)
{
    skip_space(s);
    switch (s->at < s->end ? *s->at : '\0') {
    case '{': return scan_members(s, '}', depth);
    case '[': return scan_members(s, ']', depth);
    case '"': return scan_string(s, false);
    case 't': return scan_word(s, "true");
    case 'f': return scan_word(s, "false");
    case 'n': return scan_word(s, "null");
    default: return scan_number(s);
    }
}

enum json_verdict json_scan(struct slice text, struct json_scan *scan)
{
    if (text.n == 0) return JSON_TRUNCATED;
    struct scanner s = {
        .at = text.at, .end = text.at + text.n, .uncopied = text.at, .to = scan->out, .scan = scan
    };
    bool is_value = scan_value(&s, 0);
    if (is_value) skip_space(&s);
    scan->position = (size_t)(s.at - text.at);
    if (s.at < s.end) return s.is_too_deep ? JSON_TOO_DEEP : JSON_UNEXPECTED_CHARACTER;
    copy(&s);
    scan->compact = between(scan->out, s.to);
    return is_value ? JSON_VALID : JSON_TRUNCATED;
}

/* ---- parts ---- */

size_t json_scan_string_bytes(struct slice text)
{
    const uint8_t *at = text.at, *end = text.at + text.n;
    for (ptrdiff_t escapes = 1; escapes % 2 == 1;) {
        at = memchr(at + 1, '"', (size_t)(end - at - 1));
        if (at == NULL) return text.n;
        for (escapes = 0; at[-1 - escapes] == '\\';) escapes++;
    }
    return (size_t)(at + 1 - text.at);
}

struct slice json_scan_next(struct slice *rest)
{
    if (rest->n < 2 || rest->at[0] == ']' || rest->at[0] == '}') return SLICE_NULL;
    const uint8_t *begin = rest->at + 1, *at = begin, *end = rest->at + rest->n;
    for (ptrdiff_t depth = 0; at < end; at++) {
        if (*at == '"')
            at += json_scan_string_bytes(between(at, end)) - 1;
        else if (*at == '[' || *at == '{')
            depth++;
        else if (*at == ']' || *at == '}' ? depth-- == 0 : depth == 0 && (*at == ',' || *at == ':'))
            break;
    }
    while (begin < at && is_space(*begin)) begin++;
    if (at == end || (begin == at && rest->at[0] == ',')) return SLICE_NULL;
    *rest = between(at, end);
    while (begin < at && is_space(at[-1])) at--;
    return begin < at ? between(begin, at) : SLICE_NULL;
}

struct json_extent json_scan_extent(struct slice text)
{
    struct json_extent extent = { .values = 1 };
    ptrdiff_t depth = 0;
    for (size_t i = 0; i < text.n; i++) {
        uint8_t c = text.at[i];
        if (c == '"') {
            i += json_scan_string_bytes(slice_after(text, i)) - 1;
        } else if (c == '[' || c == '{') {
            extent.values++;
            if (++depth > extent.depth) extent.depth = depth;
        } else if (c == ']' || c == '}') {
            depth--;
        } else {
            extent.values += c == ',';
        }
    }
    return extent;
}
