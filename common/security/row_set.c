#include "common/security/row_set.h"

#include <openssl/crypto.h>
#include <search.h>
#include <stdlib.h>

#include "common/base/assert.h"

/* The tree holds the address of `bytes`, which begin with the struct and end with its slices' bytes. */
struct row_copy {
    size_t size_bytes;
    uint8_t bytes[];
};

static void *row_new(const struct row_type *type, const void *row)
{
    size_t size_bytes = type->size_bytes;
    for (size_t i = 0; i < type->slices_n; i++)
        size_bytes += ((const struct slice *)((const uint8_t *)row + type->slices[i]))->n;
    struct row_copy *copy = malloc(sizeof *copy + size_bytes);
    ASSERT(copy != NULL);
    copy->size_bytes = size_bytes;
    memcpy(copy->bytes, row, type->size_bytes);
    uint8_t *next = copy->bytes + type->size_bytes;
    for (size_t i = 0; i < type->slices_n; i++) {
        struct slice *field = (struct slice *)(copy->bytes + type->slices[i]);
        if (field->n > 0) memcpy(next, field->at, field->n);
        field->at = next;
        next += field->n;
    }
    return copy->bytes;
}

static void row_free(void *row)
{
    struct row_copy *copy = (struct row_copy *)((uint8_t *)row - offsetof(struct row_copy, bytes));
    OPENSSL_cleanse(copy->bytes, copy->size_bytes);
    free(copy);
}

void row_set_close(struct row_set *set)
{
    tdestroy(set->root, row_free);
    *set = (struct row_set){ .type = set->type };
}

const void *row_set_find(const struct row_set *set, const void *key)
{
    void *const *node = (void *const *)tfind(key, &set->root, set->type->compare);
    return node != NULL ? *node : NULL;
}

bool row_set_put(struct row_set *set, const void *row)
{
    void *copy = row_new(set->type, row);
    void **node = (void **)tsearch(copy, &set->root, set->type->compare);
    ASSERT(node != NULL);
    bool is_new = *node == copy;
    if (!is_new) row_free(*node);
    *node = copy;
    set->n += is_new;
    return is_new;
}

bool row_set_remove(struct row_set *set, const void *key)
{
    void *const *node = (void *const *)tfind(key, &set->root, set->type->compare);
    if (node == NULL) return false;
    void *row = *node;
    tdelete(key, &set->root, set->type->compare);
    row_free(row);
    set->n--;
    return true;
}

struct listing {
    uint8_t *next;
    size_t element_bytes;
};

static void list_row(const void *node, VISIT visit, void *arg)
{
    struct listing *listing = arg;
    if (visit != postorder && visit != leaf) return; /* postorder is between the two children */
    memcpy(listing->next, *(void *const *)node, listing->element_bytes);
    listing->next += listing->element_bytes;
}

void *row_set_list(const struct row_set *set, size_t element_bytes)
{
    uint8_t *elements = calloc((size_t)set->n + 1, element_bytes);
    ASSERT(elements != NULL);
    twalk_r(set->root, list_row, &(struct listing){ elements, element_bytes });
    return elements;
}
