/* The bytes and names of the journal's files. proto/schema/disk.schema has the layouts. Pure. */
#ifndef FLOTILLA_STORAGE_JOURNAL_FORMAT_H
#define FLOTILLA_STORAGE_JOURNAL_FORMAT_H

#include "common/storage/durable.h"
#include "proto/wire.h"

enum {
    /* Two files take turns. The third lets a restart begin while both are still needed. */
    JOURNAL_FILES = 3,
    JOURNAL_BLOCK_BYTES = ENV_DIRECT_ALIGNMENT,
    JOURNAL_HEAD_BYTES = 32,
};

void journal_path(char out[STORAGE_PATH_SIZE], const char *folder, int file);

struct journal_frame {
    uint32_t salt;
    uint64_t sequence;
    uint32_t body_bytes;
    uint32_t body_crc;
};

/* With its head and padding. */
static inline uint64_t journal_frame_bytes(uint64_t body_bytes)
{
    uint64_t blocks =
        (JOURNAL_HEAD_BYTES + body_bytes + JOURNAL_BLOCK_BYTES - 1) / JOURNAL_BLOCK_BYTES;
    return blocks * JOURNAL_BLOCK_BYTES;
}

/* Fills journal_frame_bytes(body->size_bytes) bytes at `out`. Any thread. */
void journal_frame_encode(uint32_t salt, uint64_t sequence, const struct message *body,
                          uint8_t *out);
/* CORRUPT: these bytes are not the head of a frame with this salt. UNSUPPORTED_VERSION. */
enum status journal_frame_decode(const uint8_t at[JOURNAL_HEAD_BYTES], uint32_t salt,
                                 struct journal_frame *out);

struct journal_record {
    uint64_t raft_group, replica_id;
    uint64_t index;
    uint32_t term_before;
    struct slice batch;
    struct buf *batch_buf; /* holds `batch`, which the encoder then need not copy; may be NULL */
};

void journal_record_encode(struct writer *w, const struct journal_record *record);
/* False at the end of the input, and if it is malformed, which `r` then says. */
bool journal_record_next(struct reader *r, struct journal_record *out);

#endif
