#include "controller/cli/format/escape.h"

#include <ctype.h>
#include <wchar.h>

#include "common/base/text.h"

locale_t escape_utf8_begin(struct slice text)
{
    size_t ascii_bytes = 0;
    while (ascii_bytes < text.n && text.at[ascii_bytes] < 0x80) ascii_bytes++;
    if (ascii_bytes == text.n) return (locale_t)0;
    /* Without this locale only ASCII is printable, and everything else is escaped. */
    locale_t utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0);
    return utf8 != (locale_t)0 ? uselocale(utf8) : (locale_t)0;
}

void escape_utf8_end(locale_t previous)
{
    if (previous != (locale_t)0) freelocale(uselocale(previous));
}

/* Direction marks and overrides, and invisible characters that make two names look alike. */
static bool is_deceptive(wchar_t c)
{
    return c == 0x061c || c == 0x200b || c == 0x200e || c == 0x200f ||
           (c >= 0x2028 && c <= 0x202e) || (c >= 0x2060 && c <= 0x2069) || c == 0xfeff;
}

/* The size of the printable character at `position`, or 0 if there is none. */
static size_t printable_size(struct slice text, size_t position)
{
    mbstate_t state = { 0 };
    wchar_t c = 0;
    if (text.at[position] < 0x80) return text.at[position] >= ' ' && text.at[position] != 0x7f;
    size_t n = mbrtowc(&c, (const char *)text.at + position, text.n - position, &state);
    return n <= 4 && wcwidth(c) >= 0 && !is_deceptive(c) ? n : 0;
}

enum style { STYLE_LINE, STYLE_LINES, STYLE_QUOTED };

static char *escape(struct slice text, enum style style)
{
    struct text out = { 0 };
    locale_t previous = escape_utf8_begin(text);
    size_t copied = 0;
    if (style == STYLE_QUOTED) text_add(&out, "$'");
    for (size_t at = 0; at < text.n;) {
        uint8_t byte = text.at[at];
        size_t n = style == STYLE_LINES && byte == '\n' ? 1 : printable_size(text, at);
        if (n > 0 && !(style == STYLE_QUOTED && (byte == '\\' || byte == '\''))) {
            at += n;
            continue;
        }
        text_add(&out, "%.*s\\x%02x", (int)(at - copied), (const char *)text.at + copied, byte);
        copied = ++at;
    }
    if (copied < text.n) text_append(&out, text.at + copied, text.n - copied);
    if (style == STYLE_QUOTED) text_add(&out, "'");
    escape_utf8_end(previous);
    return text_take(&out);
}

char *escape_line(struct slice text)
{
    return escape(text, STYLE_LINE);
}

char *escape_lines(struct slice text)
{
    return escape(text, STYLE_LINES);
}

char *escape_quote(struct slice name)
{
    return escape(name, STYLE_QUOTED);
}

char *escape_shell_word(struct slice word)
{
    bool is_plain = word.n > 0;
    for (size_t i = 0; is_plain && i < word.n; i++)
        is_plain =
            word.at[i] != '\0' && (isalnum(word.at[i]) || strchr("_-.,:=/@", word.at[i]) != NULL);
    if (is_plain) return escape_line(word);
    if (!escape_is_printable(word) || (word.n > 0 && memchr(word.at, '\'', word.n) != NULL))
        return escape_quote(word);
    struct text quoted = { 0 };
    text_add(&quoted, "'%.*s'", (int)word.n, word.n > 0 ? (const char *)word.at : "");
    return text_take(&quoted);
}

bool escape_looks_quoted(struct slice name)
{
    return name.n >= 3 && memcmp(name.at, "$'", 2) == 0 && name.at[name.n - 1] == '\'';
}

bool escape_is_printable(struct slice text)
{
    locale_t previous = escape_utf8_begin(text);
    size_t at = 0;
    for (size_t n = 1; at < text.n && n > 0; at += n) n = printable_size(text, at);
    escape_utf8_end(previous);
    return at == text.n;
}
