/* iconv would load glibc's gconv modules, which programs that carry their own glibc do not find. */
#include "common/base/text_encoding.h"

#include <unistr.h>

#include "common/base/utf8.h"

/* Leaves the decoder as it is while `head` may be the start of a longer mark. */
static void read_mark(struct text_decoder *d, struct slice head, bool is_last)
{
    static const struct {
        char bytes[5];
        struct text_decoder declared;
    } marks[] = { { "\xff\xfe\0\0", { 4, false } },
                  { "\0\0\xfe\xff", { 4, true } },
                  { "\xff\xfe", { 2, false } },
                  { "\xfe\xff", { 2, true } } };
    for (size_t i = 0; i < sizeof marks / sizeof *marks && d->unit_bytes == 0; i++) {
        struct slice mark = slice_of(marks[i].bytes, marks[i].declared.unit_bytes);
        if (slice_starts_with(head, mark))
            *d = marks[i].declared;
        else if (!is_last && slice_starts_with(mark, head))
            return;
    }
    if (d->unit_bytes == 0) d->unit_bytes = 1;
}

static uint32_t unit_at(const struct text_decoder *d, const uint8_t *at)
{
    uint32_t unit = 0;
    for (size_t i = 0; i < d->unit_bytes; i++)
        unit = unit << 8 | at[d->is_big_endian ? i : d->unit_bytes - 1 - i];
    return unit;
}

bool text_decode(struct text_decoder *d, struct slice *in, bool is_last, uint8_t *out,
                 size_t *out_bytes)
{
    read_mark(d, *in, is_last);
    if (d->unit_bytes == 1 && in->n > 0) {
        memcpy(out + *out_bytes, in->at, in->n);
        *out_bytes += slice_take(in, in->n).n;
    }
    while (d->unit_bytes > 1 && in->n >= d->unit_bytes) {
        uint32_t c = unit_at(d, in->at);
        uint16_t pair[2] = { (uint16_t)c };
        size_t present = d->unit_bytes == 2 && in->n >= 4 ? 2 : 1;
        if (present == 2) pair[1] = (uint16_t)unit_at(d, in->at + 2);
        int units = d->unit_bytes == 2 ? u16_mbtoucr(&c, pair, present) : 1;
        if (units == -2) break; /* the rest of the pair has yet to come */
        size_t n = units > 0 ? utf8_encode(c, out + *out_bytes) : 0;
        if (n == 0) return false;
        *out_bytes += n;
        slice_take(in, (size_t)units * d->unit_bytes);
    }
    return !is_last || in->n == 0;
}

static bool is_ascii_text(uint8_t c)
{
    return (c >= ' ' && c <= '~') || c == '\t' || c == '\n' || c == '\r';
}

bool text_lacks_utf16_mark(struct slice head)
{
    if (head.n < 4) return false;
    const uint8_t *b = head.at;
    size_t low = b[0] == 0;
    return is_ascii_text(b[low]) && is_ascii_text(b[low + 2]) && b[1 - low] == 0 && b[3 - low] == 0;
}
