#include "controller/cli/commands/records/copied_text.h"

#include <ctype.h>

#include "common/base/assert.h"
#include "controller/decode/encode.h"

enum { BARE_HEX_DIGITS_MIN = 8 }; /* fewer are more likely a word or a number */

static bool is_one_of(uint8_t c, const char *set)
{
    return c != '\0' && strchr(set, c) != NULL;
}

/* The first byte from position `i` on that is not white space, or 0. */
static uint8_t next_visible(struct slice text, size_t i)
{
    while (i < text.n && isspace(text.at[i])) i++;
    return i < text.n ? text.at[i] : 0;
}

bool copied_text_is_json_list(struct slice text)
{
    bool has_separator = false;
    for (size_t i = 0; i < text.n; i++) {
        if (!isspace(text.at[i]) && !is_one_of(text.at[i], "[]{},.+-0123456789E true false null"))
            return false;
        has_separator |= is_one_of(text.at[i], "[]{},");
    }
    return has_separator;
}

struct slice copied_text_as_json(struct slice text, struct arena *a)
{
    const uint8_t *quote = memchr(text.at, '"', text.n);
    if (quote == NULL && !copied_text_is_json_list(text)) return SLICE_NULL;
    uint8_t *compact = arena_alloc(a, text.n);
    ASSERT(compact != NULL);
    /* The piece may begin inside a string, which its first quote then closes. */
    bool is_in_string =
        quote != NULL && is_one_of(next_visible(text, (size_t)(quote - text.at) + 1), ":,}]");
    bool is_escaped = false;
    size_t n = 0;
    for (size_t i = 0; i < text.n; i++) {
        uint8_t c = text.at[i];
        if (!is_in_string && isspace(c) &&
            (n == 0 || is_one_of(compact[n - 1], "{[:,") ||
             is_one_of(next_visible(text, i), ":,}]")))
            continue;
        if (c == '"' && !is_escaped) is_in_string = !is_in_string;
        is_escaped = c == '\\' && !is_escaped;
        compact[n++] = c;
    }
    return n < text.n ? slice_of(compact, n) : SLICE_NULL;
}

struct slice copied_text_as_bytes(struct slice text, struct arena *a)
{
    struct slice bytes;
    struct err ignored;
    bool is_marked = text.n > 3 && (text.at[1] == 'x' || text.at[2] == ' ');
    if (!is_marked && text.n < BARE_HEX_DIGITS_MIN) return SLICE_NULL;
    return encode_typed(FORMAT_HEX, text, a, &bytes, &ignored) && bytes.n > 0 ? bytes : SLICE_NULL;
}
