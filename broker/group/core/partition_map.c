#include "broker/group/core/partition_map.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/hash_table.h"

enum { BLOCK_PARTITIONS = 16 };

struct block_key {
    struct uuid topic_id;
    uint32_t number;
};

struct partition_block {
    struct block_key key;
    uint32_t values_n;
    UT_hash_handle hh;
    void *values[BLOCK_PARTITIONS];
};

static struct block_key key_of(struct topic_partition p)
{
    return (struct block_key){ p.topic_id, (uint32_t)p.partition / BLOCK_PARTITIONS };
}

static void **slot_of(struct partition_block *block, struct topic_partition p)
{
    return &block->values[(uint32_t)p.partition % BLOCK_PARTITIONS];
}

static struct partition_block *find(struct partition_map *map, struct block_key key)
{
    if (map->latest == NULL || memcmp(&map->latest->key, &key, sizeof key) != 0)
        HASH_FIND(hh, map->blocks, &key, sizeof key, map->latest);
    return map->latest;
}

static struct partition_block *add(struct partition_map *map, struct block_key key)
{
    struct partition_block *block = calloc(1, sizeof *block);
    ASSERT(block != NULL);
    block->key = key;
    HASH_ADD(hh, map->blocks, key, sizeof key, block);
    if (map->account != NULL) account_add(map->account, sizeof *block);
    return map->latest = block;
}

static void erase(struct partition_map *map, struct partition_block *block)
{
    HASH_DEL(map->blocks, block);
    map->latest = NULL;
    free(block);
    if (map->account != NULL) account_subtract(map->account, sizeof *block);
}

void *partition_map_get(struct partition_map *map, struct topic_partition p)
{
    struct partition_block *block = find(map, key_of(p));
    return block != NULL ? *slot_of(block, p) : NULL;
}

void *partition_map_put(struct partition_map *map, struct topic_partition p, void *value)
{
    struct partition_block *block = find(map, key_of(p));
    if (block == NULL) block = add(map, key_of(p));
    void *before = *slot_of(block, p);
    *slot_of(block, p) = value;
    block->values_n = block->values_n + (value != NULL) - (before != NULL);
    if (block->values_n == 0) erase(map, block);
    return before;
}
