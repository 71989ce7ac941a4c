#include "broker/forwarding/batch_map.h"

#include "common/base/assert.h"
#include "common/base/crc32c.h"

/* A smaller batch is read whole. */
enum { MAPPED_BYTES_MIN = 2 * BATCH_BLOCK_BYTES };

struct mapped_block {
    uint32_t first_offset_delta, position, crc;
};

struct batch_map {
    uint64_t first_offset, end_offset;
    int64_t base_timestamp_ms, max_timestamp_ms;
    struct batch_maps *keeper;
    struct list use_node;
    uint32_t refs, end_position, blocks_n;
    uint16_t attributes;
    struct mapped_block blocks[];
};

/* ---- one map ---- */

typedef ARRAY_OF(struct mapped_block) mapped_blocks;

/* A block ends before the record that would overfill it, so a large record has one to itself. The
 * positions count from the first record. Returns false if the offsets do not ascend. */
static bool divide(const struct record_batch *batch, mapped_blocks *blocks)
{
    struct record_iterator it;
    int64_t previous_offset = -1;
    uint32_t position = 0;
    record_iterator_init(&it, batch, batch->records);
    for (struct record r; record_next(&it, &r); previous_offset = r.offset) {
        if (r.offset <= previous_offset) return false;
        uint32_t end = (uint32_t)(r.headers.at + r.headers.n - batch->records.at);
        if (blocks->n == 0)
            ARRAY_APPEND(blocks, (struct mapped_block){ .position = 0 });
        else if (end - blocks->at[blocks->n - 1].position > BATCH_BLOCK_BYTES)
            ARRAY_APPEND(blocks,
                         (struct mapped_block){ .first_offset_delta =
                                                    (uint32_t)(r.offset - batch->base_offset),
                                                .position = position });
        position = end;
    }
    return it.status == STATUS_OK && blocks->n > 0;
}

static struct batch_map *map_of(const struct record_batch *batch, uint32_t position,
                                const mapped_blocks *blocks)
{
    struct batch_map *map = malloc(sizeof *map + blocks->n * sizeof *map->blocks);
    ASSERT(map != NULL);
    *map = (struct batch_map){
        .first_offset = (uint64_t)batch->base_offset,
        .end_offset = (uint64_t)batch->base_offset + (uint64_t)batch->last_offset_delta + 1,
        .base_timestamp_ms = batch->base_timestamp_ms,
        .max_timestamp_ms = batch->max_timestamp_ms,
        .refs = 1,
        .end_position = position + (uint32_t)batch->bytes.n,
        .blocks_n = (uint32_t)blocks->n,
        .attributes = batch->attributes,
    };
    for (size_t i = 0; i < blocks->n; i++) {
        struct mapped_block block = blocks->at[i];
        size_t end = i + 1 < blocks->n ? blocks->at[i + 1].position : batch->records.n;
        block.crc = crc32c(0, batch->records.at + block.position, end - block.position);
        block.position += position + BATCH_HEADER_BYTES;
        map->blocks[i] = block;
    }
    return map;
}

struct batch_map *batch_map_new(const struct record_batch *batch, uint32_t position)
{
    if (record_batch_codec(batch) != CODEC_NONE || batch->records.n < MAPPED_BYTES_MIN ||
        batch->count < 2)
        return NULL;
    mapped_blocks blocks = { 0 };
    struct batch_map *map = divide(batch, &blocks) ? map_of(batch, position, &blocks) : NULL;
    ARRAY_FREE(&blocks);
    return map;
}

struct batch_map *batch_map_ref(struct batch_map *map)
{
    map->refs++;
    return map;
}

void batch_map_unref(struct batch_map *map)
{
    if (--map->refs == 0) free(map);
}

bool batch_map_covers(const struct batch_map *map, uint64_t offset)
{
    return offset >= map->first_offset && offset < map->end_offset;
}

