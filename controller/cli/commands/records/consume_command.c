/* Checks and decompresses the batches that a Fetch has returned for one partition (fetcher.h), and
 * passes their records to a callback. A corrupt batch is reported, and ends the read. */
#include <inttypes.h>

#include "common/compress/decompress.h"
#include "controller/cli/commands/records/record_commands.h"
#include "proto/gen/fetch.h"
#include "proto/record.h"
#include "proto/transaction_filter.h"
#include "proto/txn_marker.h"

static enum consume_outcome outcome_of(const struct consume_range *l,
                                       const struct record_batch *batch,
                                       struct transaction_filter *filter)
{
    if (transaction_filter_is_aborted(filter, batch)) return CONSUME_ABORTED;
    return l->is_unstable && record_batch_is_transactional(batch) ? CONSUME_PENDING
                                                                  : CONSUME_COMMITTED;
}

static enum status take_records(struct record_sink *sink, struct consume_range *l,
                                const struct record_batch *batch, struct slice plain,
                                struct upcoming_records *upcoming)
{
    struct record_iterator it;
    struct record r;
    record_iterator_init(&it, batch, plain);
    upcoming->records = &it;
    while (!sink->is_stopped && record_next(&it, &r)) {
        if (r.offset < l->position) continue;
        if (r.offset >= l->end) break;
        sink->is_stopped = !sink->on_record(sink->arg, l, &r);
        l->position = r.offset < l->end ? r.offset + 1 : r.offset;
    }
    upcoming->records = NULL;
    return it.status;
}

static enum status take_batch(struct record_sink *sink, struct consume_range *l,
                              const struct record_batch *batch, struct transaction_filter *filter,
                              struct upcoming_records *upcoming)
{
    struct decompressed plain = { 0 };
    enum status s = STATUS_OK;
    if (!record_batch_crc_holds(batch)) return STATUS_CORRUPT;
    l->outcome = outcome_of(l, batch, filter);
    l->batch_offset = batch->base_offset;
    l->producer_id = batch->producer_id;
    bool is_hidden = l->outcome == CONSUME_ABORTED && !sink->shows_aborted;
    if (!is_hidden && (batch->attributes & BATCH_CONTROL) == 0) {
        s = decompress(record_batch_codec(batch), batch->records, DECOMPRESS_BYTES_MAX, &plain);
        if (s == STATUS_OK) s = take_records(sink, l, batch, plain.bytes, upcoming);
        decompressed_close(&plain);
    }
    /* Whatever the batch's last records were, it has been read. */
    int64_t end = record_batch_offset_end(batch) < l->end ? record_batch_offset_end(batch) : l->end;
    if (s == STATUS_OK && !sink->is_stopped && l->position < end) l->position = end;
    return s;
}

int consume_take(struct cli *cli, const char *topic, struct consume_range *range,
                 const struct fetch_partition_result *fetched, struct fetch_plan *plan,
                 struct record_sink *sink)
{
    struct slice bytes = records_piece(&fetched->records).slice;
    struct transaction_filter filter = transaction_filter_of(fetched->aborted_transactions);
    struct record_batch batch;
    enum status s = STATUS_OK;
    while (s == STATUS_OK && bytes.n > 0 && !sink->is_stopped && range->position < range->end) {
        uint32_t size_bytes;
        s = record_batch_size(bytes, &size_bytes);
        if (s == STATUS_OK && size_bytes > bytes.n) break; /* cut off: comes whole next time */
        if (s == STATUS_OK) s = record_batch_view(bytes, &batch);
        if (s != STATUS_OK) break;
        fetch_plan_note_batch(plan, size_bytes,
                              record_batch_offset_end(&batch) - batch.base_offset);
        cli->upcoming.batches = bytes = slice_after(bytes, size_bytes);
        s = take_batch(sink, range, &batch, &filter, &cli->upcoming);
    }
    if (s == STATUS_OK) return CLI_DONE;
    return cli_fail(cli, CLI_FAILED, "%s-%d, at offset %" PRId64 ": %s", topic, range->partition,
                    range->position, status_text(s));
}

int consume_fetched(struct cli *cli, const char *topic, struct consume_range *range,
                    const struct fetch_partition_result *fetched, consume_record_cb on_record,
                    void *arg)
{
    struct record_sink sink = { on_record, .arg = arg };
    int result = consume_take(cli, topic, range, fetched, &FETCH_PLAN_OF_COMMAND, &sink);
    if (sink.is_stopped) range->end = range->position;
    return result;
}

/* ---- the end of a range ---- */

bool consume_is_reversed(const struct start_at *from, const struct start_at *until)
{
    if (from->kind != until->kind) return false;
    return from->kind == START_AT_LAST ? until->number > from->number
                                       : until->number < from->number;
}
