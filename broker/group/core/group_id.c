#include "broker/group/core/group_id.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/base/java_hash.h"
#include "common/base/siphash.h"

enum { LABEL_BYTES_MAX = 249 };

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
        uint32_t character = java_next_character(id, &end);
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
