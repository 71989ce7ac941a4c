/* The inside of struct transaction_coordinator, for the files of this directory only. */
#ifndef FLOTILLA_BROKER_TRANSACTIONS_TRANSACTION_COORDINATOR_IMPL_H
#define FLOTILLA_BROKER_TRANSACTIONS_TRANSACTION_COORDINATOR_IMPL_H

#include "broker/transactions/transaction_coordinator.h"

enum transaction_outcome {
    TRANSACTION_COMMITTED,
    TRANSACTION_ABORTED,
    TRANSACTION_TIMED_OUT,
    TRANSACTION_FENCED,
    TRANSACTION_OUTCOMES
};

struct transaction_coordinator {
    struct transaction_coordinator_opts opts;
    struct coordinator_topic topic;
    struct txn_verifier verifier;
    struct env_timer expiry_timer;
    size_t markers_pending;
    uint64_t *outcomes[TRANSACTION_OUTCOMES];
    uint64_t *ids_expired;
    struct histogram *commit_latency;
};

struct transaction_shard {
    struct coordinator_shard shard;
    struct transaction_coordinator *coordinator;
    const struct transaction_store *store;
    struct transaction_driver *drivers; /* by transactional id */
    size_t growth_bytes;                /* by how much the writes in flight may enlarge the store */
    size_t bytes_max;                   /* see transaction_shard_bytes_max */
    uint64_t bytes_max_version;         /* of the metadata that it was computed from */
    bool is_reported_full, is_reported_too_large;
};

/* transaction_coordinator.c: the size of the store at which new ids are refused. */
size_t transaction_shard_bytes_max(struct transaction_shard *s);

/* transaction_driver.c */
void transaction_driver_submit(struct transaction_shard *s, struct transaction_request *r);
/* Restarts the timer or the markers of an active transaction that an earlier coordinator left. */
void transaction_driver_resume(struct transaction_shard *s, struct slice transactional_id);
/* Erases an id that has no active transaction. False: the id is in use. */
bool transaction_driver_expire(struct transaction_shard *s, struct slice transactional_id);
void transaction_drivers_close(struct transaction_shard *s);
/* Calls a request back with an error, later in this loop iteration. */
void transaction_request_fail(struct transaction_request *r, enum kafka_error error);

/* transaction_verifier.c: sets c->verifier, and serves the calls of other brokers' verifiers. */
void transaction_verifier_open(struct transaction_coordinator *c);

#endif
