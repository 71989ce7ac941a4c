/* record_batch -- the 61 bytes in front of every entry of a log: Kafka's batch format 2 (KIP-98), and
 * internal batches in the same shape (internal_batch.h).
 *
 *   position  0 base_offset i64 | 8 length i32 (of what follows) | 12 leader_epoch i32 | 16 magic i8
 *            17 crc u32 | 21 attributes i16 | 23 last_offset_delta i32 | 27 base_timestamp i64
 *            35 max_timestamp i64 | 43 producer_id i64 | 51 producer_epoch i16
 *            53 base_sequence i32 | 57 count i32 | 61 records
 *
 * crc     Kafka's: CRC-32C from attributes to the end, so base_offset and leader_epoch are set in
 *         place without it. Internal batches: over everything but the CRC itself.
 * view    plain data over borrowed bytes; made without looking at CRC or records */
#ifndef FLOTILLA_PROTO_RECORD_BATCH_H
#define FLOTILLA_PROTO_RECORD_BATCH_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/buf.h"
#include "common/base/slice.h"
#include "common/base/status.h"

enum {
    BATCH_HEADER_BYTES = 61,
    BATCH_LENGTH_AT = 8,
    BATCH_OVERHEAD_BYTES = 12, /* base_offset and length, which length leaves out */
    BATCH_MAGIC_KAFKA = 2,
    BATCH_MAGIC_INTERNAL = 0x7f,
};

enum batch_codec { CODEC_NONE, CODEC_GZIP, CODEC_SNAPPY, CODEC_LZ4, CODEC_ZSTD, CODEC_COUNT };

enum batch_attribute {
    BATCH_CODEC_MASK = 0x07,
    BATCH_LOG_APPEND_TIME = 0x08, /* max_timestamp is the time of every record */
    BATCH_TRANSACTIONAL = 0x10,
    BATCH_CONTROL = 0x20,
    BATCH_DELETE_HORIZON = 0x40,
};

struct record_batch {
    struct slice bytes;   /* all of it, header included, nothing behind it */
    struct slice records; /* behind the header; compressed if there is a codec */
    int64_t base_offset;
    int32_t leader_epoch; /* = term; -1 from clients */
    uint8_t magic;
    uint32_t crc;
    uint16_t attributes;
    int32_t last_offset_delta; /* of an internal batch -1 */
    int64_t base_timestamp_ms;
    int64_t max_timestamp_ms;
    int64_t producer_id; /* -1: not idempotent */
    int16_t producer_epoch;
    int32_t base_sequence;
    int32_t count; /* of records; of an internal batch 0 */
};

/* The size of the batch that begins here, from its first 12 bytes. MALFORMED: too few bytes, or a
 * length that no batch has (below a header, above LIMIT_BATCH_BYTES). */
enum status record_batch_size(struct slice bytes, uint32_t *size_bytes);
/* The first batch of the bytes. MALFORMED: a wrong length, or it is not all there. */
enum status record_batch_view(struct slice bytes, struct record_batch *out);

static inline bool record_batch_is_internal(const struct record_batch *b)
{
    return b->magic == BATCH_MAGIC_INTERNAL;
}
static inline int64_t record_batch_offset_end(const struct record_batch *b)
{
    return b->base_offset + b->last_offset_delta + 1;
}
/* CODEC_COUNT and above: unknown. */
static inline unsigned record_batch_codec(const struct record_batch *b)
{
    return b->attributes & BATCH_CODEC_MASK;
}

/* For both kinds, by magic; false for an unknown magic. Reads every byte. */
bool record_batch_crc_holds(const struct record_batch *b);
/* The same for a batch that has just arrived in `buf`, whose received_crcs save most of the reading.
 * `buf` may be NULL. */
bool record_batch_received_crc_holds(const struct record_batch *b, const struct buf *buf);

/* Why a batch from a client is not taken. */
enum batch_fault {
    BATCH_FINE,
    BATCH_SHORT,     /* lengths do not fit: corrupt */
    BATCH_TOO_BIG,   /* above LIMIT_BATCH_BYTES */
    BATCH_NOT_ONE,   /* no batch, or more than one */
    BATCH_OLD_MAGIC, /* another format than 2 */
    BATCH_BAD_CRC,
    BATCH_BAD_CODEC,
    BATCH_BAD_COUNT, /* not last_offset_delta + 1, not positive, or more than the bytes can hold */
    BATCH_BAD_PRODUCER, /* ids and sequence that do not go together */
    BATCH_IS_CONTROL,   /* which only brokers write */
};

/* Everything that can be said without opening the records. *out is a view if BATCH_FINE. */
enum batch_fault record_batch_check(struct slice bytes, struct record_batch *out);
/* The same with record_batch_received_crc_holds. */
enum batch_fault record_batch_check_received(struct piece batch, struct record_batch *out);
const char *batch_fault_text(enum batch_fault fault);

/* Sets offset and term in place; an internal batch gets its CRC anew. The bytes lie in buf, and
 * nobody else may be reading them. */
void record_batch_stamp(struct buf *buf, struct slice batch, int64_t base_offset, uint32_t term);
/* Its largest time, and the CRC anew. */
void record_batch_stamp_max_time(struct buf *buf, struct slice batch, int64_t max_timestamp_ms);
/* The same, and clears the attribute that makes it a batch of the log's time. */
void record_batch_stamp_create_time(struct buf *buf, struct slice batch, int64_t max_timestamp_ms);
/* Makes it a batch of the log's time: attribute, max_timestamp, and the CRC anew. */
void record_batch_stamp_append_time(struct buf *buf, struct slice batch, int64_t now_ms);
/* Writes the CRC that belongs to the bytes as they are: the last step of building a batch. */
void record_batch_seal(struct buf *buf, struct slice batch);

#endif
