/* Growable arrays on the heap. Use these instead of calling realloc.
 *
 *     ARRAY_OF(struct timer) timers = { 0 };
 *     ARRAY_APPEND(&timers, timer);
 *     for (size_t i = 0; i < timers.n; i++) fire(&timers.at[i]);
 *     ARRAY_FREE(&timers);
 *
 * Growing moves the elements, so keep indexes rather than pointers. The macros evaluate their array
 * argument more than once. The caller bounds the length; failing to allocate stops the process. */
#ifndef FLOTILLA_BASE_ARRAY_H
#define FLOTILLA_BASE_ARRAY_H

#include <stddef.h>
#include <stdlib.h>

/* All zeros is an empty array. */
#define ARRAY_OF(type)                                                                             \
    struct {                                                                                       \
        type *at; /* NOLINT(bugprone-macro-parentheses): a type cannot be in parentheses */        \
        size_t n, capacity;                                                                        \
    }

/* Makes room for `total` elements. */
#define ARRAY_RESERVE(array, total)                                                                \
    ((array)->at = array_reserve((array)->at, &(array)->capacity, (total),                         \
                                 sizeof *(array)->at)) /* NOLINT(bugprone-sizeof-expression) */

#define ARRAY_APPEND(array, ...)                                                                   \
    (ARRAY_RESERVE(array, (array)->n + 1), (void)((array)->at[(array)->n++] = (__VA_ARGS__)))

/* Leaves an empty array. */
#define ARRAY_FREE(array)                                                                          \
    (free((void *)(array)->at), (array)->at = NULL, (void)((array)->n = (array)->capacity = 0))

/* For an array whose pointer and capacity are fields of another struct. */
#define ARRAY_GROW(at, capacity, total)                                                            \
    do {                                                                                           \
        size_t grown_ = (capacity);                                                                \
        if ((total) <= grown_) break;                                                              \
        (at) = array_reserve((at), &grown_, (total), sizeof(typeof(*(at))));                       \
        (capacity) = (typeof(capacity))grown_;                                                     \
    } while (false)

/* Gives an array exactly `total` elements, which must be more than none. */
#define ARRAY_RESIZE(at, total) ((at) = array_resize((at), (total), sizeof(typeof(*(at)))))

void *array_resize(void *at, size_t total, size_t element_bytes);
/* Returns `at`, or a larger allocation with the same elements, that has room for `total` elements.
 * The capacity at least doubles, so appending takes amortized constant time. */
void *array_reserve(void *at, size_t *capacity, size_t total, size_t element_bytes);

#endif
