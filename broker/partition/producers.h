/* producers -- idempotence of one partition: which batches of which producer it has (KIP-98).
 *
 * committed   what applied batches say: equal on every replica at the same index, part of the
 *             replica's snapshot. Fed by producers_commit in index order, by nothing else.
 * pending     what this leader appended and is not committed yet: checked too, so that a repeat of a
 *             batch in flight joins it instead of being appended twice. Gone when leadership is.
 *
 * A producer is remembered by its last BATCHES_KEPT batches. The longest unused one is forgotten when
 * there are more than PRODUCERS_MAX, and when it wrote nothing for the expiration. That is measured by
 * the log's time, the largest batch time so far: not by a clock, as replicas must agree, and not by the
 * producer's own times, as who copies old records writes now. One batch can move the log's time by
 * years, so the last PRODUCERS_KEPT that wrote are never too old, nor are those whose last batch arrived
 * within the expiration (producers_keep_from).
 *
 * The table also tracks transactions. A producer with an open transaction is never forgotten, and a
 * marker with a higher epoch restarts the producer's sequence at 0.
 *
 * A forwarder (broker/forwarding/forwarder.h) is a producer with an id from 2^62 on. Its epoch and
 * sequence together are one rising number, which may have gaps, and it does not expire.
 *
 * The tables of one broker share a struct producer_pool, which orders their entries by last use so
 * that partition_producers.c can bound them together.
 * owner  struct partition; loop thread; pure: no effects */
#ifndef FLOTILLA_BROKER_PARTITION_PRODUCERS_H
#define FLOTILLA_BROKER_PARTITION_PRODUCERS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/buf.h"
#include "common/base/free_list.h"
#include "common/base/list.h"
#include "common/base/status.h"
#include "proto/forwarder_id.h"

enum {
    BATCHES_KEPT = 5, /* KIP-98: a client has at most five batches in flight */
    PRODUCERS_KEPT = 256,
    PRODUCERS_MAX = 100000,
    PRODUCER_EXPIRATION_MS = 24 * 3600 * 1000, /* Kafka's producer.id.expiration.ms */
    PRODUCERS_NEVER_SELECTED = 64, /* the most recent of each table, by producer_pool_select */
    OPEN_TRANSACTIONS_MAX = 50000, /* per partition; a further one gets a retriable error */
    FORWARDERS_MAX = 65536, /* per partition, more than a cluster has sources; the idlest goes */
    PRODUCER_BYTES = 336,   /* of one entry, with its share of the allocator and the table */
};

/* The bits of a forwarder's number that are its sequence. The epoch has the others. */
enum { FORWARDER_SEQUENCE_BITS = 31 };

struct producers;

/* All zeros is an empty pool. */
struct producer_pool {
    size_t count;   /* committed entries of all tables */
    uint64_t added; /* how many were ever added */
    /* private */
    struct list by_use;
    struct free_list spare_pending;
};

/* Its tables must be freed first. */
void producer_pool_close(struct producer_pool *pool);

enum producer_batch_kind { PRODUCER_PLAIN, PRODUCER_TRANSACTIONAL, PRODUCER_MARKER };

/* What a record batch says of its producer; producer_id -1 = not idempotent. */
struct producer_batch {
    int64_t producer_id;
    int16_t epoch;
    int32_t sequence_first; /* -1: a marker, or a batch of the broker's own */
    uint32_t count;         /* records, >= 1 */
    uint64_t offset;
    uint64_t index; /* raft */
    int64_t timestamp_max_ms;
    enum producer_batch_kind kind;
    int64_t txn_number;        /* of a marker, or of the verification of a pending batch; else 0 */
    int32_t coordinator_epoch; /* of a marker */
    uint64_t applied_ms;       /* this replica's monotonic clock, which decides nothing */
};

