/* Remembers schemas, also unusable ones, for SCHEMA_CACHE_MS, and failed downloads for
 * SCHEMA_RETRY_MS. Beyond SCHEMA_CACHE_BYTES_MAX, the oldest entries are dropped.
 *
 * Owned by struct registry. Any thread may use it, so entries are copied in and out. */
#ifndef FLOTILLA_DECODE_SCHEMA_CACHE_H
#define FLOTILLA_DECODE_SCHEMA_CACHE_H

#include "controller/decode/schema_source.h"
#include "proto/schema_frame.h"

enum {
    SCHEMA_SUBJECT_SIZE = 256, /* a topic's name and -value */
    /* Both identify a schema, because each context of a registry has its own numbers. */
    SCHEMA_KEY_SIZE = SCHEMA_ID_SIZE + SCHEMA_SUBJECT_SIZE,
};

struct schema_cache *schema_cache_new(void);
void schema_cache_free(struct schema_cache *c);

bool schema_cache_get(struct schema_cache *c, const char *key, int64_t now_ms,
                      struct schema_source *out);
/* Replaces the entry with this key, if there is one. */
void schema_cache_put(struct schema_cache *c, const char *key, int64_t now_ms,
                      const struct schema_source *source);

#endif
