/* Writes the markers of a prepared transaction: the coordinator's side sends one to the leader of
 * each partition, and the leader's side appends it. Markers are idempotent, so they are sent until
 * they have committed or their topic is deleted.
 *
 * The operation is owned by its starter and used only on the event loop. */
#ifndef FLOTILLA_BROKER_TRANSACTIONS_TRANSACTION_MARKERS_H
#define FLOTILLA_BROKER_TRANSACTIONS_TRANSACTION_MARKERS_H

#include "broker/coordinator/leader_channel.h"
#include "broker/transactions/transaction.h"

struct marker_call;

struct transaction_markers {
    /* Runs once all markers have committed, and never from inside transaction_markers_start. */
    void (*cb)(struct transaction_markers *m);
    size_t *pending_total; /* a counter to which the operation adds its unfinished markers */
    /* private */
    struct marker_call *calls;
    size_t calls_n, pending;
};

/* The transaction has at least one partition. Cancel the operation before the channel ends. */
void transaction_markers_start(struct transaction_markers *m, struct leader_channel *channel,
                               const struct transaction_value *prepared, int32_t coordinator_epoch);
/* The callback will not run. Does nothing unless the operation is running. */
void transaction_markers_cancel(struct transaction_markers *m);

/* Makes this broker append the markers that coordinators send to it. */
void transaction_markers_serve(struct leader_channel *channel);

#endif
