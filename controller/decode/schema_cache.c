#include "controller/decode/schema_cache.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/hash_table.h"
#include "controller/decode/limits.h"

struct entry {
    char key[SCHEMA_KEY_SIZE];
    int64_t expires_ms;
    struct schema_source source;
    UT_hash_handle hh;
};

struct schema_cache {
    pthread_mutex_t lock;
    struct entry *entries; /* oldest first */
    size_t size_bytes;
};

static size_t size_of(const struct entry *e)
{
    return sizeof *e + e->source.size_bytes;
}

static void drop(struct schema_cache *c, struct entry *e)
{
    HASH_DEL(c->entries, e);
    c->size_bytes -= size_of(e);
    free(e->source.bytes);
    free(e);
}

struct schema_cache *schema_cache_new(void)
{
    struct schema_cache *c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    pthread_mutex_init(&c->lock, NULL);
    return c;
}

void schema_cache_free(struct schema_cache *c)
{
    while (c->entries != NULL) drop(c, c->entries);
    pthread_mutex_destroy(&c->lock);
    free(c);
}

bool schema_cache_get(struct schema_cache *c, const char *key, int64_t now_ms,
                      struct schema_source *out)
{
    struct entry *e;
    pthread_mutex_lock(&c->lock);
    HASH_FIND_STR(c->entries, key, e);
    bool is_found = e != NULL && now_ms < e->expires_ms;
    if (is_found) *out = schema_source_copy(&e->source);
    pthread_mutex_unlock(&c->lock);
    return is_found;
}

void schema_cache_put(struct schema_cache *c, const char *key, int64_t now_ms,
                      const struct schema_source *source)
{
    struct entry *old, *e = calloc(1, sizeof *e);
    ASSERT(e != NULL);
    snprintf(e->key, sizeof e->key, "%s", key);
    bool is_final = source->status == STATUS_OK || source->status == STATUS_INVALID;
    e->expires_ms = now_ms + (is_final ? SCHEMA_CACHE_MS : SCHEMA_RETRY_MS);
    e->source = schema_source_copy(source);
    pthread_mutex_lock(&c->lock);
    HASH_FIND_STR(c->entries, key, old);
    if (old != NULL) drop(c, old);
    while (c->entries != NULL && c->size_bytes + size_of(e) > SCHEMA_CACHE_BYTES_MAX)
        drop(c, c->entries);
    HASH_ADD_STR(c->entries, key, e);
    c->size_bytes += size_of(e);
    pthread_mutex_unlock(&c->lock);
}
