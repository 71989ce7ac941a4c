/* Arrays from malloc that grow and shrink, for the share modules. Any thread. */
#ifndef FLOTILLA_BROKER_SHARE_SHARE_ARRAY_H
#define FLOTILLA_BROKER_SHARE_SHARE_ARRAY_H

#include "proto/gen/share_log.h"

/* Returns the array, moved if need be, with room for n elements and not much more. The first n
 * elements are kept. */
void *share_array_fit(void *at, size_t *capacity, size_t n, size_t element_bytes);

/* All zeros is empty. The owner frees `at`. */
struct share_ranges {
    struct share_range *at;
    size_t n, capacity;
};

/* Extends the last range instead if the new one continues it in the same state. */
void share_ranges_append(struct share_ranges *ranges, struct share_range range);

#endif
