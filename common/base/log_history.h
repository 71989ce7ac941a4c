/* The most recent log lines of a process, kept in memory for support bundles. A zeroed struct is
 * empty. The owner serializes access. */
#ifndef FLOTILLA_BASE_LOG_HISTORY_H
#define FLOTILLA_BASE_LOG_HISTORY_H

#include <stdint.h>

#include "common/base/slice.h"

enum { LOG_HISTORY_BYTES = 512 << 10 };

struct log_history {
    char *ring; /* allocated with the first line */
    uint64_t written_bytes;
};

/* `line` ends with a line feed. The oldest lines make room for it. */
void log_history_add(struct log_history *h, struct slice line);
/* Whole lines, oldest first, from malloc. */
char *log_history_text(const struct log_history *h);
void log_history_close(struct log_history *h);

#endif
