#include "controller/cli/records/partitioner.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/hex.h"

void line_split(struct slice line, struct slice separator, struct slice *key, struct slice *value)
{
    size_t n = separator.n;
    const uint8_t *at = n > 0 ? memmem(line.at, line.n, separator.at, n) : NULL;
    *key = at != NULL ? slice_of(line.at, (size_t)(at - line.at)) : SLICE_NULL;
    *value = at != NULL ? slice_of(at + n, line.n - key->n - n) : line;
}

size_t separator_unescape(const char *text, uint8_t *out)
{
    static const char letters[] = "tnr0\\", bytes[] = { '\t', '\n', '\r', '\0', '\\' };
    size_t n = 0;
    while (*text != '\0') {
        bool is_escape = text[0] == '\\' && text[1] != '\0';
        const char *letter = is_escape ? strchr(letters, text[1]) : NULL;
        if (letter != NULL) {
            out[n++] = (uint8_t)bytes[letter - letters];
            text += 2;
        } else if (is_escape && text[1] == 'x' && hex_byte(text + 2) >= 0) {
            out[n++] = (uint8_t)hex_byte(text + 2);
            text += 4;
        } else {
            out[n++] = (uint8_t)*text++;
        }
    }
    return n;
}

struct slice line_strip(struct slice line)
{
    /* Concatenated files have a byte order mark in the middle, so every line is checked. */
    if (line.n >= 3 && memcmp(line.at, "\xef\xbb\xbf", 3) == 0)
        line = slice_of(line.at + 3, line.n - 3);
    if (line.n > 0 && line.at[line.n - 1] == '\r') line.n--;
    return line;
}
