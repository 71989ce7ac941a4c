/* The offsets that open transactions have committed in one partition of __consumer_offsets, as the
 * encoded records that their commit markers will apply.
 *
 * Compaction keeps the last committed record of each key, whatever the order of the markers. So
 * that the ledger agrees with it, a record that takes effect discards the earlier pending values of
 * its key.
 *
 * Owned by struct ledger. Each group holds its own table of keys, which the functions take as `keys`. */
#ifndef FLOTILLA_BROKER_GROUP_CORE_PENDING_OFFSETS_H
#define FLOTILLA_BROKER_GROUP_CORE_PENDING_OFFSETS_H

#include "common/base/hash_table.h"
#include "common/base/list.h"
#include "common/base/slice.h"

struct pending_producer;

struct pending_offsets {
    size_t bytes; /* about what a checkpoint of them takes */
    /* private */
    struct pending_producer *producers;
};

struct pending_key {
    struct slice key;
    struct list values; /* struct pending_value, in log order; never empty */
    UT_hash_handle hh;
};

struct pending_value {
    int64_t producer_id;
    struct slice value;
    struct pending_key *key;
    struct list of_key;
    /* private */
    struct pending_key **keys;
    struct pending_producer *producer;
    struct list of_producer;
};

/* Copies the record, which replaces the producer's earlier value of the key. */
void pending_offsets_add(struct pending_offsets *p, struct pending_key **keys, int64_t producer_id,
                         struct slice key, struct slice value);
/* NULL if the key has no pending value. */
struct pending_key *pending_offsets_find(struct pending_key *keys, struct slice key);
/* NULL if the producer has no pending value. */
struct pending_value *pending_offsets_first_of(const struct pending_offsets *p,
                                               int64_t producer_id);

/* Each of these frees a key together with its last value. */
void pending_offsets_remove(struct pending_offsets *p, struct pending_value *v);
/* Removes v and the earlier values of its key. */
void pending_offsets_remove_through(struct pending_offsets *p, struct pending_value *v);
void pending_offsets_remove_key(struct pending_offsets *p, struct pending_key *k);

#endif
