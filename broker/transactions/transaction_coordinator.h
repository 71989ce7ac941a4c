/* The transaction coordinator of a broker. It serves the transactional ids that belong to the
 * partitions of __transaction_state that this broker leads, writes their markers, and verifies
 * transactions for the partitions that this broker leads.
 *
 * Owned by struct broker and used only on the event loop. End it before the channel and the catalog,
 * and free it after the partitions have answered all appends. */
#ifndef FLOTILLA_BROKER_TRANSACTIONS_TRANSACTION_COORDINATOR_H
#define FLOTILLA_BROKER_TRANSACTIONS_TRANSACTION_COORDINATOR_H

#include "broker/agent/producer_ids.h"
#include "broker/coordinator/coordinator_shard.h"
#include "broker/coordinator/leader_channel.h"
#include "broker/transactions/transaction_store.h"
#include "common/base/metrics.h"

struct transaction_coordinator;
struct transaction_driver;

struct transaction_coordinator_opts {
    struct env *env;
    struct account *account;
    struct metrics *metrics;
    const struct catalog *catalog;
    const struct cluster *cluster;
    struct leader_channel *channel;
    struct producer_ids *producer_ids;
    int64_t timeout_max_ms;
    int64_t id_expiration_ms;
};

struct transaction_coordinator *
transaction_coordinator_new(const struct transaction_coordinator_opts *opts);
/* The leadership or state of some partition has changed. */
void transaction_coordinator_on_change(struct transaction_coordinator *c, struct partition *p);
/* Waiting and later requests fail with NOT_COORDINATOR. */
void transaction_coordinator_end(struct transaction_coordinator *c);
void transaction_coordinator_free(struct transaction_coordinator *c);

/* The shards. The content of a shard's partition is its struct transaction_store. */
struct coordinator_topic *transaction_coordinator_topic(struct transaction_coordinator *c);
/* As coordinator_shard_find. For an empty id the result is INVALID_REQUEST. */
enum kafka_error transaction_coordinator_find(struct transaction_coordinator *c,
                                              struct slice transactional_id,
                                              struct coordinator_shard **out);
/* Valid as long as the coordinator. */
struct txn_verifier *transaction_coordinator_verifier(struct transaction_coordinator *c);

/* One event from a producer. Its starter keeps it, and all that it points to, until the callback. */
struct transaction_request {
    struct slice transactional_id;
    struct transaction_event event;
    uint64_t connection; /* END: the serial number of the client's connection */
    /* Runs exactly once, and never from inside transaction_request_start. The result rests on
     * committed state. Besides the errors of transaction_decide and transaction_coordinator_find,
     * there are INVALID_TRANSACTION_TIMEOUT and CONCURRENT_TRANSACTIONS. */
    void (*cb)(struct transaction_request *r);
    struct transaction_result result;
    /* A classic EndTxn came on an older connection than the last accepted one. It may be a delayed
     * duplicate, so it was ignored, and the connection must be closed. */
    bool is_outdated;
    /* private */
    struct transaction_coordinator *coordinator;
    struct transaction_driver *driver; /* while it waits or is being written */
    struct list node;
    uint64_t started_us;
    struct env_timer deadline;
    struct env_deferred answer;
    struct partition_confirm confirm;
};

void transaction_request_start(struct transaction_coordinator *c, struct transaction_request *r);

#endif
