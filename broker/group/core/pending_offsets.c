#include "broker/group/core/pending_offsets.h"

#include <stdlib.h>

#include "common/base/assert.h"

enum { SAVED_OVERHEAD_BYTES = 24 }; /* two lengths, a kind and the producer id */

struct pending_producer {
    int64_t id;
    struct list values; /* never empty */
    UT_hash_handle hh;
};

static size_t value_bytes(const struct pending_value *v)
{
    return SAVED_OVERHEAD_BYTES + v->key->key.n + v->value.n;
}

/* A zeroed struct that is followed by a copy of the bytes. */
static void *new_with_copy(size_t struct_bytes, struct slice bytes)
{
    uint8_t *at = calloc(1, struct_bytes + bytes.n);
    ASSERT(at != NULL && bytes.n > 0);
    memcpy(at + struct_bytes, bytes.at, bytes.n);
    return at;
}

static struct pending_producer *find_producer(const struct pending_offsets *p, int64_t id)
{
    struct pending_producer *producer;
    HASH_FIND(hh, p->producers, &id, sizeof id, producer);
    return producer;
}

static struct pending_producer *producer_of(struct pending_offsets *p, int64_t id)
{
    struct pending_producer *producer = find_producer(p, id);
    if (producer != NULL) return producer;
    producer = calloc(1, sizeof *producer);
    ASSERT(producer != NULL);
    producer->id = id;
    list_init(&producer->values);
    HASH_ADD(hh, p->producers, id, sizeof id, producer);
    return producer;
}

struct pending_key *pending_offsets_find(struct pending_key *keys, struct slice key)
{
    struct pending_key *k;
    HASH_FIND(hh, keys, key.at, key.n, k);
    return k;
}

static struct pending_key *key_of(struct pending_key **keys, struct slice key)
{
    struct pending_key *k = pending_offsets_find(*keys, key);
    if (k != NULL) return k;
    k = new_with_copy(sizeof *k, key);
    k->key = slice_of(k + 1, key.n);
    list_init(&k->values);
    HASH_ADD_KEYPTR(hh, *keys, k->key.at, k->key.n, k);
    return k;
}

static struct pending_value *value_by(const struct pending_key *k, int64_t producer_id)
{
    LIST_FOR_EACH(node, &k->values)
    {
        struct pending_value *v = LIST_ENTRY(node, struct pending_value, of_key);
        if (v->producer_id == producer_id) return v;
    }
    return NULL;
}

void pending_offsets_add(struct pending_offsets *p, struct pending_key **keys, int64_t producer_id,
                         struct slice key, struct slice value)
{
    struct pending_value *v = new_with_copy(sizeof *v, value);
    v->producer_id = producer_id;
    v->value = slice_of(v + 1, value.n);
    v->keys = keys;
    v->key = key_of(keys, key);
    v->producer = producer_of(p, producer_id);
    struct pending_value *replaced = value_by(v->key, producer_id);
    list_init(&v->of_key);
    list_init(&v->of_producer);
    list_push_back(&v->key->values, &v->of_key);
    list_push_back(&v->producer->values, &v->of_producer);
    p->bytes += value_bytes(v);
    if (replaced != NULL) pending_offsets_remove(p, replaced);
}

struct pending_value *pending_offsets_first_of(const struct pending_offsets *p, int64_t producer_id)
{
    const struct pending_producer *producer = find_producer(p, producer_id);
    if (producer == NULL) return NULL;
    return LIST_ENTRY(producer->values.next, struct pending_value, of_producer);
}

void pending_offsets_remove(struct pending_offsets *p, struct pending_value *v)
{
    p->bytes -= value_bytes(v);
    list_remove(&v->of_key);
    list_remove(&v->of_producer);
    if (list_is_empty(&v->key->values)) {
        HASH_DEL(*v->keys, v->key);
        free(v->key);
    }
    if (list_is_empty(&v->producer->values)) {
        HASH_DEL(p->producers, v->producer);
        free(v->producer);
    }
    free(v);
}

void pending_offsets_remove_through(struct pending_offsets *p, struct pending_value *v)
{
    while (v->of_key.prev != &v->key->values)
        pending_offsets_remove(p, LIST_ENTRY(v->of_key.prev, struct pending_value, of_key));
    pending_offsets_remove(p, v);
}

void pending_offsets_remove_key(struct pending_offsets *p, struct pending_key *k)
{
    pending_offsets_remove_through(p, LIST_ENTRY(k->values.prev, struct pending_value, of_key));
}
