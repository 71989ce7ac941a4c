/* Writes records to a coordinator's partition. That is the only way to change its content, so a
 * coordinator never shows uncommitted state. The writes of one loop iteration share a batch.
 *
 * A write is owned by its starter until its callback, and used only on the event loop. */
#ifndef FLOTILLA_BROKER_COORDINATOR_COORDINATOR_WRITE_H
#define FLOTILLA_BROKER_COORDINATOR_COORDINATOR_WRITE_H

#include "broker/coordinator/coordinator_shard.h"

/* The most that a record takes besides its key and value. */
enum { COORDINATOR_RECORD_OVERHEAD_BYTES = 32 };

struct coordinator_write {
    /* Runs exactly once, never from inside a function of this header, and possibly after the shard
     * has closed.
     *
     * NONE: the records are committed and applied. NOT_COORDINATOR: the leadership has ended.
     * COORDINATOR_NOT_AVAILABLE: the write timed out, or the disk is full. After these two the
     * records may still commit. MESSAGE_TOO_LARGE: they exceed a batch or the content's limit.
     * Only in a transaction: INVALID_TXN_STATE (it has ended) and INVALID_PRODUCER_EPOCH. */
    void (*cb)(struct coordinator_write *w, enum kafka_error result);
    /* private */
    struct list node;
    struct env_deferred answer;
    enum kafka_error result;
    unsigned key_hash;
};

/* A transaction that its coordinator has verified during the shard's current term. */
struct coordinator_write_txn {
    int64_t producer_id;
    int16_t producer_epoch;
    int64_t number;
};

struct coordinator_write_opts {
    struct slice key; /* the group id or transactional id, for coordinator_writes_concern */
    size_t bytes;     /* keys, values and COORDINATOR_RECORD_OVERHEAD_BYTES for each record */
    const struct coordinator_write_txn *txn; /* NULL outside a transaction */
};

/* Begins an atomic write. If it returns true, call coordinator_write_add at least once and then
 * coordinator_write_finish. Otherwise the write fails with MESSAGE_TOO_LARGE. */
bool coordinator_write_begin(struct coordinator_shard *s, struct coordinator_write *w,
                             const struct coordinator_write_opts *opts);
/* Copies one record. A null value is a tombstone. */
void coordinator_write_add(struct coordinator_shard *s, struct slice key, struct slice value);
void coordinator_write_finish(struct coordinator_shard *s);
/* Fails a write instead of beginning it. */
void coordinator_write_reject(struct coordinator_shard *s, struct coordinator_write *w,
                              enum kafka_error error);

/* Whether a failed write may still commit. */
bool coordinator_writes_in_doubt(struct coordinator_shard *s);
/* By how much the writes that are unfinished or in doubt may still enlarge the content. */
size_t coordinator_writes_bytes(struct coordinator_shard *s);
/* Whether an unfinished write may concern the key, so that the content may be outdated. */
bool coordinator_writes_concern(const struct coordinator_shard *s, struct slice key);
/* For coordinator_shard_remove. */
void coordinator_writes_end(struct coordinator_shard *s);

#endif
