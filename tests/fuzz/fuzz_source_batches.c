/* links: broker_mirror */
/* The batches that a mirror's source returns for one partition. Whatever they hold, those that are
 * copied are in order and decided, and storage and compaction accept them.
 *
 * The input is the fetch offset u8, the distance to the stable offset u8 (255: none), a count u8 of
 * aborted transactions with producer id u8 and first offset u8 each, and then the batches. Their CRCs
 * are made to fit, unless the count has its highest bit set. */
#include <stdint.h>

#include "broker/mirror/mirror_state.h"
#include "broker/mirror/source_batches.h"
#include "common/storage/segment.h"
#include "common/storage/sieve.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { ABORTED_MAX = 7, KEEPS_CRCS = 0x80 };

static void seal_all(struct buf *buf)
{
    struct record_batch b;
    for (struct slice rest = buf_slice(buf); record_batch_view(rest, &b) == STATUS_OK;
         rest = slice_of(rest.at + b.bytes.n, rest.n - b.bytes.n))
        record_batch_seal(buf, b.bytes);
}

static void check_copy(struct buf *buf, struct slice bytes, const struct source_batch *source)
{
    struct record_batch b;
    struct entry entry;
    ASSERT(record_batch_view(bytes, &b) == STATUS_OK && b.base_offset >= source->from_offset);
    record_batch_stamp(buf, bytes, b.base_offset, 1);
    ASSERT(record_batch_view(bytes, &b) == STATUS_OK && record_batch_crc_holds(&b));
    ASSERT(entry_of_batch(&b, 5, &entry) == STATUS_OK && entry.type == ENTRY_BATCH);
    ASSERT((int64_t)entry_offset_end(&entry) == source->end_offset && b.count > 0);

    struct key_map *keys = key_map_new((struct siphash_secret){ 1, 2 }, 16);
    struct sieve sieve = { .keys = keys, .now_ms = 1000, .delete_retention_ms = 1000 };
    struct sieved left;
    if (sieve_learn(keys, &b, 0, &sieve.keys_end) == STATUS_OK &&
        sieve_batch(&sieve, &b, true, &left) == STATUS_OK)
        buf_unref(left.batch);
    key_map_free(keys);
}

static void take_all(struct buf *buf, struct source_batches *batches)
{
    for (int64_t end = batches->next_offset;; end = batches->next_offset) {
        struct source_batch b = source_batches_next(batches);
        if (b.action == SOURCE_BATCH_NONE || b.action == SOURCE_BATCH_UNREADABLE) {
            ASSERT(batches->next_offset == end &&
                   (b.fault == NULL) == (b.action == SOURCE_BATCH_NONE));
            return;
        }
        ASSERT(b.from_offset == end && b.end_offset > end &&
               b.end_offset <= batches->stable_offset);
        ASSERT(b.view.base_offset - end <= MIRROR_HOLE_OFFSETS_MAX);
        struct buf *trimmed = NULL;
        if (b.action == SOURCE_BATCH_COPY) check_copy(buf, b.view.bytes, &b);
        if (b.action == SOURCE_BATCH_TRIM) (void)source_batch_trim(&b.view, end, &trimmed);
        if (trimmed != NULL) check_copy(trimmed, buf_slice(trimmed), &b);
        buf_unref(trimmed);
    }
}

/* An unchanged source is never found to differ. */
static void compare_with_itself(const struct buf *buf)
{
    struct source_batches batches = { .rest = buf_slice(buf), .stable_offset = INT64_MAX };
    struct source_batch b = source_batches_next(&batches);
    struct mirror_state state = { .since_version = 1 };
    if (b.action != SOURCE_BATCH_COPY) return;
    mirror_state_apply_batch(&state, &b.view);
    ASSERT(source_batches_match(buf_slice(buf), &state.last_batch) == SOURCE_MATCH_PLAUSIBLE);
    (void)source_batches_match(batches.rest, &state.last_batch);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct reader r = reader_of(slice_of(data, size));
    int64_t fetch_offset = read_uint8(&r);
    uint8_t distance = read_uint8(&r), count = read_uint8(&r);
    struct fetch_aborted_transaction rows[ABORTED_MAX];
    struct fetch_aborted_transaction_array aborted = { .at = rows, .n = count & ABORTED_MAX };
    for (uint32_t i = 0; i < aborted.n; i++) {
        rows[i].producer_id = read_uint8(&r);
        rows[i].first_offset = read_uint8(&r);
    }
    if (!reader_ok(&r)) return 0;
    struct buf *buf = buf_copy(NULL, read_rest(&r));
    if ((count & KEEPS_CRCS) == 0) seal_all(buf);
    compare_with_itself(buf);
    take_all(buf, &(struct source_batches){
                      .rest = buf_slice(buf),
                      .next_offset = fetch_offset,
                      .stable_offset = distance == UINT8_MAX ? INT64_MAX : fetch_offset + distance,
                      .aborted = transaction_filter_of(aborted) });
    buf_unref(buf);
    return 0;
}
