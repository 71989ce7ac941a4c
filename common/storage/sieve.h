/* sieve -- one batch through a compaction: which of its records stay. Pure.
 * goes    a record whose key stands again further on, among the records that the map knows; and a
 *         tombstone (no value) whose time is over; a record below purge_offset or in `discarded`; the batches
 *         of aborted transactions, unopened; and markers, because no state is ever read from them again
 * stays   everything else, at its offset: also what has no key, and what cannot be opened; nobody can
 *         say that it was replaced. A marker that ends a file stays whole, because sarama
 *         fails on an empty control batch
 * time    as in Kafka (KIP-534): the first compaction that keeps a tombstone writes into its batch
 *         until when readers shall still see it. A hold extends that time for the batches it covers
 * order   a sieve sees all batches from the log's first on: a tombstone behind one that stays though some of
 *         its records should go, or may have to, stays with it */
#ifndef FLOTILLA_STORAGE_SIEVE_H
#define FLOTILLA_STORAGE_SIEVE_H

#include "common/base/offset_set.h"
#include "common/storage/aborted_txn.h"
#include "common/storage/key_map.h"
#include "proto/record_batch.h"

/* Aborted transactions, in the order that aborted_set_sort gives them. */
struct aborted_set {
    struct aborted_txn *rows;
    size_t n;
};
void aborted_set_sort(struct aborted_set *set);
bool aborted_set_has(const struct aborted_set *set, const struct record_batch *batch);

struct sieve {
    const struct aborted_set *aborted; /* may be NULL */
    const struct key_map *keys;
    uint64_t keys_end;                  /* records from here on are not in the map: they stay */
    uint64_t purge_offset;              /* not 0: a purge, which has no map */
    const struct offset_set *discarded; /* not NULL: there is no map either */
    int64_t now_ms;
    int64_t delete_retention_ms;
    /* The tombstones of batches that reach this offset stay for hold_ms after their horizon. */
    uint64_t hold_offset;
    int64_t hold_ms;
    bool has_deleted; /* a batch so far may have what a tombstone deletes */
    /* The last record before this offset stays, even if it is an expired tombstone. 0: none does. */
    uint64_t log_end_offset;
};

enum sieved_kind {
    SIEVED_WHOLE, /* as it was */
    SIEVED_LESS,  /* another batch in its place */
    SIEVED_GONE,
};

struct sieved {
    enum sieved_kind kind;
    struct buf *batch; /* LESS: the caller's */
    uint64_t records_n, kept_n;
    bool is_closed_to_us; /* it could not be opened, or what is left of it not be closed */
};

/* keep_place: if all of it goes, an empty batch takes its offsets. A batch stays whole if we compress what
 * is left so much worse than its producer did that no batch can hold it. OK; NO_MEMORY. */
enum status sieve_batch(struct sieve *s, const struct record_batch *batch, bool keep_place,
                        struct sieved *out);

/* Whether the batch's delete horizon has passed, but the hold keeps its tombstones. */
bool sieve_holds(const struct sieve *s, const struct record_batch *batch);

/* Whether the batch has expired tombstones and ends the log, so that its last record is spared. */
bool sieve_spares_last_record(const struct sieve *s, const struct record_batch *batch);

/* The batch's keys into the map, of records from `from` on. *end: behind the last one that is in it,
 * which is the batch's end unless the map is full. */
enum status sieve_learn(struct key_map *keys, const struct record_batch *batch, uint64_t from,
                        uint64_t *end);

#endif
