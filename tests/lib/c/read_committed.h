/* What Kafka's Java consumer does with the aborted transactions of one Fetch response. */
#ifndef FLOTILLA_TESTS_LIB_READ_COMMITTED_H
#define FLOTILLA_TESTS_LIB_READ_COMMITTED_H

#include "proto/txn_marker.h"

struct listed_abort {
    int64_t producer_id, first_offset;
    bool is_over; /* its marker has been seen */
};

/* Call it for every batch of the response, in order. True: the application gets the records. */
static inline bool read_committed_delivers(struct listed_abort *aborts, size_t n,
                                           const struct record_batch *b)
{
    struct txn_marker marker;
    bool is_abort = txn_marker_parse(b, &marker) == STATUS_OK && marker.outcome == TXN_ABORT;
    bool is_hidden = record_batch_is_marker(b);
    for (size_t i = 0; i < n && record_batch_is_transactional(b); i++) {
        struct listed_abort *a = &aborts[i];
        if (a->is_over || a->producer_id != b->producer_id ||
            a->first_offset >= record_batch_offset_end(b))
            continue;
        a->is_over = is_abort;
        is_hidden = true;
    }
    return !is_hidden;
}

#endif
