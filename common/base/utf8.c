#include "common/base/utf8.h"

#include <unicase.h>
#include <unictype.h>
#include <uninorm.h>
#include <unistr.h>

size_t utf8_decode(struct slice text, uint32_t *code_point)
{
    *code_point = text.at[0];
    if (*code_point < 0x80) return 1;
    int n = u8_mbtoucr(code_point, text.at, text.n);
    return n > 0 ? (size_t)n : 0;
}

size_t utf8_encode(uint32_t code_point, uint8_t out[UTF8_BYTES_MAX])
{
    int n = u8_uctomb(out, code_point, UTF8_BYTES_MAX);
    return n > 0 ? (size_t)n : 0;
}

size_t utf8_char_bytes(struct slice text)
{
    uint32_t c;
    return utf8_decode(text, &c);
}

size_t utf8_printable_bytes(struct slice text)
{
    uint32_t c;
    size_t n = utf8_decode(text, &c);
    return c < ' ' || (c >= 0x7f && c < 0xa0) ? 0 : n;
}

size_t utf8_valid_bytes(struct slice text)
{
    size_t ascii_n = 0; /* u8_check would take these one at a time */
    for (uint64_t word; text.n - ascii_n >= sizeof word; ascii_n += sizeof word) {
        memcpy(&word, text.at + ascii_n, sizeof word);
        if ((word & UINT64_C(0x8080808080808080)) != 0) break;
    }
    const uint8_t *malformed =
        text.n > ascii_n ? u8_check(text.at + ascii_n, text.n - ascii_n) : NULL;
    return malformed != NULL ? (size_t)(malformed - text.at) : text.n;
}

bool utf8_is_printable(struct slice text)
{
    for (size_t n; text.n > 0; text = slice_after(text, n)) {
        n = utf8_printable_bytes(text);
        if (n == 0) return false;
    }
    return true;
}

bool utf8_begins_with_alphanumeric(struct slice text)
{
    uint32_t c;
    return utf8_decode(text, &c) > 0 && uc_is_alnum(c);
}

size_t utf8_length(struct slice text)
{
    return u8_mbsnlen(text.at, text.n);
}

struct slice utf8_shorten(struct slice text, size_t bytes_max)
{
    if (text.n <= bytes_max) return text;
    size_t n = bytes_max;
    while (n > 0 && bytes_max - n < UTF8_BYTES_MAX - 1 && (text.at[n] & 0xc0) == 0x80) n--;
    return slice_of(text.at, n);
}

static uint32_t take_in_small_letters(struct slice *text)
{
    uint32_t c = text->at[0];
    size_t n = c < 0x80 ? 0 : utf8_char_bytes(*text);
    if (n > 0) utf8_decode(*text, &c);
    *text = slice_after(*text, n > 0 ? n : 1);
    if (n == 0) return c >= 'A' && c <= 'Z' ? c + ('a' - 'A') : c;
    /* Some capitals have two small forms, such as Greek's sigma. */
    return uc_tolower(uc_toupper(c));
}

uint32_t utf8_take_folded(struct slice *text)
{
    uint32_t c = take_in_small_letters(text);
    /* No combining mark begins with a smaller byte. */
    for (struct slice rest = *text; rest.n > 0 && rest.at[0] >= 0xcc; *text = rest) {
        uint32_t composed = uc_composition(c, take_in_small_letters(&rest));
        if (composed == 0) break;
        c = composed;
    }
    return c;
}
