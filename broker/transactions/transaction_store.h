/* The committed state of the transactional ids in one partition of __transaction_state.
 *
 * It is the partition's content (broker/partition/partition_extension.h). Every replica applies the records and
 * checkpoints the result, so a new coordinator has nothing to load. Owned by struct partition.
 * Pointers into it are valid until the next batch is applied. */
#ifndef FLOTILLA_BROKER_TRANSACTIONS_TRANSACTION_STORE_H
#define FLOTILLA_BROKER_TRANSACTIONS_TRANSACTION_STORE_H

#include "broker/partition/partition_extension.h"
#include "broker/transactions/transaction.h"
#include "common/base/hash_table.h"

struct transaction_store;

struct stored_transaction {
    struct slice transactional_id;
    struct transaction_value value;
    size_t size_bytes; /* transaction_store_id_bytes */
    /* private */
    struct slice encoded;
    UT_hash_handle hh;
};

extern const struct extension_type transaction_store_content;

/* NULL if the id is unknown. */
const struct stored_transaction *transaction_store_find(const struct transaction_store *store,
                                                        struct slice transactional_id);
/* Iterates from the least recently written id. NULL begins and ends. */
const struct stored_transaction *transaction_store_next(const struct transaction_store *store,
                                                        const struct stored_transaction *after);
size_t transaction_store_ids(const struct transaction_store *store);
/* The ids that are Ongoing or prepared. */
size_t transaction_store_active(const struct transaction_store *store);
/* The memory of all ids, which is more than their checkpoint takes. */
size_t transaction_store_bytes(const struct transaction_store *store);
/* The part of that which the active ids take. */
size_t transaction_store_active_bytes(const struct transaction_store *store);
/* The memory that one id would take with a value of that encoded size. */
size_t transaction_store_id_bytes(struct slice transactional_id,
                                  const struct transaction_value *value, size_t encoded_bytes);

/* The key and the value of a record. The caller owns one reference. */
struct buf *transaction_store_encode_key(struct slice transactional_id);
struct buf *transaction_store_encode_value(const struct transaction_value *value);

#endif
