#include "common/base/text_encoding.h"

#include "common/base/assert.h"

enum { HIGH_SURROGATE = 0xd800, LOW_SURROGATE = 0xdc00, SURROGATE_MASK = 0xfc00 };

static bool begins_with(struct slice text, const char *mark, size_t n)
{
    return text.n >= n && memcmp(text.at, mark, n) == 0;
}

enum text_encoding text_encoding_declared(struct slice head)
{
    if (begins_with(head, "\xff\xfe\0\0", 4) || begins_with(head, "\0\0\xfe\xff", 4))
        return TEXT_UTF32;
    if (begins_with(head, "\xff\xfe", 2)) return TEXT_UTF16LE;
    return begins_with(head, "\xfe\xff", 2) ? TEXT_UTF16BE : TEXT_UTF8;
}

static bool is_ascii_text(uint8_t c)
{
    return (c >= ' ' && c <= '~') || c == '\t' || c == '\n' || c == '\r';
}

enum text_encoding text_encoding_guessed(struct slice head)
{
    enum text_encoding declared = text_encoding_declared(head);
    const uint8_t *b = head.at;
    if (declared != TEXT_UTF8 || head.n < 4) return declared;
    if (is_ascii_text(b[0]) && b[1] == 0 && is_ascii_text(b[2]) && b[3] == 0) return TEXT_UTF16LE;
    if (b[0] == 0 && is_ascii_text(b[1]) && b[2] == 0 && is_ascii_text(b[3])) return TEXT_UTF16BE;
    return TEXT_UTF8;
}

static uint32_t unit_at(enum text_encoding encoding, const uint8_t *at)
{
    return encoding == TEXT_UTF16LE ? at[0] | (uint32_t)at[1] << 8 : at[1] | (uint32_t)at[0] << 8;
}

static size_t put_utf8(uint32_t c, uint8_t *out)
{
    static const uint8_t lead[] = { 0, 0x00, 0xc0, 0xe0, 0xf0 };
    size_t n = 1 + (size_t)(c >= 0x80) + (size_t)(c >= 0x800) + (size_t)(c >= 0x10000);
    for (size_t i = n - 1; i > 0; i--, c >>= 6) out[i] = (uint8_t)(0x80 | (c & 0x3f));
    out[0] = (uint8_t)(lead[n] | c);
    return n;
}

bool text_utf16_to_utf8(enum text_encoding from, struct slice *in, uint8_t *out, size_t *out_bytes)
{
    ASSERT(from == TEXT_UTF16LE || from == TEXT_UTF16BE);
    *out_bytes = 0;
    while (in->n >= 2) {
        uint32_t c = unit_at(from, in->at);
        size_t taken = 2;
        if ((c & SURROGATE_MASK) == LOW_SURROGATE) return false;
        if ((c & SURROGATE_MASK) == HIGH_SURROGATE) {
            if (in->n < 4) break;
            uint32_t low = unit_at(from, in->at + 2);
            if ((low & SURROGATE_MASK) != LOW_SURROGATE) return false;
            c = 0x10000 + ((c - HIGH_SURROGATE) << 10) + (low - LOW_SURROGATE);
            taken = 4;
        }
        *out_bytes += put_utf8(c, out + *out_bytes);
        *in = slice_of(in->at + taken, in->n - taken);
    }
    return true;
}