enum producers_verdict {
    PRODUCERS_APPEND, /* the next one, or the first */
    PRODUCERS_MIDDLE, /* not the first, of a producer that is not known here (any more): append */
    PRODUCERS_REPEAT, /* committed before: answer its offset */
    PRODUCERS_IN_FLIGHT, /* appended before, not committed: wait for `index`, answer its offset */
    PRODUCERS_OUT_OF_ORDER, /* a gap, or older than what is remembered: 45 */
    PRODUCERS_FENCED,       /* an older epoch: 47 */
};

struct producers *producers_new(int64_t expiration_ms);
void producers_free(struct producers *p);
/* The table must be empty, and the pool must outlive it. */
void producers_join(struct producers *p, struct producer_pool *pool, void *owner);
size_t producers_count(const struct producers *p);

/* offset and index of the earlier batch are filled for REPEAT and IN_FLIGHT, offset for OUT_OF_ORDER: its last. */
enum producers_verdict producers_check(struct producers *p, const struct producer_batch *b,
                                       uint64_t *offset, uint64_t *index);
/* After REPEAT: the largest timestamp of the earlier batch. It is -1 if that batch is older than the
 * last producers_load, because a snapshot has no timestamps. */
int64_t producers_repeat_timestamp_ms(struct producers *p, const struct producer_batch *b);
/* The leader appended it (after APPEND or MIDDLE). */
void producers_pend(struct producers *p, const struct producer_batch *b);
/* It is committed and applied; also those that were never pending here. */
void producers_commit(struct producers *p, const struct producer_batch *b);
/* The number that follows a forwarder's last committed record; 0 if there is none. */
uint64_t producers_forwarded_end(const struct producers *p, int64_t producer_id);
/* Leadership ended: what is not committed is unknown. */
void producers_drop_pending(struct producers *p);

/* A producer's transaction as the leader sees it, with the pending batches included. */
struct producer_txn {
    bool is_open;
    int16_t epoch;           /* the highest so far; -1 for an unknown producer */
    int64_t ended_number;    /* the highest of any marker */
    uint64_t marker_index;   /* of the last pending marker; 0: none is pending */
    int64_t verified_number; /* the highest that this replica appended a batch for as leader */
};
struct producer_txn producers_txn(const struct producers *p, int64_t producer_id);

/* The committed state of one producer. */
struct producer_state {
    int64_t producer_id;
    int16_t epoch;
    int32_t last_sequence; /* -1: none in this epoch */
    int64_t last_timestamp_ms;
    int32_t coordinator_epoch; /* of its last marker; -1: none */
    int64_t ended_number;
    int64_t txn_first_offset; /* of its open transaction; -1: none */
    uint64_t txn_since_ms;    /* applied_ms of that batch; 0 if it was loaded */
};
/* Both return false if there is none. */
bool producers_state(const struct producers *p, int64_t producer_id, struct producer_state *out);
bool producers_oldest_open(const struct producers *p, struct producer_state *out);
size_t producers_open_count(const struct producers *p);
/* In the same order on every replica. `each` must not change the table. */
void producers_each(const struct producers *p,
                    void (*each)(void *arg, const struct producer_state *state), void *arg);

/* Producers whose last batch starts at or above this offset do not expire. It is not saved, and is
 * UINT64_MAX at first. */
void producers_keep_from(struct producers *p, uint64_t offset);
/* Forgets the producers whose last committed batch starts below this offset. */
void producers_forget_below(struct producers *p, uint64_t offset);
/* Selects up to n of the longest unused entries, and forgets none. Calls `expire` once for each
 * table that has some, with its owner and the offset for producers_forget_below. */
void producer_pool_select(struct producer_pool *pool, size_t n,
                          void (*expire)(void *owner, uint64_t below_offset));

/* The committed part. Load replaces everything; MALFORMED, CORRUPT leave it empty. A table that has
 * never seen a transaction is saved in the format of feature level 1. */
struct buf *producers_save(const struct producers *p);
enum status producers_load(struct producers *p, struct slice bytes);

#endif
