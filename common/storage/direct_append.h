/* Appends bulk data to a segment without filling the page cache.
 *
 * Only whole blocks are written directly. The partial blocks at both ends go through the page cache,
 * so the file gets exactly the bytes and the length that env_file_writev would give it, and still
 * needs a sync. Blocking, for jobs. */
#ifndef FLOTILLA_STORAGE_DIRECT_APPEND_H
#define FLOTILLA_STORAGE_DIRECT_APPEND_H

#include "common/env/env.h"

/* The aligned memory that the data is copied through. Zeroed at first; for one job at a time. */
struct direct_buffer {
    uint8_t *bytes;
};

void direct_buffer_close(struct direct_buffer *b);

/* Results as of env_file_writev, which a small append is passed to. */
enum status direct_append(struct direct_buffer *b, struct env_file *file,
                          const struct slice *pieces, size_t count, uint64_t position);

#endif
