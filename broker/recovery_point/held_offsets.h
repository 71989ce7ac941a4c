/* The offsets of one group on their way into a mirror or a backup, each behind a barrier.
 * Nothing here has effects. A table is a pointer to its first row, and NULL is empty. */
#ifndef FLOTILLA_BROKER_RECOVERY_POINT_HELD_OFFSETS_H
#define FLOTILLA_BROKER_RECOVERY_POINT_HELD_OFFSETS_H

#include "broker/group/core/offset_key.h"
#include "common/base/barrier.h"
#include "common/base/hash_table.h"

/* The finished offsets of all partitions of a share group. Its record can hold them twice. */
enum { GROUP_FINISHED_BYTES_MAX = 256 << 10 };

struct held_offset {
    struct offset_key key;
    struct barrier barrier;
    /* What a share group has finished above that offset. The metadata are the encoded offsets
     * (common/base/offset_set.h). The position is the number of all finished offsets, so that it falls
     * with a rewind. */
    struct barrier finished;
    bool has_finished;
    uint32_t stored_finished_crc; /* goes with stored_offset */
    int64_t stored_offset;        /* the last one that the owner has written; -1: unknown */
    int64_t deleted_wall_ms;      /* when a backup first had its deletion; otherwise 0 */
    UT_hash_handle hh;
};

struct held_offset *held_offsets_find(struct held_offset *table, struct offset_key key);
/* A partition that is new, or returns after its deletion, first gets the safe position `start`. */
struct held_offset *held_offsets_observe(struct held_offset **table, struct offset_key key,
                                         struct barrier_observation start,
                                         struct barrier_observation o);
/* Each observation is a start offset, with the finished offsets above it as its metadata. `start` is safe
 * if nothing was observed before. */
void held_offset_observe_finished(struct held_offset *h, struct barrier_observation start,
                                  struct barrier_observation o);
/* Returns whether a safe position has moved. */
bool held_offsets_open(struct held_offset *table, int64_t copied_until_ms);
/* The time up to which the safe positions are complete, if the latest ones are so at observed_ms. */
int64_t held_offsets_safe_ms(const struct held_offset *table, int64_t observed_ms);
void held_offsets_remove(struct held_offset **table, struct held_offset *take_row);
void held_offsets_clear(struct held_offset **table);

#endif
