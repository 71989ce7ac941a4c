#include "broker/group/core/group_id.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/base/siphash.h"

enum { LABEL_BYTES_MAX = 249 };

/* One character of UTF-8, as Java reads it; what is none is one character for each byte. */
static uint32_t next_character(struct slice text, size_t *at)
{
    static const uint32_t smallest[] = { 0, 0, 0x80, 0x800, 0x10000 };
    uint8_t first = text.at[(*at)++];
    size_t n = first < 0x80 ? 1 : first < 0xc2 ? 0 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
    if (n == 1) return first;
    if (n == 0 || first > 0xf4 || text.n - *at < n - 1) return 0xfffd;
    uint32_t c = first & (0x7fu >> n);
    for (size_t i = 0; i < n - 1; i++) {
        if ((text.at[*at + i] & 0xc0) != 0x80) return 0xfffd;
        c = c << 6 | (text.at[*at + i] & 0x3fu);
    }
    if (c < smallest[n] || c > 0x10ffff || (c >= 0xd800 && c < 0xe000)) return 0xfffd;
    *at += n - 1;
    return c;
}

/* Java hashes UTF-16 code units. */
uint32_t group_id_java_hash(struct slice id)
{
    uint32_t hash = 0;
    for (size_t at = 0; at < id.n;) {
        uint32_t c = next_character(id, &at);
        if (c >= 0x10000) {
            hash = 31 * hash + (0xd800 + ((c - 0x10000) >> 10));
            c = 0xdc00 + ((c - 0x10000) & 0x3ff);
        }
        hash = 31 * hash + c;
    }
    return hash;
}

static bool needs_escape(struct slice id, size_t start, size_t end, uint32_t character)
{
    bool is_invalid = character == 0xfffd && end - start == 1;
    bool is_control = character < ' ' || (character >= 0x7f && character < 0xa0);
    return is_invalid || is_control || (character == '\\' && end < id.n && id.at[end] == 'x');
}

void group_id_label(struct slice id, char out[GROUP_ID_LABEL_SIZE])
{
    size_t n = 0, end = 0;
    while (end < id.n && n < LABEL_BYTES_MAX) {
        size_t start = end;
        uint32_t character = next_character(id, &end);
        bool is_escaped = needs_escape(id, start, end, character);
        for (size_t i = start; i < end; i++) {
            if (is_escaped)
                n += (size_t)snprintf(out + n, GROUP_ID_LABEL_SIZE - n, "\\x%02x", id.at[i]);
            else
                out[n++] = (char)id.at[i];
        }
    }
    out[n] = '\0';
    /* The key is fixed, because a series must keep its name across brokers and restarts. */
    if (end < id.n)
        snprintf(out + n, GROUP_ID_LABEL_SIZE - n, "...%016" PRIx64,
                 siphash(&(struct siphash_secret){ 0 }, id).low);
}
