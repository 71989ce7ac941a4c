#include <stdio.h>
#include <stdlib.h>

#include "controller/decode/limits.h"
#include "controller/decode/schema_cache.h"
#include "tests/lib/c/test.h"

static bool has(struct schema_cache *c, const char *id, int64_t now_ms)
{
    struct schema_source source = { 0 };
    bool is_found = schema_cache_get(c, id, now_ms, &source);
    free(source.bytes);
    return is_found;
}

TEST(the_oldest_schemas_make_room)
{
    static uint8_t megabyte[1 << 20];
    struct schema_cache *c = schema_cache_new();
    struct schema_source source = { .bytes = megabyte, .size_bytes = sizeof megabyte };
    char id[SCHEMA_ID_SIZE];
    for (int i = 1; i <= 20; i++) {
        snprintf(id, sizeof id, "%d", i);
        schema_cache_put(c, id, 0, &source);
        schema_cache_put(c, id, 0, &source); /* replaces the entry, and takes no more room */
    }
    assert_false(has(c, "5", 0));
    assert_true(has(c, "6", 0) && has(c, "20", 0));
    schema_cache_free(c);
}

TEST(a_failed_download_expires_sooner_than_a_schema)
{
    struct schema_cache *c = schema_cache_new();
    struct schema_source source = schema_source_failure(STATUS_NOT_FOUND, "not found");
    schema_cache_put(c, "1", 0, &source);
    source.status = STATUS_OK;
    schema_cache_put(c, "2", 0, &source);
    assert_true(has(c, "1", SCHEMA_RETRY_MS - 1));
    assert_false(has(c, "1", SCHEMA_RETRY_MS));
    assert_true(has(c, "2", SCHEMA_CACHE_MS - 1));
    assert_false(has(c, "2", SCHEMA_CACHE_MS));
    free(source.bytes);
    schema_cache_free(c);
}
