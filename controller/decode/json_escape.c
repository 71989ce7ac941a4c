#include "controller/decode/json_escape.h"

#include "common/base/hex.h"

enum { UNIT_BYTES = 6, PAIR_BYTES = 12 };
enum { HIGH_SURROGATE = 0xd800, LOW_SURROGATE = 0xdc00, SURROGATES_END = 0xe000 };

static bool read_unit(struct slice text, size_t position, uint32_t *unit)
{
    if (text.n < position + UNIT_BYTES || memcmp(text.at + position, "\\u", 2) != 0) return false;
    *unit = 0;
    for (size_t i = 2; i < UNIT_BYTES; i++) {
        int digit = hex_digit(text.at[position + i]);
        if (digit < 0) return false;
        *unit = *unit << 4 | (uint32_t)digit;
    }
    return true;
}

size_t json_escape_read(struct slice text, uint32_t *code_point)
{
    static const char letters[] = "\"\\/bfnrt", meanings[] = "\"\\/\b\f\n\r\t";
    if (text.n < 2 || text.at[0] != '\\') return 0;
    const char *letter = memchr(letters, text.at[1], sizeof letters - 1);
    if (letter != NULL) {
        *code_point = (uint8_t)meanings[letter - letters];
        return 2;
    }
    uint32_t low;
    if (!read_unit(text, 0, code_point)) return 0;
    if (*code_point >> 10 != HIGH_SURROGATE >> 10 || !read_unit(text, UNIT_BYTES, &low) ||
        low >> 10 != LOW_SURROGATE >> 10)
        return UNIT_BYTES;
    *code_point = 0x10000 + ((*code_point & 0x3ff) << 10 | (low & 0x3ff));
    return PAIR_BYTES;
}

bool json_escape_is_kept(uint32_t code_point)
{
    static const struct {
        uint32_t first, last;
    } kept[] = {
        { 0, 0x1f },
        { 0x7f, 0x9f },
        { 0x2028, 0x202e },
        { 0x2066, 0x2069 },
        { HIGH_SURROGATE, SURROGATES_END - 1 },
    };
    for (size_t i = 0; i < sizeof kept / sizeof *kept; i++)
        if (code_point >= kept[i].first && code_point <= kept[i].last) return true;
    return false;
}

void json_escape_print_utf8(uint32_t code_point, struct printer *out)
{
    static const uint8_t lead[] = { 0x00, 0xc0, 0xe0, 0xf0 };
    int more = (code_point >= 0x80) + (code_point >= 0x800) + (code_point >= 0x10000);
    uint8_t bytes[4] = { (uint8_t)(lead[more] | code_point >> 6 * more) };
    size_t n = 1;
    while (more-- > 0) bytes[n++] = (uint8_t)(0x80 | (code_point >> 6 * more & 0x3f));
    print_raw(out, slice_of(bytes, n));
}

struct slice json_unescape(struct slice text, struct printer *scratch)
{
    const uint8_t *escape = text.n > 0 ? memchr(text.at, '\\', text.n) : NULL;
    if (escape == NULL) return text;
    const uint8_t *at = text.at, *end = text.at + text.n;
    printer_reset(scratch, text.n);
    for (; escape != NULL; escape = memchr(at, '\\', (size_t)(end - at))) {
        uint32_t code_point;
        size_t n = json_escape_read(slice_of(escape, (size_t)(end - escape)), &code_point);
        print_raw(scratch, slice_of(at, (size_t)(escape - at)));
        json_escape_print_utf8(n > 0 ? code_point : '\\', scratch);
        at = escape + (n > 0 ? n : 1);
    }
    print_raw(scratch, slice_of(at, (size_t)(end - at)));
    return printer_text(scratch);
}
