#include "common/storage/index.h"

#include <string.h>

#include "common/base/crc32c.h"
#include "proto/gen/disk.h"

enum { FORMAT = 1, CRC_BYTES = 4, TYPE_SHIFT = 28 };

/* Fills the rest of `out`, over which `w` writes, with the CRC of what is there. */
static void seal(struct writer *w, uint32_t seed, const uint8_t *out, size_t size_bytes)
{
    ASSERT(w->status == STATUS_OK && w->size_bytes == size_bytes - CRC_BYTES);
    write_uint32(w, crc32c(seed, out, w->size_bytes));
}

static bool seal_holds(uint32_t seed, const uint8_t *at, size_t size_bytes)
{
    struct reader r = reader_of(slice_of(at + size_bytes - CRC_BYTES, CRC_BYTES));
    return read_uint32(&r) == crc32c(seed, at, size_bytes - CRC_BYTES);
}

/* What an index record is bound to besides its bytes. */
static uint32_t record_seed(uint64_t raft_group, uint64_t index)
{
    uint64_t bound[2] = { raft_group, index };
    uint8_t bytes[sizeof bound];
    for (size_t i = 0; i < sizeof bytes; i++)
        bytes[i] = (uint8_t)(bound[i / 8] >> (56 - 8 * (i % 8)));
    return crc32c(0, bytes, sizeof bytes);
}

void index_head_encode(const struct index_head *head, uint8_t out[INDEX_HEAD_BYTES])
{
    struct disk_index_head disk = {
        .format = FORMAT,
        .raft_group = head->raft_group,
        .replica = head->replica_id,
        .first_index = head->first_index,
        .base_offset = head->base_offset,
        .timestamp_max_before = head->timestamp_max_before,
        .term_before = head->term_before,
    };
    struct writer w = writer_over(out, INDEX_HEAD_BYTES);
    disk_index_head_encode(&w, FORMAT, &disk);
    seal(&w, 0, out, INDEX_HEAD_BYTES);
}

enum status index_head_decode(const uint8_t at[INDEX_HEAD_BYTES], struct index_head *out)
{
    if (!seal_holds(0, at, INDEX_HEAD_BYTES)) return STATUS_CORRUPT;
    struct disk_index_head disk;
    struct reader r = reader_of(slice_of(at, INDEX_HEAD_BYTES - CRC_BYTES));
    disk_index_head_decode(&r, FORMAT, NULL, &disk);
    if (reader_done(&r) != STATUS_OK) return STATUS_CORRUPT;
    if (disk.format != FORMAT) return STATUS_UNSUPPORTED_VERSION;
    *out = (struct index_head){
        .raft_group = disk.raft_group,
        .replica_id = disk.replica,
        .first_index = disk.first_index,
        .base_offset = disk.base_offset,
        .term_before = disk.term_before,
        .timestamp_max_before = disk.timestamp_max_before,
    };
    return STATUS_OK;
}

void index_record_encode(uint64_t raft_group, uint64_t index, const struct index_record *record,
                         uint8_t out[INDEX_RECORD_BYTES])
{
    ASSERT(record->count <= INDEX_COUNT_MAX);
    ASSERT((unsigned)record->type < 1u << (32 - TYPE_SHIFT));
    struct disk_index_record disk = {
        .position = record->position,
        .length = record->length_bytes,
        .offset = record->offset,
        .type_count = (uint32_t)record->type << TYPE_SHIFT | record->count,
        .term = record->term,
        .timestamp_max = record->timestamp_max_ms,
        .batch_crc = record->batch_crc,
    };
    struct writer w = writer_over(out, INDEX_RECORD_BYTES);
    disk_index_record_encode(&w, FORMAT, &disk);
    seal(&w, record_seed(raft_group, index), out, INDEX_RECORD_BYTES);
}

bool index_record_decode(uint64_t raft_group, uint64_t index, const uint8_t at[INDEX_RECORD_BYTES],
                         struct index_record *out)
{
    if (!seal_holds(record_seed(raft_group, index), at, INDEX_RECORD_BYTES)) return false;
    struct disk_index_record disk;
    struct reader r = reader_of(slice_of(at, INDEX_RECORD_BYTES - CRC_BYTES));
    disk_index_record_decode(&r, FORMAT, NULL, &disk);
    if (reader_done(&r) != STATUS_OK) return false;
    *out = (struct index_record){
        .position = disk.position,
        .length_bytes = disk.length,
        .offset = disk.offset,
        .type = (enum entry_type)(disk.type_count >> TYPE_SHIFT),
        .count = disk.type_count & INDEX_COUNT_MAX,
        .term = disk.term,
        .timestamp_max_ms = disk.timestamp_max,
        .batch_crc = disk.batch_crc,
    };
    return true;
}

struct index_record index_record_of(const struct entry *e, uint32_t position)
{
    return (struct index_record){
        .position = position,
        .length_bytes = e->length_bytes,
        .offset = e->offset,
        .type = e->type,
        .count = e->count,
        .term = e->term,
        .timestamp_max_ms = e->timestamp_max_ms,
        .batch_crc = e->batch_crc,
    };
}

struct entry index_record_entry(const struct index_record *record, uint64_t index)
{
    return (struct entry){
        .index = index,
        .term = record->term,
        .type = record->type,
        .offset = record->offset,
        .count = record->count,
        .length_bytes = record->length_bytes,
        .timestamp_max_ms = record->timestamp_max_ms,
        .batch_crc = record->batch_crc,
    };
}
