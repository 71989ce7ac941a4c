/* Tells a read_committed reader which batches of one partition in a Fetch response belong to aborted
 * transactions. It is pure, and borrows and reorders the response's list of those transactions. */
#ifndef FLOTILLA_PROTO_TRANSACTION_FILTER_H
#define FLOTILLA_PROTO_TRANSACTION_FILTER_H

#include "proto/gen/fetch.h"
#include "proto/record_batch.h"

struct transaction_filter {
    /* private */
    struct fetch_aborted_transaction_array aborted; /* by producer id, then first offset */
};

struct transaction_filter transaction_filter_of(struct fetch_aborted_transaction_array aborted);
/* Must see every batch of the response in order, including markers. */
bool transaction_filter_is_aborted(struct transaction_filter *f, const struct record_batch *batch);

#endif
