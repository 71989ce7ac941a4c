/* Sizes and durations as people write them: "64MiB", "10 GB", "1.5h", "7 days", "1h30m".
 *
 * The functions are pure. They take no sign and no leading zero, because YAML 1.1 reads 010 as 8.
 * On false, *why completes a sentence that begins with the text ("has an unknown unit"). */
#ifndef FLOTILLA_CONFIG_QUANTITY_H
#define FLOTILLA_CONFIG_QUANTITY_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/slice.h"

enum quantity_kind {
    QUANTITY_COUNT,       /* no unit */
    QUANTITY_BYTES,       /* a plain number is bytes; kB is 1000 bytes and KiB is 1024 */
    QUANTITY_DURATION,    /* in milliseconds; only 0 may be written without a unit */
    QUANTITY_DURATION_MS, /* the same, but a plain number is milliseconds */
};

bool quantity_parse(enum quantity_kind kind, struct slice text, int64_t *out, const char **why);

/* The value in the largest unit that divides it. quantity_parse reads it back, unless it is -1. */
void quantity_format(enum quantity_kind kind, int64_t value, char *out, size_t size);

#endif
