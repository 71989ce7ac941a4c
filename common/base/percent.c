#include "common/base/percent.h"

#include <ctype.h>
#include <stdio.h>

#include "common/base/hex.h"

char *percent_encode(struct slice bytes, enum percent_part part, char *out)
{
    struct slice kept = slice_of_text(part == PERCENT_PATH ? "-._~/" : "-._~");
    for (size_t i = 0; i < bytes.n; i++) {
        uint8_t c = bytes.at[i];
        if ((c < 0x80 && isalnum(c)) || slice_contains(kept, (char)c))
            *out++ = (char)c;
        else
            out += snprintf(out, sizeof "%00", "%%%02X", c);
    }
    *out = '\0';
    return out;
}

/* Returns -1 unless an escape begins at `i`. */
static int escaped_byte(struct slice text, size_t i)
{
    return text.at[i] == '%' && text.n - i >= 3 ? hex_byte(text.at + i + 1) : -1;
}

struct slice percent_decode(struct slice text, enum percent_part part, char *out)
{
    size_t n = 0;
    for (size_t i = 0; i < text.n;) {
        int escaped = escaped_byte(text, i);
        int plain = part == PERCENT_FORM && text.at[i] == '+' ? ' ' : text.at[i];
        out[n++] = (char)(escaped >= 0 ? escaped : plain);
        i += escaped >= 0 ? 3 : 1;
    }
    out[n] = '\0';
    return slice_of(out, n);
}

bool percent_is_valid(struct slice text)
{
    for (size_t i = 0; i < text.n; i++)
        if (text.at[i] == '%' && escaped_byte(text, i) < 0) return false;
    return true;
}
