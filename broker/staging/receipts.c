#include "broker/staging/receipts.h"

#include <stdlib.h>

#include "broker/staging/staging_headers.h"
#include "common/base/assert.h"
#include "proto/txn_marker.h"

/* So that a baseline does not hold up the event loop. */
enum { BASELINE_OFFSETS_MAX = 16 * STATE_PAGE_OFFSETS };

static struct staging_receipt_range_array ranges_new(size_t capacity)
{
    struct staging_receipt_range_array ranges = { .at = calloc(capacity, sizeof *ranges.at) };
    ASSERT(ranges.at != NULL);
    return ranges;
}

static struct buf *encode(const struct staging_receipt *take_receipt)
{
    struct buf *payload = NULL;
    if (take_receipt->finished.n > 0) {
        struct writer w;
        writer_init(&w, NULL);
        staging_receipt_encode(&w, 0, take_receipt);
        payload = writer_finish_buf(&w);
        ASSERT(payload != NULL);
    }
    free(take_receipt->finished.at);
    return payload;
}

static int compare_ranges(const void *a, const void *b)
{
    const struct staging_receipt_range *x = a, *y = b;
    return (x->first_offset > y->first_offset) - (x->first_offset < y->first_offset);
}

static void sort_and_merge(struct staging_receipt_range_array *ranges)
{
    uint32_t kept = 0;
    qsort(ranges->at, ranges->n, sizeof *ranges->at, compare_ranges);
    for (uint32_t i = 0; i < ranges->n; i++) {
        if (kept > 0 && ranges->at[kept - 1].end_offset >= ranges->at[i].first_offset)
            ranges->at[kept - 1].end_offset = ranges->at[i].end_offset;
        else
            ranges->at[kept++] = ranges->at[i];
    }
    ranges->n = kept;
}

struct buf *receipt_of_intent(const struct forward_intent *intent, uint64_t target_end_offset)
{
    struct staging_receipt r = { .target = intent->target,
                                 .target_end_offset = target_end_offset,
                                 .finished = ranges_new(intent->n) };
    for (const struct forward_item *item = intent->items; item < intent->items + intent->n; item++)
        if (item->kind != COPY_CHECK)
            r.finished.at[r.finished.n++] =
                (struct staging_receipt_range){ item->offset, item->offset + 1 };
    sort_and_merge(&r.finished);
    return encode(&r);
}

struct buf *receipt_of_baseline(const struct message_states *m, uint64_t *offset,
                                uint64_t end_offset)
{
    struct staging_receipt r = { .target = slice_of_text(""),
                                 .finished = ranges_new(FORWARD_ITEMS_MAX) };
    uint64_t limit = *offset + BASELINE_OFFSETS_MAX;
    while (*offset < end_offset && *offset < limit && r.finished.n < FORWARD_ITEMS_MAX) {
        uint64_t pending = message_states_next_pending(m, *offset, end_offset);
        if (pending > *offset)
            r.finished.at[r.finished.n++] = (struct staging_receipt_range){ *offset, pending };
        *offset = pending < end_offset ? pending + 1 : end_offset;
    }
    return encode(&r);
}

bool batch_is_receipt(const struct record_batch *b)
{
    return !slice_is_null(txn_marker_receipt_payload(b));
}

bool receipt_parse(const struct record_batch *b, struct arena *arena, struct staging_receipt *out)
{
    struct reader r = reader_of(txn_marker_receipt_payload(b));
    staging_receipt_decode(&r, 0, arena, out);
    if (reader_done(&r) != STATUS_OK || out->finished.n > FORWARD_ITEMS_MAX) return false;
    uint64_t end_offset = 0;
    for (uint32_t i = 0; i < out->finished.n; i++) {
        const struct staging_receipt_range *range = &out->finished.at[i];
        if (range->first_offset < end_offset || range->end_offset <= range->first_offset)
            return false;
        end_offset = range->end_offset;
    }
    return end_offset <= (uint64_t)b->base_offset;
}