struct batch_block batch_map_block(const struct batch_map *map, uint64_t offset)
{
    ASSERT(batch_map_covers(map, offset));
    uint32_t low = 0, high = map->blocks_n;
    while (high - low > 1) {
        uint32_t middle = low + (high - low) / 2;
        if (map->blocks[middle].first_offset_delta <= offset - map->first_offset)
            low = middle;
        else
            high = middle;
    }
    const struct mapped_block *block = &map->blocks[low];
    bool is_last = high == map->blocks_n;
    uint32_t end_position = is_last ? map->end_position : block[1].position;
    return (struct batch_block){
        .extent = { block->position, end_position - block->position, block->crc },
        .first_offset = map->first_offset + block->first_offset_delta,
        .end_offset = is_last ? map->end_offset : map->first_offset + block[1].first_offset_delta,
        .header = { .base_offset = (int64_t)map->first_offset,
                    .attributes = map->attributes,
                    .last_offset_delta = (int32_t)(map->end_offset - map->first_offset - 1),
                    .base_timestamp_ms = map->base_timestamp_ms,
                    .max_timestamp_ms = map->max_timestamp_ms,
                    .count = INT32_MAX }, /* the iterator stops at the end of the block */
    };
}

/* ---- keeping maps ---- */

static size_t map_bytes(const struct batch_map *map)
{
    return sizeof *map + map->blocks_n * sizeof *map->blocks + 2 * sizeof(void *);
}

void batch_map_budget_init(struct batch_map_budget *budget, size_t limit_bytes)
{
    *budget = (struct batch_map_budget){ .limit_bytes = limit_bytes };
    list_init(&budget->by_use);
}

/* How many maps end at or below the offset. */
static size_t count_below(const struct batch_maps *maps, uint64_t offset)
{
    size_t low = 0, high = maps->by_offset.n;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (maps->by_offset.at[middle]->end_offset <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void remove_maps(struct batch_maps *maps, size_t from, size_t n)
{
    if (n == 0) return;
    struct batch_map **at = maps->by_offset.at + from;
    for (size_t i = 0; i < n; i++) {
        maps->budget->used_bytes -= map_bytes(at[i]);
        list_remove(&at[i]->use_node);
        batch_map_unref(at[i]);
    }
    maps->by_offset.n -= n;
    memmove((void *)at, (void *)(at + n), (maps->by_offset.n - from) * sizeof(void *));
    if (maps->by_offset.n == 0) ARRAY_FREE(&maps->by_offset);
}

struct batch_map *batch_maps_find(struct batch_maps *maps, uint64_t offset)
{
    size_t at = count_below(maps, offset);
    if (at == maps->by_offset.n || !batch_map_covers(maps->by_offset.at[at], offset)) return NULL;
    struct batch_map *map = maps->by_offset.at[at];
    list_remove(&map->use_node);
    list_push_back(&maps->budget->by_use, &map->use_node);
    return map;
}

void batch_maps_add(struct batch_maps *maps, struct batch_map *take_map)
{
    struct batch_map_budget *budget = maps->budget;
    size_t at = count_below(maps, take_map->first_offset), end = at;
    while (end < maps->by_offset.n && maps->by_offset.at[end]->first_offset < take_map->end_offset)
        end++;
    remove_maps(maps, at, end - at);
    ARRAY_RESERVE(&maps->by_offset, maps->by_offset.n + 1);
    struct batch_map **slot = maps->by_offset.at + at;
    memmove((void *)(slot + 1), (void *)slot, (maps->by_offset.n++ - at) * sizeof(void *));
    *slot = take_map;
    take_map->keeper = maps;
    list_init(&take_map->use_node);
    list_push_back(&budget->by_use, &take_map->use_node);
    budget->used_bytes += map_bytes(take_map);
    while (budget->used_bytes > budget->limit_bytes) {
        const struct batch_map *oldest =
            LIST_ENTRY(budget->by_use.next, struct batch_map, use_node);
        remove_maps(oldest->keeper, count_below(oldest->keeper, oldest->first_offset), 1);
    }
}

void batch_maps_forget_below(struct batch_maps *maps, uint64_t offset)
{
    remove_maps(maps, 0, count_below(maps, offset));
}
