#include "common/base/json_escape.h"

#include <stdio.h>

#include "common/base/utf8.h"

/* Returns the size of the escape. */
static size_t escape_of(uint8_t c, enum json_escape_style style, char out[8])
{
    static const char letters[256] = { ['"'] = '"',  ['\\'] = '\\', ['\b'] = 'b', ['\f'] = 'f',
                                       ['\n'] = 'n', ['\r'] = 'r',  ['\t'] = 't' };
    bool may_be_short = c >= ' ' || style == JSON_ESCAPE_JANSSON ||
                        (style == JSON_ESCAPE_RECORD && c != '\b' && c != '\f');
    out[0] = '\\';
    out[1] = letters[c];
    if (letters[c] != '\0' && may_be_short) return 2;
    unsigned unit = c < 0x80 || style == JSON_ESCAPE_AUDIT ? c : UTF8_REPLACEMENT;
    return (size_t)snprintf(out, 8, style == JSON_ESCAPE_JANSSON ? "\\u%04X" : "\\u%04x", unit);
}

/* The size of the character from DEL upward that begins the text, or 0 if it needs an escape. */
static size_t unescaped_bytes(struct slice text, enum json_escape_style style)
{
    if (style == JSON_ESCAPE_AUDIT) return utf8_printable_bytes(text);
    return text.at[0] == 0x7f && style == JSON_ESCAPE_LOG ? 0 : utf8_char_bytes(text);
}

void json_escape(const void *text, size_t size_bytes, enum json_escape_style style,
                 void (*put)(void *arg, const void *bytes, size_t n), void *arg)
{
    if (size_bytes == 0) return;
    const uint8_t *begin = text, *end = begin + size_bytes;
    uint8_t plain_n = (style == JSON_ESCAPE_JANSSON ? 0x100 : 0x7f) - ' ';
    for (const uint8_t *at = begin; at < end;) {
        while (at < end && (uint8_t)(*at - ' ') < plain_n && *at != '"' && *at != '\\') at++;
        if (at == end) break;
        size_t n = *at >= 0x7f ? unescaped_bytes(slice_of(at, (size_t)(end - at)), style) : 0;
        at += n;
        if (n > 0) continue;
        char escape[8];
        if (at > begin) put(arg, begin, (size_t)(at - begin));
        put(arg, escape, escape_of(*at, style, escape));
        begin = ++at;
    }
    put(arg, begin, (size_t)(end - begin));
}
