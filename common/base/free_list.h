/* Keeps freed objects of one size for their next use. A turn of the event loop frees hundreds of
 * Raft messages together, and malloc's own cache holds seven of each size.
 *
 * Used by one thread. A zeroed struct is empty. Under AddressSanitizer it keeps nothing, so that a
 * use after free is still found. */
#ifndef FLOTILLA_BASE_FREE_LIST_H
#define FLOTILLA_BASE_FREE_LIST_H

#include <stddef.h>

enum { FREE_LIST_OBJECTS = 256 };

struct free_list {
    /* private */
    size_t object_bytes, n;
    void *objects[FREE_LIST_OBJECTS];
};

/* Returns uninitialized memory. All calls for one list must give the same size. If `l` is NULL,
 * this and the next function are malloc and free. */
void *free_list_take(struct free_list *l, size_t object_bytes);
void free_list_give(struct free_list *l, void *take_object);
void free_list_close(struct free_list *l);

#endif
