#include "common/base/free_list.h"

#include <stdlib.h>

#include "common/base/assert.h"

#ifndef __has_feature         /* Clang's way to tell of a sanitizer */
#define __has_feature(name) 0 // NOLINT
#endif

#if defined(__SANITIZE_ADDRESS__) || __has_feature(address_sanitizer)
enum { KEPT_MAX = 0 };
#else
enum { KEPT_MAX = FREE_LIST_OBJECTS };
#endif

void *free_list_take(struct free_list *l, size_t object_bytes)
{
    if (l != NULL && l->object_bytes == 0) l->object_bytes = object_bytes;
    ASSERT(l == NULL || l->object_bytes == object_bytes);
    void *object = l != NULL && l->n > 0 ? l->objects[--l->n] : malloc(object_bytes);
    ASSERT(object != NULL);
    return object;
}

void free_list_give(struct free_list *l, void *take_object)
{
    ASSERT(l == NULL || l->object_bytes > 0);
    if (l == NULL || l->n == KEPT_MAX)
        free(take_object);
    else
        l->objects[l->n++] = take_object;
}

void free_list_close(struct free_list *l)
{
    while (l->n > 0) free(l->objects[--l->n]);
}
