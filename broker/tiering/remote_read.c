/* Serves reads and searches below the local start offset from downloaded ranges (download.c).
 *
 * Readers get a copy of their batches. It counts against the broker's memory like any response, and
 * a slow client then cannot pin the cache. */
#include <string.h>

#include "broker/partition/partition_import.h"
#include "broker/tiering/tiering_impl.h"
#include "common/storage/index.h"

/* Takes the next batch that ends above the offset. The range has been verified. */
static bool next_batch(struct slice *batches, uint64_t offset, struct record_batch *out)
{
    while (batches->n > 0) {
        enum status s = record_batch_view(*batches, out);
        ASSERT(s == STATUS_OK);
        *batches = slice_of(batches->at + out->bytes.n, batches->n - out->bytes.n);
        if ((uint64_t)record_batch_offset_end(out) > offset) return true;
    }
    return false;
}

static void copy_batches(const struct tiered_partition *tp, struct slice batches, size_t n,
                         struct rlog_read *out)
{
    struct buf *copy = buf_copy(tp->service->opts.account, batches);
    struct slice rest = buf_slice(copy);
    out->entries = calloc(n, sizeof *out->entries);
    ASSERT(out->entries != NULL);
    for (struct record_batch b; next_batch(&rest, 0, &b);)
        out->entries[out->n++] = (struct entry){ .term = (uint32_t)b.leader_epoch,
                                                 .type = ENTRY_BATCH,
                                                 .offset = (uint64_t)b.base_offset,
                                                 .count = (uint32_t)b.last_offset_delta + 1,
                                                 .length_bytes = (uint32_t)b.bytes.n,
                                                 .timestamp_max_ms = b.max_timestamp_ms,
                                                 .batch_crc = b.crc,
                                                 .piece = { buf_ref(copy), b.bytes } };
    ASSERT(out->n == n);
    /* The lost cluster's leader epochs mean nothing here, and may be higher than this one's. */
    const struct tiering_restore *restore = &tp->manifest.restore;
    for (struct entry *e = out->entries; e < out->entries + n && e->offset < restore->end_offset;
         e++) {
        e->term = restore->term;
        record_batch_stamp(copy, e->piece.slice, (int64_t)e->offset, e->term);
    }
    buf_unref(copy);
}

/* ---- reads ---- */

/* As in the local log, at least one batch with records comes if the range has one. Returns the
 * offset after the last batch. */
static uint64_t take_batches(const struct tiered_partition *tp, struct slice batches,
                             uint64_t end_offset, struct partition_read *rd)
{
    struct slice taken = { NULL, 0 };
    uint64_t offset = rd->offset;
    size_t n = 0;
    bool has_records = false;
    for (struct record_batch b; offset < end_offset && next_batch(&batches, offset, &b); n++) {
        if (has_records && taken.n + b.bytes.n > rd->bytes_max) break;
        if (n == 0) taken.at = b.bytes.at;
        taken.n += b.bytes.n;
        has_records |= b.bytes.n > BATCH_HEADER_BYTES;
        offset = (uint64_t)record_batch_offset_end(&b);
    }
    ASSERT(n > 0);
    copy_batches(tp, taken, n, &rd->entries);
    return offset;
}

static void take_aborted(const struct remote_footer *footer, uint64_t end_offset,
                         struct partition_read *rd)
{
    ARRAY_OF(struct aborted_txn) rows = { 0 };
    for (uint32_t i = 0; i < footer->aborted.n; i++) {
        const struct remote_aborted *row = &footer->aborted.at[i];
        if (row->marker_offset >= rd->offset && row->first_offset < end_offset)
            ARRAY_APPEND(&rows, (struct aborted_txn){ row->producer_id, row->first_offset,
                                                      row->marker_offset });
    }
    rd->aborted.rows = rows.at;
    rd->aborted.n = rows.n;
}

static void prefetch(struct tiered_partition *tp, uint64_t offset, unsigned ranges)
{
    const struct object_chain *chain = &tp->manifest.chain;
    uint64_t end_offset =
        tp->restorer != NULL ? chain->end_offset : tp->manifest.local_start_offset;
    for (; ranges > 0 && offset < end_offset; ranges--) {
        struct downloaded_range range;
        size_t i = chain_find(chain, offset);
        if (restore_is_hole(&chain->objects.at[i])) return;
        (void)download_range(tp, &chain->objects.at[i], offset, DOWNLOAD_PREFETCH, &range);
        if (range.end_offset == 0) return;
        uint64_t object_end = chain_object_end(chain, i);
        offset = range.end_offset < object_end ? range.end_offset : object_end;
    }
}

static void read_hole(struct tiered_partition *tp, uint64_t end_offset, struct partition_read *rd)
{
    uint64_t count = end_offset - rd->offset;
    struct buf *filler =
        partition_filler_new(count < INDEX_COUNT_MAX ? (uint32_t)count : INDEX_COUNT_MAX);
    record_batch_stamp(filler, buf_slice(filler), (int64_t)rd->offset, tp->manifest.restore.term);
    copy_batches(tp, buf_slice(filler), 1, &rd->entries);
    buf_unref(filler);
    prefetch(tp, end_offset, 1);
}

