/* How a partition leader asks the transaction coordinator whether a producer may open a transaction
 * in the partition (KIP-890). broker/transactions implements it.
 *
 * The verifier outlives every verification, and is used only on the event loop. */
#ifndef FLOTILLA_BROKER_PARTITION_TXN_VERIFIER_H
#define FLOTILLA_BROKER_PARTITION_TXN_VERIFIER_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/slice.h"
#include "common/base/uuid.h"

enum txn_verdict {
    /* At some moment after the start, a committed Ongoing transaction of this producer id and epoch
     * included the partition. */
    TXN_VERIFIED,
    TXN_NOT_ENROLLED,     /* INVALID_TXN_STATE, or TRANSACTION_ABORTABLE for newer clients */
    TXN_FENCED,           /* INVALID_PRODUCER_EPOCH */
    TXN_UNKNOWN_PRODUCER, /* INVALID_PRODUCER_ID_MAPPING */
    TXN_UNAVAILABLE,      /* the coordinator is unreachable or busy, so the client should retry */
};

/* Owned by its starter, which keeps it and the texts unchanged until the callback or the cancel. */
struct txn_verification {
    struct slice transactional_id;
    int64_t producer_id;
    int16_t producer_epoch;
    struct slice topic;
    struct uuid topic_id;
    int32_t partition;
    bool
        may_enrol; /* the coordinator adds the partition if it is missing (transaction version 2) */
    /* Runs exactly once unless it is canceled, and never from inside `start`. With TXN_VERIFIED,
     * txn_number is the number that the transaction's markers will carry. */
    void (*cb)(struct txn_verification *v, enum txn_verdict verdict, int64_t txn_number);
    void *verifier_state; /* for the verifier's own use */
};

struct txn_verifier {
    void (*start)(struct txn_verifier *verifier, struct txn_verification *v);
    /* The callback will not run. It may be called from inside another verification's callback. */
    void (*cancel)(struct txn_verifier *verifier, struct txn_verification *v);
};

#endif
