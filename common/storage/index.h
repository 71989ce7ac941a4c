/* index -- the bytes of <first index>.index: a header of 64 bytes, then one record of 40 for each
 * entry, dense. The record of entry n stands at a place that arithmetic gives.
 * seal    a record exists only for bytes of the log file that are durable; the last one says how far
 *         that is. Its CRC is seeded with (raft group, index): a record of another group, or at
 *         another place, is no record.
 * covers  position, length, offset, term and the batch's own CRC: every header byte that the batch's
 *         CRC leaves out. So record and CRC together are a content address.
 * pure    values in, bytes out; struct segment does the reading and writing */
#ifndef FLOTILLA_STORAGE_INDEX_H
#define FLOTILLA_STORAGE_INDEX_H

#include <stdbool.h>

#include "common/base/status.h"
#include "common/storage/entry.h"

enum { INDEX_HEAD_BYTES = 64, INDEX_RECORD_BYTES = 40 };

/* Offsets that one entry can take: 28 bits of its record. */
#define INDEX_COUNT_MAX ((UINT32_C(1) << 28) - 1)

struct index_head {
    uint64_t raft_group;
    uint64_t replica_id;
    uint64_t first_index;
    uint64_t base_offset; /* next offset before first_index */
    uint32_t term_before; /* term of first_index - 1 */
    /* Of the segment before; -1 = none. A compacted segment stores its delete horizon here. */
    int64_t timestamp_max_before;
};

struct index_record {
    uint32_t position;
    uint32_t length_bytes;
    uint64_t offset;
    enum entry_type type;
    uint32_t count;
    uint32_t term;
    int64_t timestamp_max_ms;
    uint32_t batch_crc;
};

static inline uint64_t index_position(uint64_t first_index, uint64_t index)
{
    return INDEX_HEAD_BYTES + (index - first_index) * INDEX_RECORD_BYTES;
}

void index_head_encode(const struct index_head *head, uint8_t out[INDEX_HEAD_BYTES]);
/* CORRUPT, UNSUPPORTED_VERSION (whole, but of a later format). */
enum status index_head_decode(const uint8_t at[INDEX_HEAD_BYTES], struct index_head *out);

void index_record_encode(uint64_t raft_group, uint64_t index, const struct index_record *record,
                         uint8_t out[INDEX_RECORD_BYTES]);
/* False: these bytes are not the record of this entry. */
bool index_record_decode(uint64_t raft_group, uint64_t index, const uint8_t at[INDEX_RECORD_BYTES],
                         struct index_record *out);

struct index_record index_record_of(const struct entry *e, uint32_t position);
/* Without piece. */
struct entry index_record_entry(const struct index_record *record, uint64_t index);

#endif
