/* Decides what to copy of the batches that a source returned for one partition. They are untrusted.
 * Everything here is pure, and borrows its input. */
#ifndef FLOTILLA_BROKER_MIRROR_SOURCE_BATCHES_H
#define FLOTILLA_BROKER_MIRROR_SOURCE_BATCHES_H

#include "proto/gen/mirror_log.h"
#include "proto/transaction_filter.h"

/* Each filler closes 2^28 - 1 offsets, so the largest hole takes 65,537 entries. */
#define MIRROR_HOLE_OFFSETS_MAX (INT64_C(1) << 44)
/* No source offset is higher, which leaves room for the clients' records after a promotion. */
#define MIRROR_OFFSET_MAX (INT64_C(1) << 62)

struct source_batches {
    struct slice rest;     /* the bytes that have not been looked at */
    int64_t next_offset;   /* at first the fetch offset; at most MIRROR_OFFSET_MAX */
    int64_t stable_offset; /* as the response says */
    struct transaction_filter aborted;
};

enum source_batch_action {
    SOURCE_BATCH_NONE, /* the response has no further complete and decided batch */
    SOURCE_BATCH_COPY,
    SOURCE_BATCH_SKIP, /* it is aborted or empty, and leaves a hole */
    SOURCE_BATCH_TRIM, /* it begins below from_offset; see source_batch_trim */
    SOURCE_BATCH_UNREADABLE,
};

struct source_batch {
    enum source_batch_action action;
    struct record_batch view;
    /* The offsets that it settles, including a hole before it. Of an unreadable batch, end_offset is
     * what its header claims, or -1. */
    int64_t from_offset, end_offset;
    bool shows_compaction; /* some offset in that range has lost its record */
    const char *fault;     /* why it is unreadable; static */
};

/* Moves past the next batch that reaches beyond next_offset. */
struct source_batch source_batches_next(struct source_batches *s);

enum source_match {
    SOURCE_MATCH_PENDING,   /* the response has no complete batch */
    SOURCE_MATCH_PLAUSIBLE, /* it is the same batch, or compaction has left nothing to compare */
    SOURCE_MATCH_DIFFERS,
};

/* Compares a copied batch with what the source now returns from that batch's base offset. */
enum source_match source_batches_match(struct slice records, const struct mirror_fingerprint *copy);

/* The same for the last batch of a log that the source is said to have copied. The source then has not
 * cut the records into other batches, and lacks them only if it `may_compact`. Both logs have the
 * offsets from `start_offset` on. */
enum source_match source_batches_match_original(struct slice records,
                                                const struct mirror_fingerprint *original,
                                                int64_t start_offset, bool may_compact);

/* A batch with the records from `from_offset` on, which lies inside the given one. It has no account,
 * and is NULL if no record is left. Returns OK, CORRUPT, TOO_BIG or NO_MEMORY. It may take long. */
enum status source_batch_trim(const struct record_batch *batch, int64_t from_offset,
                              struct buf **out);

#endif