enum status remote_read(void *state, struct partition_read *rd)
{
    struct tiered_partition *tp = state;
    const struct object_chain *chain = &tp->manifest.chain;
    size_t i = chain_find(chain, rd->offset);
    ASSERT(i < chain->objects.n && chain->objects.at[i].first_offset <= rd->offset);
    if (restore_is_hole(&chain->objects.at[i])) {
        read_hole(tp, chain_object_end(chain, i), rd);
        return STATUS_OK;
    }
    struct downloaded_range range;
    enum status s = download_range(tp, &chain->objects.at[i], rd->offset, DOWNLOAD_DEMAND, &range);
    if (s != STATUS_OK) return s;
    uint64_t end_offset = chain_object_end(chain, i);
    if (range.end_offset < end_offset) end_offset = range.end_offset;
    uint64_t next_offset = take_batches(tp, range.batches, end_offset, rd);
    if (rd->is_read_committed) take_aborted(range.footer, next_offset, rd);
    if (next_offset >= end_offset) download_mark_spent(range.download);
    /* A reader that has reached a prefetched range is likely to go on. */
    prefetch(tp, end_offset, range.was_prefetched ? 2 : 1);
    return STATUS_OK;
}

/* ---- searches by time ---- */

static int64_t max_timestamp_of(const struct remote_object *o)
{
    return o->is_untimed ? -1 : o->max_timestamp_ms;
}

static bool is_remote(const struct tiered_partition *tp, size_t i)
{
    const struct object_chain *chain = &tp->manifest.chain;
    return i < chain->objects.n &&
           chain->objects.at[i].first_offset < tp->manifest.local_start_offset;
}

static enum status find_in_object(struct tiered_partition *tp, size_t i,
                                  struct remote_search search, struct rlog_read *out)
{
    const struct remote_object *o = &tp->manifest.chain.objects.at[i];
    uint64_t offset = search.from_offset > o->first_offset ? search.from_offset : o->first_offset;
    uint64_t end_offset = chain_object_end(&tp->manifest.chain, i);
    const struct remote_footer *footer;
    enum status s = download_footer(tp, o, &footer);
    while (s == STATUS_OK && offset < end_offset) {
        size_t block = object_block_of(footer, offset);
        uint64_t block_end = object_block_end(footer, block);
        struct downloaded_range range = { .batches.n = 0 };
        if (footer->blocks.at[block].max_timestamp_ms >= search.timestamp_ms)
            s = download_range(tp, o, offset, DOWNLOAD_DEMAND, &range);
        for (struct record_batch b; s == STATUS_OK && offset < end_offset && offset < block_end &&
                                    next_batch(&range.batches, offset, &b);) {
            offset = (uint64_t)record_batch_offset_end(&b);
            if (b.max_timestamp_ms < search.timestamp_ms) continue;
            copy_batches(tp, b.bytes, 1, out);
            download_mark_spent(range.download);
            return STATUS_OK;
        }
        offset = block_end;
    }
    return s == STATUS_OK ? STATUS_NOT_FOUND : s;
}

/* Raises *largest_ms to the largest timestamp of the object's batches from the offset on. */
static enum status find_largest_from(struct tiered_partition *tp, const struct remote_object *o,
                                     uint64_t offset, int64_t *largest_ms)
{
    const struct remote_footer *footer;
    enum status s = download_footer(tp, o, &footer);
    if (s != STATUS_OK) return s;
    size_t first = object_block_of(footer, offset);
    for (size_t i = first + 1; i < footer->blocks.n; i++)
        if (footer->blocks.at[i].max_timestamp_ms > *largest_ms)
            *largest_ms = footer->blocks.at[i].max_timestamp_ms;
    if (footer->blocks.at[first].max_timestamp_ms <= *largest_ms) return STATUS_OK;
    struct downloaded_range range;
    s = download_range(tp, o, offset, DOWNLOAD_DEMAND, &range);
    for (struct record_batch b; s == STATUS_OK && next_batch(&range.batches, offset, &b);)
        if (b.max_timestamp_ms > *largest_ms) *largest_ms = b.max_timestamp_ms;
    return s;
}

/* Only the first object may have batches below the search's offset. */
static enum status find_largest(struct tiered_partition *tp, struct remote_search search,
                                int64_t *out)
{
    const struct object_chain *chain = &tp->manifest.chain;
    size_t first = chain_find(chain, search.from_offset);
    const struct remote_object *o = &chain->objects.at[first];
    bool is_partial = o->first_offset < search.from_offset;
    *out = search.at_least_ms - 1;
    for (size_t i = first + is_partial; is_remote(tp, i); i++)
        if (max_timestamp_of(&chain->objects.at[i]) > *out)
            *out = max_timestamp_of(&chain->objects.at[i]);
    enum status s = STATUS_OK;
    if (is_partial && max_timestamp_of(o) > *out)
        s = find_largest_from(tp, o, search.from_offset, out);
    return s == STATUS_OK && *out < search.at_least_ms ? STATUS_NOT_FOUND : s;
}

enum status remote_find(void *state, struct remote_search search, struct rlog_read *out)
{
    struct tiered_partition *tp = state;
    const struct object_chain *chain = &tp->manifest.chain;
    if (search.timestamp_ms == INT64_MAX) {
        if (search.at_least_ms < 0) search.at_least_ms = 0;
        enum status s = find_largest(tp, search, &search.timestamp_ms);
        if (s != STATUS_OK) return s;
    }
    enum status s = STATUS_NOT_FOUND;
    for (size_t i = chain_find(chain, search.from_offset);
         s == STATUS_NOT_FOUND && is_remote(tp, i); i++)
        if (!restore_is_hole(&chain->objects.at[i]) &&
            max_timestamp_of(&chain->objects.at[i]) >= search.timestamp_ms)
            s = find_in_object(tp, i, search, out);
    return s;
}
