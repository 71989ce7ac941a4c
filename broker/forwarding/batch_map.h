/* The map of a large uncompressed batch. It divides the records into blocks of about 4 KiB and keeps
 * the position and checksum of each, so that one record can be read and checked without its batch.
 *
 * A map never changes, so a job may read one to which the event loop holds a reference. Maps are only
 * a cache: the leader builds one whenever it has read a whole batch. */
#ifndef FLOTILLA_BROKER_FORWARDING_BATCH_MAP_H
#define FLOTILLA_BROKER_FORWARDING_BATCH_MAP_H

#include "common/base/array.h"
#include "common/storage/rlog_scatter.h"
#include "proto/record.h"

enum { BATCH_BLOCK_BYTES = 4 << 10 };

struct batch_map;

/* `position` is that of the batch in its segment. Returns NULL if the batch is small, compressed or
 * malformed. */
struct batch_map *batch_map_new(const struct record_batch *batch, uint32_t position);
struct batch_map *batch_map_ref(struct batch_map *map);
void batch_map_unref(struct batch_map *map);
bool batch_map_covers(const struct batch_map *map, uint64_t offset);

struct batch_block {
    struct rlog_extent extent;
    uint64_t first_offset, end_offset;
    struct record_batch header; /* what a record iterator needs of it */
};

/* The block that has the offset, which the map must cover, if any block does. */
struct batch_block batch_map_block(const struct batch_map *map, uint64_t offset);

/* ---- keeping maps, on the event loop ---- */

/* The memory that all partitions of a broker share. The map that was used longest ago goes first. */
struct batch_map_budget {
    size_t limit_bytes, used_bytes;
    struct list by_use;
};

/* The maps of one partition. It must not move in memory. */
struct batch_maps {
    struct batch_map_budget *budget;
    ARRAY_OF(struct batch_map *) by_offset;
};

void batch_map_budget_init(struct batch_map_budget *budget, size_t limit_bytes);
/* NULL if there is none. The result is borrowed. */
struct batch_map *batch_maps_find(struct batch_maps *maps, uint64_t offset);
/* Replaces any map of the same batch. */
void batch_maps_add(struct batch_maps *maps, struct batch_map *take_map);
/* UINT64_MAX frees everything. */
void batch_maps_forget_below(struct batch_maps *maps, uint64_t offset);

#endif
