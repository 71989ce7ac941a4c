/* Finds the original records of an intent's items in the source's log, within one job. A record whose
 * batch has a map costs one block. Any other costs its whole batch, which then gets a map.
 *
 * The caller owns the struct from the start until it closes it, after the callback. */
#ifndef FLOTILLA_BROKER_FORWARDING_FORWARD_ORIGINALS_H
#define FLOTILLA_BROKER_FORWARDING_FORWARD_ORIGINALS_H

#include "broker/forwarding/batch_map.h"
#include "broker/forwarding/forwarder.h"
#include "common/compress/decompress.h"

/* The records that are being walked: a block, or a whole batch. */
struct record_walk {
    struct record_batch header;
    struct decompressed records;
    uint64_t first_offset, end_offset;
    struct record_iterator iterator;
    struct record record; /* the last one that the iterator gave, if has_record */
    bool has_record;
    uint64_t wanted_offset; /* of the last search */
};

struct forward_originals {
    struct rlog_scatter scatter; /* the caller sets `work` and `cb` */
    /* Also from the caller: records below the local start offset. It may have no entries. */
    const struct partition_read *downloaded;
    /* private */
    uint64_t *offsets, log_start_offset, local_start_offset;
    uint32_t n;
    const struct batch_map **map_of; /* by item */
    ARRAY_OF(struct batch_map *) borrowed, built;
    struct record_walk walk;
    size_t batch_bytes; /* that were read or decompressed whole */
};

/* Returns false, and starts nothing, if the partition's log cannot be read now. */
bool forward_originals_start(struct forward_originals *o, struct partition *p,
                             struct batch_maps *maps, const struct forward_item *items, uint32_t n);
/* Only for `work`, with ascending items. The record is valid until the next call. NOT_FOUND: it has
 * left the log, or is too large. BUSY, never for the first item: this job has done enough. NOT_READY:
 * it is in the bucket, and not in `downloaded`. Any other failure says nothing about the record. */
enum status forward_originals_find(struct forward_originals *o, uint32_t item, struct record *out);
/* Adds the maps that the job has built to `maps`, unless that is NULL. */
void forward_originals_close(struct forward_originals *o, struct batch_maps *maps);

#endif
