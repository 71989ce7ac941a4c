/* A set of log offsets, held as ranges.
 *
 * Plain data without effects. All zeros is the empty set. */
#ifndef FLOTILLA_BASE_OFFSET_SET_H
#define FLOTILLA_BASE_OFFSET_SET_H

#include "common/base/buf.h"

struct offset_set {
    struct offset_set_range {
        uint64_t first, end;
    } *at; /* ascending; none is empty, and no two touch */
    size_t n, capacity;
};

/* Leaves it empty. */
void offset_set_close(struct offset_set *s);
/* Adds [first, end), which may be empty. `first` is not below that of the set's last range. */
void offset_set_append(struct offset_set *s, uint64_t first, uint64_t end);
void offset_set_add_all(struct offset_set *s, const struct offset_set *other);
/* The offsets in [from, end) that the set lacks. The caller closes the result. */
struct offset_set offset_set_complement(const struct offset_set *s, uint64_t from, uint64_t end);

/* How many of its offsets are in [from, end). */
uint64_t offset_set_count(const struct offset_set *s, uint64_t from, uint64_t end);
bool offset_set_has(const struct offset_set *s, uint64_t offset);
/* The offset after its last one; 0 if it is empty. */
uint64_t offset_set_end(const struct offset_set *s);
/* The highest end below which the set has at most `count` offsets; UINT64_MAX if it has no more. */
uint64_t offset_set_end_of_first(const struct offset_set *s, uint64_t count);

/* The lowest ranges that fit into bytes_max, without the offsets from `end` on; NULL if there are none.
 * Each range is two unsigned LEB128 numbers: the distance from the previous end, and the length. */
struct buf *offset_set_encode(const struct offset_set *s, uint64_t end, size_t bytes_max);
/* Reads untrusted bytes, up to the first malformed range. Every offset is below 2^62. */
struct offset_set offset_set_decode(struct slice bytes);

#endif
