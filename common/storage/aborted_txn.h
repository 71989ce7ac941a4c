/* One aborted transaction of a partition. Plain data. */
#ifndef FLOTILLA_STORAGE_ABORTED_TXN_H
#define FLOTILLA_STORAGE_ABORTED_TXN_H

#include <stdint.h>

/* Every transactional batch of the producer in [first_offset, marker_offset) is aborted. */
struct aborted_txn {
    int64_t producer_id;
    uint64_t first_offset;
    uint64_t marker_offset;
};

#endif
