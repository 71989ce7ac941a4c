/* Chooses the objects that a restore uses from the listing of one partition. Nothing here has
 * effects.
 *
 * A generation without a marker is ignored. Any other counts only below the first offsets of its
 * successors. The chain begins at the log start offset of the newest marker, and ends at the first
 * offset that no object holds, unless it may bridge that gap with a hole. If there is no marker at
 * all, every object lies behind a gap. */
#ifndef FLOTILLA_REMOTE_RESTORE_CHAIN_H
#define FLOTILLA_REMOTE_RESTORE_CHAIN_H

#include "common/base/array.h"
#include "common/remote/remote_key.h"

enum {
    CHAIN_OBJECTS_MAX = 200000, /* 12 TiB, in 11 MiB of memory */
    RESTORE_KEYS_MAX = 5 * CHAIN_OBJECTS_MAX,
};

/* All zeros is empty. */
struct restore_listing {
    ARRAY_OF(struct remote_object) objects;
    ARRAY_OF(struct remote_marker) markers;
    ARRAY_OF(struct remote_object) holes; /* that an earlier restore has left */
};

/* Ignores keys that are not the partition's. Returns false if there are already RESTORE_KEYS_MAX. */
bool restore_listing_add(struct restore_listing *listing, struct remote_partition p,
                         const struct bucket_object *listed);
void restore_listing_close(struct restore_listing *listing);

/* A hole stands in a chain for offsets whose object is lost. Readers get empty batches. The bucket
 * has an empty object for it, so that every later restore bridges the same gap. */
struct remote_object restore_hole(uint64_t generation, uint64_t first_offset, uint64_t end_offset);

static inline bool restore_is_hole(const struct remote_object *o)
{
    return o->size_bytes == 0;
}

enum restore_gaps {
    RESTORE_GAPS_SKIP_LISTED,
    RESTORE_GAPS_SKIP_LEADING, /* stopping before the first object would keep nothing */
    RESTORE_GAPS_SKIP_ALL,
};

struct restore_chain {
    /* Each counts below the first offset of the next one, and the last below `end_offset`. */
    ARRAY_OF(struct remote_object) objects;
    uint64_t first_offset, end_offset; /* equal if nothing can be restored */
    uint64_t size_bytes;
    int64_t max_timestamp_ms;   /* -1 without objects */
    uint64_t newest_generation; /* of all keys; 0 if there are none */
    /* Above end_offset if there is a gap: the offsets in between are missing, and the objects from
     * there to lost_end_offset cannot be used. Otherwise both are 0. */
    uint64_t missing_end_offset, lost_end_offset;
    bool has_new_hole; /* that no earlier restore has accepted */
};

/* Both sort the listing. The second stops at the first gap that is not a listed hole. */
struct restore_chain restore_chain_bridge(struct restore_listing *listing, enum restore_gaps gaps);
struct restore_chain restore_chain_choose(struct restore_listing *listing);
void restore_chain_close(struct restore_chain *chain);

#endif
