#include "common/base/log_history.h"

#include <stdlib.h>

#include "common/base/assert.h"

void log_history_add(struct log_history *h, struct slice line)
{
    if (h->ring == NULL) h->ring = malloc(LOG_HISTORY_BYTES);
    ASSERT(h->ring != NULL);
    for (size_t i = 0; i < line.n; i++)
        h->ring[h->written_bytes++ % LOG_HISTORY_BYTES] = (char)line.at[i];
}

char *log_history_text(const struct log_history *h)
{
    uint64_t position = 0;
    if (h->written_bytes > LOG_HISTORY_BYTES) { /* the oldest line may have lost its start */
        position = h->written_bytes - LOG_HISTORY_BYTES;
        while (position < h->written_bytes - 1 && h->ring[position % LOG_HISTORY_BYTES] != '\n')
            position++;
        position++;
    }
    char *text = malloc(h->written_bytes - position + 1), *to = text;
    ASSERT(text != NULL);
    while (position < h->written_bytes) *to++ = h->ring[position++ % LOG_HISTORY_BYTES];
    *to = '\0';
    return text;
}

void log_history_close(struct log_history *h)
{
    free(h->ring);
    *h = (struct log_history){ 0 };
}
