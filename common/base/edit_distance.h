/* Measures how alike two words are, for suggestions. Pure. */
#ifndef FLOTILLA_BASE_EDIT_DISTANCE_H
#define FLOTILLA_BASE_EDIT_DISTANCE_H

#include <stddef.h>

enum { EDIT_DISTANCE_BYTES_MAX = 64 };

/* The number of insertions, deletions, replacements and swaps of neighbours that make one word the
 * other (optimal string alignment). Only the first EDIT_DISTANCE_BYTES_MAX bytes count. */
size_t edit_distance(const char *a, const char *b);

#endif
