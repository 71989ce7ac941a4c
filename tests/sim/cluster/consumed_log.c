#include "tests/sim/cluster/consumed_log.h"

#include <inttypes.h>

#include "proto/kafka_error.h"
#include "proto/transaction_filter.h"
#include "proto/txn_marker.h"

enum { READ_MS = 30000 };

static void take_records(struct consumed_log *log, struct kafka *k, const struct record_batch *b)
{
    struct record_iterator it;
    struct record r;
    record_iterator_init(&it, b, b->records);
    while (record_next(&it, &r)) {
        struct consumed_record consumed = { .offset = r.offset,
                                            .batch_offset = b->base_offset,
                                            .batch_crc = b->crc,
                                            .batch_count = b->count };
        size_t n = r.value.n < sizeof consumed.value ? r.value.n : sizeof consumed.value - 1;
        if (n > 0) memcpy(consumed.value, r.value.at, n);
        n = r.key.n < sizeof consumed.key ? r.key.n : sizeof consumed.key - 1;
        if (n > 0) memcpy(consumed.key, r.key.at, n);
        if (r.offset >= log->position) ARRAY_APPEND(&log->records, consumed);
    }
    if (it.status != STATUS_OK || !record_batch_crc_holds(b))
        kafka_fail(k, "the batch at offset %" PRId64 " is malformed", b->base_offset);
}

void consumed_log_take(struct consumed_log *log, struct kafka *k,
                       const struct fetch_partition_result *result)
{
    struct transaction_filter aborted = transaction_filter_of(result->aborted_transactions);
    struct slice rest = records_piece(&result->records).slice;
    struct record_batch b;
    log->start_offset = result->log_start_offset;
    while (record_batch_view(rest, &b) == STATUS_OK) {
        rest = slice_of(rest.at + b.bytes.n, rest.n - b.bytes.n);
        if (rest.n == 0 && b.count == 0)
            kafka_fail(k, "M2: a response ends with a filler at offset %" PRId64, b.base_offset);
        if (!transaction_filter_is_aborted(&aborted, &b) && !record_batch_is_marker(&b))
            take_records(log, k, &b);
        log->position = record_batch_offset_end(&b);
    }
}

struct consumed_log consumed_log_read(struct kafka *k, const char *topic, int32_t partition,
                                      enum isolation isolation)
{
    struct consumed_log log = { .position = -1 };
    uint64_t deadline_ms = sim_now_ms(k->sim) + READ_MS;
    for (bool is_at_end = false; !is_at_end;) {
        struct arena arena;
        struct fetch_partition_result result;
        if (sim_now_ms(k->sim) > deadline_ms)
            kafka_fail(k, "%s-%d is unreadable at offset %" PRId64, topic, partition, log.position);
        if (log.position < 0) log.position = blocking_log_start(k, topic, partition);
        arena_init(&arena, SIZE_MAX);
        int16_t error =
            blocking_fetch_isolated(k, topic, partition, log.position, isolation, &arena, &result);
        if (error == 0) {
            consumed_log_take(&log, k, &result);
            is_at_end = log.position >= result.last_stable_offset;
        } else {
            if (error == KAFKA_OFFSET_OUT_OF_RANGE) log.position = -1;
            sim_run_for(k->sim, KAFKA_RETRY_MS);
        }
        arena_close(&arena);
    }
    return log;
}

void consumed_log_resume(struct consumed_log *log, struct kafka *k, const char *topic,
                         int32_t partition)
{
    uint64_t deadline_ms = sim_now_ms(k->sim) + READ_MS;
    for (bool is_at_end = false; !is_at_end;) {
        struct arena arena;
        struct fetch_partition_result result;
        if (sim_now_ms(k->sim) > deadline_ms)
            kafka_fail(k, "%s-%d is unreadable at offset %" PRId64, topic, partition,
                       log->position);
        arena_init(&arena, SIZE_MAX);
        int16_t error =
            blocking_fetch_in_session(k, topic, partition, log->position, &arena, &result);
        if (error == 0) consumed_log_take(log, k, &result);
        is_at_end = error == 0 && log->position >= result.high_watermark;
        if (error == KAFKA_OFFSET_OUT_OF_RANGE)
            log->position = blocking_log_end(k, topic, partition);
        if (error != 0) sim_run_for(k->sim, KAFKA_RETRY_MS);
        arena_close(&arena);
    }
}

void consumed_log_close(struct consumed_log *log)
{
    ARRAY_FREE(&log->records);
}

static size_t first_from(const struct consumed_log *log, int64_t offset)
{
    size_t i = 0;
    while (i < log->records.n && log->records.at[i].offset < offset) i++;
    return i;
}

static int64_t offset_at(const struct consumed_log *log, size_t i)
{
    return i < log->records.n ? log->records.at[i].offset : INT64_MAX;
}

int64_t consumed_log_difference(const struct consumed_log *a, const struct consumed_log *b,
                                int64_t from, int64_t to)
{
    for (size_t i = first_from(a, from), k = first_from(b, from);; i++, k++) {
        int64_t offset = offset_at(a, i) < offset_at(b, k) ? offset_at(a, i) : offset_at(b, k);
        if (offset >= to) return -1;
        if (offset_at(a, i) != offset_at(b, k)) return offset;
        const struct consumed_record *x = &a->records.at[i], *y = &b->records.at[k];
        if (strcmp(x->value, y->value) != 0 ||
            (x->batch_offset == y->batch_offset && x->batch_count == y->batch_count &&
             x->batch_crc != y->batch_crc))
            return offset;
    }
}
