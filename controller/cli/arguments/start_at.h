/* start_at -- where consume begins: --from, understood. Pure. */
#ifndef FLOTILLA_CLI_START_AT_H
#define FLOTILLA_CLI_START_AT_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/err.h"

enum start_at_kind {
    START_AT_BEGINNING,
    START_AT_END,
    START_AT_OFFSET,
    START_AT_LAST,
    START_AT_TIME
};

struct start_at {
    enum start_at_kind kind;
    int64_t number;      /* offset, count, milliseconds since 1970 */
    const char *warning; /* continues a sentence that begins with the text; NULL if there is none */
};

/* The help of an option that start_at_parse reads. */
#define START_AT_HELP                                                                              \
    "beginning (or earliest), end (or latest), an offset, -N for the last N records of each "      \
    "partition, or the first record at or after a time: -1h for an hour ago, "                     \
    "2026-01-31T12:00:00Z (UTC unless a zone is given), or @MILLISECONDS since 1970. "             \
    "Default: beginning"

bool start_at_parse(const char *text, int64_t now_ms, struct start_at *out, struct err *err);
/* In a log from `first` to before `end`; `at_time` is the offset that belongs to the time. What it
 * answers may be outside of the log: an offset is taken as it is. */
int64_t start_at_offset(const struct start_at *s, int64_t first, int64_t end, int64_t at_time);

#endif
