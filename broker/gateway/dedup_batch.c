#include "broker/gateway/dedup_batch.h"

#include <stdlib.h>

#include "broker/partition/dedup_headers.h"
#include "common/base/assert.h"

static int compare_items(const void *left, const void *right)
{
    const struct dedup_item *a = *(struct dedup_item *const *)left;
    const struct dedup_item *b = *(struct dedup_item *const *)right;
    if (a->id.n != b->id.n) return a->id.n < b->id.n ? -1 : 1;
    int order = memcmp(a->id.at, b->id.at, a->id.n);
    return order != 0 ? order : (a > b) - (a < b);
}

void dedup_batch_init(struct dedup_batch *b, struct dedup_item *items, uint32_t n)
{
    *b = (struct dedup_batch){ items, n, .pending_n = n };
    struct dedup_item **sorted = malloc((n + 1) * sizeof *sorted);
    ASSERT(sorted != NULL);
    size_t sorted_n = 0;
    for (struct dedup_item *x = items; x < items + n; x++) {
        struct dedup_headers h = dedup_headers_of(x->record);
        *x = (struct dedup_item){ x->record, .offset = -1, .message_id = h.message_id, .id = h.id };
        if (!slice_is_null(h.id)) sorted[sorted_n++] = x;
    }
    qsort(sorted, sorted_n, sizeof *sorted, compare_items);
    for (size_t i = 1, first = 0; i < sorted_n; i++) {
        if (slice_equal(sorted[i]->id, sorted[first]->id))
            sorted[i]->first = sorted[first];
        else
            first = i;
    }
    free(sorted);
}

static bool is_sent(const struct dedup_item *x)
{
    return x->state == DEDUP_PENDING && x->first == NULL;
}

struct buf *dedup_batch_encode(const struct dedup_batch *b)
{
    ASSERT(b->pending_n > 0);
    struct record *records = malloc(b->pending_n * sizeof *records);
    ASSERT(records != NULL);
    uint32_t n = 0;
    for (const struct dedup_item *x = b->items; x < b->items + b->n; x++)
        if (is_sent(x)) records[n++] = *x->record;
    struct buf *batch = record_batch_new(NULL, records, n, RECORD_BATCH_PLAIN);
    free(records);
    return batch;
}

static void settle(struct dedup_batch *b, struct dedup_item *x, enum dedup_state state,
                   int64_t offset, struct uuid message_id)
{
    ASSERT(x->state == DEDUP_PENDING);
    x->state = state;
    x->offset = offset;
    x->message_id = message_id;
    b->pending_n--;
}

void dedup_batch_read(struct dedup_batch *b, const struct produce_partition_result *result)
{
    const struct produce_duplicate_array *duplicates = &result->duplicates;
    uint32_t next = 0;
    int32_t index = 0;
    for (struct dedup_item *x = b->items; x < b->items + b->n; x++) {
        if (x->state != DEDUP_PENDING) continue;
        if (x->first != NULL) {
            if (x->first->state != DEDUP_PENDING)
                settle(b, x, DEDUP_DUPLICATE, x->first->offset, x->first->message_id);
            continue;
        }
        if (duplicates->n == 0) {
            settle(b, x, DEDUP_STORED, result->base_offset + index, x->message_id);
        } else if (next < duplicates->n && duplicates->at[next].batch_index == index) {
            const struct produce_duplicate *original = &duplicates->at[next++];
            settle(b, x, DEDUP_DUPLICATE, original->offset, original->message_id);
        }
        index++;
    }
}
