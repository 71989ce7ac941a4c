/* An ordered set of rows, which are structs that may contain slices. The set copies a row with the
 * bytes of its slices, and wipes the copy when it is removed, because some rows hold keys.
 *
 * Finding, adding and removing a row take logarithmic time. A row stays at its address. */
#ifndef FLOTILLA_SECURITY_ROW_SET_H
#define FLOTILLA_SECURITY_ROW_SET_H

#include "common/base/slice.h"

enum { ROW_SLICES_MAX = 5 };

struct row_type {
    size_t size_bytes;
    int (*compare)(const void *a, const void *b);
    size_t slices_n, slices[ROW_SLICES_MAX]; /* the offsets of its fields of type struct slice */
};

/* Empty if only `type` is set. */
struct row_set {
    const struct row_type *type;
    uint32_t n;
    /* private */
    void *root;
};

void row_set_close(struct row_set *set);
/* NULL if no row compares equal. */
const void *row_set_find(const struct row_set *set, const void *key);
/* Returns false if it has replaced an equal row. */
bool row_set_put(struct row_set *set, const void *row);
/* Returns false if no row compares equal. */
bool row_set_remove(struct row_set *set, const void *key);
/* An array of the first `element_bytes` of each row, in order. The caller frees it, and its slices
 * point into the set. */
void *row_set_list(const struct row_set *set, size_t element_bytes);

#endif
