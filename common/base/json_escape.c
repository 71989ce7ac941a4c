#include "common/base/json_escape.h"

#include "common/base/utf8.h"

enum { ESCAPE_BYTES_MAX = 6, BLOCK_BYTES = 16, GATHERED_BYTES_MAX = 256 };

/* Returns the size of the escape. */
static size_t escape_of(uint8_t c, enum json_escape_style style, char out[ESCAPE_BYTES_MAX])
{
    static const char letters[256] = { ['"'] = '"',  ['\\'] = '\\', ['\b'] = 'b', ['\f'] = 'f',
                                       ['\n'] = 'n', ['\r'] = 'r',  ['\t'] = 't' };
    bool may_be_short = c >= ' ' || style == JSON_ESCAPE_JANSSON ||
                        (style == JSON_ESCAPE_RECORD && c != '\b' && c != '\f');
    out[0] = '\\';
    out[1] = letters[c];
    if (letters[c] != '\0' && may_be_short) return 2;
    unsigned unit = c < 0x80 || style == JSON_ESCAPE_AUDIT ? c : UTF8_REPLACEMENT;
    const char *digits = style == JSON_ESCAPE_JANSSON ? "0123456789ABCDEF" : "0123456789abcdef";
    out[1] = 'u';
    for (size_t i = ESCAPE_BYTES_MAX - 1; i > 1; i--, unit >>= 4) out[i] = digits[unit & 15];
    return ESCAPE_BYTES_MAX;
}

/* The size of the character from DEL upward that begins the text, or 0 if it needs an escape. */
static size_t unescaped_bytes(struct slice text, enum json_escape_style style)
{
    if (style == JSON_ESCAPE_AUDIT) return utf8_printable_bytes(text);
    return text.at[0] == 0x7f && style == JSON_ESCAPE_LOG ? 0 : utf8_char_bytes(text);
}

/* The `plain_n` bytes from the space upward are plain, except for two. */
static inline bool is_plain(uint8_t c, uint8_t plain_n)
{
    return ((uint8_t)(c - ' ') < plain_n) & (c != '"') & (c != '\\');
}

/* Compilers turn the loop over a block into a few vector instructions. */
static const uint8_t *skip_plain(const uint8_t *at, const uint8_t *end, uint8_t plain_n)
{
    for (; end - at >= BLOCK_BYTES && is_plain(*at, plain_n); at += BLOCK_BYTES) {
        uint8_t count = 0;
        for (size_t i = 0; i < BLOCK_BYTES; i++) count += is_plain(at[i], plain_n);
        if (count < BLOCK_BYTES) break;
    }
    while (at < end && is_plain(*at, plain_n)) at++;
    return at;
}

void json_escape(const void *text, size_t size_bytes, enum json_escape_style style,
                 void (*put)(void *arg, const void *bytes, size_t n), void *arg)
{
    if (size_bytes == 0) return;
    const uint8_t *begin = text, *end = begin + size_bytes;
    bool is_utf8 =
        style == JSON_ESCAPE_JANSSON ||
        (style == JSON_ESCAPE_RECORD && utf8_valid_bytes(slice_of(text, size_bytes)) == size_bytes);
    uint8_t plain_n = (is_utf8 ? 0x100 : 0x7f) - ' ';
    char gathered[GATHERED_BYTES_MAX]; /* escapes and the short runs between them */
    size_t gathered_n = 0;
    for (const uint8_t *at = begin; (at = skip_plain(at, end, plain_n)) < end;) {
        size_t n = *at >= 0x7f ? unescaped_bytes(slice_of(at, (size_t)(end - at)), style) : 0;
        at += n;
        if (n > 0) continue;
        size_t run_n = (size_t)(at - begin);
        if (gathered_n + run_n + ESCAPE_BYTES_MAX > sizeof gathered) {
            put(arg, gathered, gathered_n);
            put(arg, begin, run_n);
            gathered_n = 0;
        } else if (run_n > 0) {
            memcpy(gathered + gathered_n, begin, run_n);
            gathered_n += run_n;
        }
        gathered_n += escape_of(*at, style, gathered + gathered_n);
        begin = ++at;
    }
    if (gathered_n > 0) put(arg, gathered, gathered_n);
    put(arg, begin, (size_t)(end - begin));
}
