/* entry -- the descriptor of one raft log entry, which is one batch: a Kafka record batch as the
 * client sent it, or an internal batch of ours (proto/record_batch.h). Plain data. */
#ifndef FLOTILLA_STORAGE_ENTRY_H
#define FLOTILLA_STORAGE_ENTRY_H

#include <stdint.h>

#include "common/base/buf.h"

/* On disk in index records and in peer frames: values never change meaning. */
enum entry_type {
    ENTRY_BATCH = 1,         /* Kafka records: takes `count` offsets */
    ENTRY_CONFIGURATION = 2, /* members of the raft group */
    ENTRY_BARRIER = 3,       /* a leader's first entry, and for reads */
    ENTRY_COMMAND = 4,       /* the controllers' metadata commands */
    ENTRY_LOG_START = 5,     /* the log start offset moved to `offset in its payload` */
    ENTRY_CLOSING = 6,       /* the topic is deleted; only barriers may follow */
    ENTRY_LEVEL = 7,         /* later entries may use the formats of this feature level */
    ENTRY_ABORTED = 8,       /* a part of the aborted-transaction index */
    ENTRY_SHARE = 9,         /* the delivery state of share groups */
    ENTRY_FORWARD = 10,      /* opens or closes an intent to forward records */
    ENTRY_TIMERS = 11,       /* the timers of a staging partition */
    ENTRY_MIRROR = 12,       /* the beginning, progress and end of mirroring */
    ENTRY_TIERING = 13,      /* the objects in the bucket, and the local start offset */
};

struct entry {
    uint64_t index; /* raft, from 1 */
    uint32_t term;  /* 1 .. 2^31 - 1; the batch's partitionLeaderEpoch */
    enum entry_type type;
    uint64_t offset; /* of its first record; of the next record for types that take none */
    uint32_t count;  /* offsets taken: last_offset_delta + 1; 0 for internal batches */
    uint32_t length_bytes;
    int64_t timestamp_max_ms;
    uint32_t batch_crc; /* the batch's own CRC field */
    struct piece piece; /* its bytes, or buf == NULL when they are on disk only */
};

static inline uint64_t entry_offset_end(const struct entry *e)
{
    return e->offset + e->count;
}

#endif
