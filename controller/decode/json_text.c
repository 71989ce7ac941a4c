#include "controller/decode/json_text.h"

#include "common/base/utf8.h"
#include "controller/decode/json_escape.h"
#include "controller/decode/limits.h"

struct scanner {
    const uint8_t *at, *end;
    const uint8_t *unprinted; /* the input from here to `at` is still to be printed */
    struct printer *out;
    bool is_too_deep;
};

static bool next_is_one_of(const struct scanner *s, const char *set)
{
    return s->at < s->end && *s->at != '\0' && strchr(set, *s->at) != NULL;
}

static bool take(struct scanner *s, char c)
{
    if (s->at == s->end || *s->at != (uint8_t)c) return false;
    s->at++;
    return true;
}

static void flush(struct scanner *s)
{
    print_raw(s->out, slice_of(s->unprinted, (size_t)(s->at - s->unprinted)));
}

static void skip_space(struct scanner *s)
{
    if (s->at == s->end || *s->at > ' ') return;
    flush(s);
    while (next_is_one_of(s, " \t\r\n")) s->at++;
    s->unprinted = s->at;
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
    if (!take(s, '0') && !scan_digits(s)) return false;
    if (take(s, '.') && !scan_digits(s)) return false;
    if (!take(s, 'e') && !take(s, 'E')) return true;
    if (!take(s, '+')) take(s, '-');
    return scan_digits(s);
}

static bool scan_escape(struct scanner *s)
{
    uint32_t code_point;
    size_t n = json_escape_read(slice_of(s->at, (size_t)(s->end - s->at)), &code_point);
    if (n > 0 && !json_escape_is_kept(code_point)) {
        flush(s);
        if (code_point == '"' || code_point == '\\') print_char(s->out, '\\');
        json_escape_print_utf8(code_point, s->out);
        s->unprinted = s->at + n;
    }
    s->at += n > 0 ? n : 1;
    return n > 0;
}

static bool scan_string(struct scanner *s)
{
    if (!take(s, '"')) return false;
    while (s->at < s->end && *s->at != '"') {
        if (*s->at == '\\') {
            if (!scan_escape(s)) return false;
            continue;
        }
        size_t n = *s->at < 0x80 ? 1 : utf8_char_bytes(slice_of(s->at, (size_t)(s->end - s->at)));
        if (n == 0 || *s->at < ' ') return false;
        s->at += n;
    }
    return take(s, '"');
}

static bool scan_word(struct scanner *s, const char *word)
{
    while (*word != '\0')
        if (!take(s, *word++)) return false;
    return true;
}

static bool scan_value(struct scanner *s, int depth);

/* Scans an object or an array, from its opening bracket. */
static bool scan_members(struct scanner *s, char closing, int depth)
{
    s->is_too_deep = depth == DECODE_DEPTH_MAX;
    if (s->is_too_deep) return false;
    s->at++;
    skip_space(s);
    if (take(s, closing)) return true;
    do {
        if (closing == '}') {
            skip_space(s);
            if (!scan_string(s)) return false;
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
    case '"': return scan_string(s);
    case 't': return scan_word(s, "true");
    case 'f': return scan_word(s, "false");
    case 'n': return scan_word(s, "null");
    default: return scan_number(s);
    }
}

bool json_text_compact(struct slice text, struct printer *out, struct err *err)
{
    struct scanner s = { .at = text.at, .end = text.at + text.n, .unprinted = text.at, .out = out };
    bool is_value = scan_value(&s, 0);
    if (is_value) skip_space(&s);
    if (is_value && s.at == s.end) {
        flush(&s);
        return printer_check(out, err);
    }
    if (s.is_too_deep)
        err_set(err, "the JSON nests deeper than %d levels", DECODE_DEPTH_MAX);
    else if (s.at == s.end)
        err_set(err, "not valid JSON: it ends too early");
    else
        err_set(err, "not valid JSON: unexpected character at byte %td", s.at - text.at);
    return false;
}
