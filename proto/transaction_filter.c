#include "proto/transaction_filter.h"

#include <stdlib.h>

#include "proto/txn_marker.h"

/* Replaces the first offset of a transaction whose marker was read. It keeps the list in order. */
#define ENDED INT64_MIN

static int compare(const void *a, const void *b)
{
    const struct fetch_aborted_transaction *x = a, *y = b;
    if (x->producer_id != y->producer_id) return x->producer_id < y->producer_id ? -1 : 1;
    return (x->first_offset > y->first_offset) - (x->first_offset < y->first_offset);
}

struct transaction_filter transaction_filter_of(struct fetch_aborted_transaction_array aborted)
{
    if (aborted.n > 1) qsort(aborted.at, aborted.n, sizeof *aborted.at, compare);
    return (struct transaction_filter){ aborted };
}

/* The producer's first transaction that has not ended, or NULL. */
static struct fetch_aborted_transaction *next_of(const struct transaction_filter *f,
                                                 int64_t producer_id)
{
    const struct fetch_aborted_transaction key = { .producer_id = producer_id,
                                                   .first_offset = ENDED };
    uint32_t low = 0, high = f->aborted.n;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (compare(&f->aborted.at[middle], &key) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    bool is_found = low < f->aborted.n && f->aborted.at[low].producer_id == producer_id;
    return is_found ? &f->aborted.at[low] : NULL;
}

bool transaction_filter_is_aborted(struct transaction_filter *f, const struct record_batch *batch)
{
    if (!record_batch_is_transactional(batch)) return false;
    struct fetch_aborted_transaction *t = next_of(f, batch->producer_id);
    if (t == NULL || t->first_offset > batch->base_offset) return false;
    if (record_batch_is_marker(batch)) t->first_offset = ENDED;
    return true;
}
