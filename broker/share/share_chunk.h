/* A stretch of a partition's log that was read for a share group, and which of its offsets hold
 * records to deliver. The others are markers, aborted records and holes left by compaction.
 *
 * Owned by struct share_reader. It is created and freed on the event loop, and share_chunk_index
 * runs on any thread. Nothing here has effects. */
#ifndef FLOTILLA_BROKER_SHARE_SHARE_CHUNK_H
#define FLOTILLA_BROKER_SHARE_SHARE_CHUNK_H

#include "common/storage/aborted_txn.h"
#include "common/storage/entry.h"

/* Consecutive records of one batch. */
struct share_span {
    int64_t first_offset, end_offset;
    uint32_t batch;     /* index into `batches` */
    uint32_t first_key; /* index into `key_hashes`; UINT32_MAX if the keys were not read */
};

struct share_chunk {
    int64_t first_offset, end_offset; /* share_chunk_index sets the end */
    bool is_read_committed, has_keys;
    struct piece *batches;
    size_t batches_n;
    /* private */
    bool *is_foreign; /* by batch; NULL if none is for another group */
    struct aborted_txn *aborted;
    size_t aborted_n;
    struct share_span *spans;
    size_t spans_n, spans_capacity;
    uint64_t *key_hashes;
    size_t keys_n, keys_capacity;
};

struct share_chunk_source {
    int64_t first_offset;
    /* Optional. Whether the reader skips what a redrive has sent to this addressee. */
    bool (*is_foreign)(const void *reader, struct slice addressee);
    const void *reader;
    const struct entry *entries; /* at least one, and the first ends after first_offset */
    size_t entries_n;
    const struct aborted_txn *aborted;
    size_t aborted_n;
    bool is_read_committed, wants_keys;
};

struct share_chunk *share_chunk_new(const struct share_chunk_source *source);
void share_chunk_free(struct share_chunk *c);
/* Whether indexing has to read the records inside a batch, which is work for a job. */
bool share_chunk_needs_records(const struct share_chunk *c);
/* Finds the spans. The chunk may end before its last batch does, but is never empty. */
void share_chunk_index(struct share_chunk *c);

/* The first span that ends after the offset, or NULL. */
const struct share_span *share_chunk_span_from(const struct share_chunk *c, int64_t offset);
/* The offset lies in the span. */
uint64_t share_chunk_key_hash(const struct share_chunk *c, const struct share_span *span,
                              int64_t offset);

#endif
