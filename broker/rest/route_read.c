/* GET /topics/T/partitions/P/records:
 *
 * 1. Look up the topic, and fetch without waiting, so that only an idle reader counts as a long poll.
 * 2. Decompress the batches, and print the committed records from the offset on.
 * 3. If there were none, fetch again: at once after aborted records, and otherwise with a wait.
 *
 * The response names the offset to continue from, which can lie far beyond its last record. */
#include "broker/rest/routes.h"

#include <stdio.h>

#include "broker/rest/record_json.h"
#include "common/compress/decompress.h"
#include "proto/gen/api.h"
#include "proto/gen/list_offsets.h"
#include "proto/transaction_filter.h"
#include "proto/txn_marker.h"

enum {
    FETCH_VERSION = 13,
    LIST_OFFSETS_VERSION = 6,
    EARLIEST = -2,
    READ_COMMITTED = 1,
    /* Records that exist may have to come from the bucket, so they are awaited without `timeout`. */
    BACKLOG_TIMEOUT_MS = 10000,
    THROTTLED_PAUSE_MS = 50,
    SKIPPED_BYTES_MAX = MIB(16), /* of aborted records in one request */
    USUAL_BATCH_BYTES = MIB(1),
};

struct reading {
    struct exchange *exchange;
    const struct route_read *query;
    enum kafka_error error; /* of the look-up */
    struct uuid topic_id;
    size_t partitions_n;
    uint64_t started_ms;
    int64_t next_offset;
    int64_t end_offset; /* the last stable offset; -1 until a fetch has reported it */
    size_t fetched_bytes, printed_bytes;
    bool is_complete; /* the response takes no more records */
    uint32_t wait_ms;
    struct exchange_call call;
    struct rest_printer printer;
};

static struct exchange_call call_of(const struct reading *r, int16_t api_key, int16_t version,
                                    const void *request)
{
    return (struct exchange_call){ .target = EXCHANGE_LEADER,
                                   .topic_id = r->topic_id,
                                   .partition = (int32_t)r->query->partition,
                                   .api_key = api_key,
                                   .api_version = version,
                                   .request = request };
}

static void fetch(struct exchange *x, void *arg)
{
    struct reading *r = arg;
    struct fetch_partition partition;
    fetch_partition_init(&partition);
    partition.index = (int32_t)r->query->partition;
    partition.fetch_offset = r->next_offset;
    partition.max_bytes = r->query->max_bytes > 0 ? (int32_t)r->query->max_bytes : 1;
    struct fetch_topic topic = { .topic_id = r->topic_id,
                                 .partitions = { .at = &partition, .n = 1 } };
    struct fetch_request request;
    fetch_request_init(&request);
    request.max_wait_ms = (int32_t)r->wait_ms;
    request.min_bytes = 1;
    request.isolation_level = READ_COMMITTED;
    request.topics = (struct fetch_topic_array){ .at = &topic, .n = 1 };
    r->call = call_of(r, API_FETCH, FETCH_VERSION, &request);
    r->call.wait_ms = r->wait_ms;
    exchange_start(x, &r->call);
}

static void look_up(struct exchange *x, void *arg)
{
    struct reading *r = arg;
    const struct cluster_topic *topic;
    r->started_ms = exchange_now_ms(x);
    r->error = exchange_find_topic(x, r->query->topic, &topic);
    if (r->error != KAFKA_NONE) return;
    r->topic_id = topic->topic_id;
    r->partitions_n = topic->partitions_n;
    if (r->query->partition < (int64_t)r->partitions_n)
        fetch(x, r);
    else if (cluster_is_incomplete(exchange_cluster(x)))
        r->error = KAFKA_LEADER_NOT_AVAILABLE;
}

/* ---- batches ---- */

/* The records before such a batch are delivered first. */
static bool fail_batch(struct reading *r, const struct record_batch *batch)
{
    r->is_complete = true;
    if (r->printer.records_n > 0) return true;
    return route_fail(r->exchange, ROUTE_UNREADABLE_BATCH,
                      "The batch at offset %lld is malformed, or larger than %d MiB when "
                      "decompressed. Read it with a Kafka client, or skip it with offset=%lld.",
                      (long long)batch->base_offset, (int)(LIMIT_HTTP_API_DECOMPRESSED_BYTES >> 20),
                      (long long)record_batch_offset_end(batch));
}

static bool print_records(struct reading *r, const struct record_batch *batch, struct slice plain)
{
    struct record_iterator it;
    struct record record;
    record_iterator_init(&it, batch, plain);
    while (record_next(&it, &record)) {
        if (record.offset < r->next_offset) continue;
        if (record.offset >= record_batch_offset_end(batch)) return fail_batch(r, batch);
        r->printed_bytes += it.record_bytes;
        r->is_complete =
            r->printer.records_n == LIMIT_HTTP_API_RECORDS ||
            (r->printer.records_n > 0 && r->printed_bytes > (size_t)r->query->max_bytes);
        if (r->is_complete) return true;
        if (!rest_printer_add(&r->printer, &record)) return false;
        r->next_offset = record.offset + 1;
    }
    return it.status == STATUS_OK || fail_batch(r, batch);
}

/* The size is unknown beforehand, and the budget has room for only a few of the largest batches. */
static bool print_batch(struct reading *r, const struct record_batch *batch)
{
    static const size_t limits[] = { USUAL_BATCH_BYTES, LIMIT_HTTP_API_DECOMPRESSED_BYTES };
    if (record_batch_codec(batch) == CODEC_NONE) return print_records(r, batch, batch->records);
    for (size_t i = 0; i < sizeof limits / sizeof *limits; i++) {
        struct decompressed plain;
        if (!exchange_reserve(r->exchange, limits[i])) return false;
        enum status status =
            decompress(record_batch_codec(batch), batch->records, limits[i], &plain);
        bool is_printed = status == STATUS_OK && print_records(r, batch, plain.bytes);
        decompressed_close(&plain);
        exchange_release(r->exchange, limits[i]);
        if (status == STATUS_OK) return is_printed;
    }
    return fail_batch(r, batch);
}

static bool print_batches(struct reading *r, const struct fetch_partition_result *result)
{
    struct transaction_filter filter = transaction_filter_of(result->aborted_transactions);
    struct slice rest = records_piece(&result->records).slice;
    struct record_batch batch;
    r->fetched_bytes += rest.n;
    r->end_offset = result->last_stable_offset;
    while (!r->is_complete && record_batch_view(rest, &batch) == STATUS_OK) {
        rest = slice_of(rest.at + batch.bytes.n, rest.n - batch.bytes.n);
        bool is_skipped = transaction_filter_is_aborted(&filter, &batch) ||
                          record_batch_is_marker(&batch) || batch.count == 0;
        if (!is_skipped && !print_batch(r, &batch)) return false;
        if (!r->is_complete && record_batch_offset_end(&batch) > r->next_offset)
            r->next_offset = record_batch_offset_end(&batch);
    }
    return true;
}

/* ---- fetches ---- */

static bool find_log_start(struct reading *r, int64_t *out)
{
    struct list_offsets_partition partition = { .index = r->call.partition,
                                                .current_leader_epoch = -1,
                                                .timestamp = EARLIEST };
    struct list_offsets_topic topic = { r->query->topic, { .at = &partition, .n = 1 } };
    struct list_offsets_request request = { .replica_id = -1, .topics = { .at = &topic, .n = 1 } };
    struct exchange_call call = call_of(r, API_LIST_OFFSETS, LIST_OFFSETS_VERSION, &request);
    if (!exchange_call(r->exchange, &call)) return false;
    const struct list_offsets_response *response = call.response;
    if (response == NULL || response->topics.n != 1 || response->topics.at->partitions.n != 1)
        return route_fail_kafka(r->exchange, call.error);
    const struct list_offsets_partition_result *result = response->topics.at->partitions.at;
    *out = result->offset;
    return result->error_code == KAFKA_NONE ||
           route_fail_kafka(r->exchange, (enum kafka_error)result->error_code);
}

static bool take_out_of_range(struct reading *r)
{
    int64_t start_offset = -1;
    if (!find_log_start(r, &start_offset)) return false;
    if (r->next_offset >= start_offset)
        return route_fail(r->exchange, ROUTE_OFFSET_OUT_OF_RANGE,
                          "Offset %lld is beyond the end of the partition.",
                          (long long)r->next_offset);
    if (r->query->offset >= 0)
        return route_fail(r->exchange, ROUTE_OFFSET_OUT_OF_RANGE,
                          "Offset %lld has been deleted. The partition starts at %lld.",
                          (long long)r->next_offset, (long long)start_offset);
    r->next_offset = start_offset;
    return true;
}

static bool take_response(struct reading *r)
{
    const struct fetch_response *response = r->call.response;
    /* A wait starts again at a new leader, and so can outlast its call. */
    if (r->call.error == KAFKA_REQUEST_TIMED_OUT && r->wait_ms > 0) return true;
    if (r->call.error == KAFKA_MESSAGE_TOO_LARGE)
        return route_fail(
            r->exchange, ROUTE_UNREADABLE_BATCH,
            "The batch at offset %lld is larger than %d MiB. Read it with a Kafka client.",
            (long long)r->next_offset, (int)(LIMIT_HTTP_API_BATCH_BYTES >> 20));
    if (response == NULL) return route_fail_kafka(r->exchange, r->call.error);
    if (response->topics.n != 1 || response->topics.at->partitions.n != 1) /* over a quota */
        return exchange_sleep(r->exchange, THROTTLED_PAUSE_MS);
    const struct fetch_partition_result *result = response->topics.at->partitions.at;
    if (result->error_code == KAFKA_NONE) return print_batches(r, result);
    if (result->error_code == KAFKA_OFFSET_OUT_OF_RANGE) return take_out_of_range(r);
    return route_fail_kafka(r->exchange, (enum kafka_error)result->error_code);
}

static bool fetch_until_done(struct reading *r)
{
    struct exchange *x = r->exchange;
    for (int64_t first_offset = r->next_offset;;) {
        int64_t fetched_offset = r->next_offset;
        if (!take_response(r)) return false;
        if (r->printer.records_n > 0 || r->fetched_bytes > SKIPPED_BYTES_MAX) return true;
        bool is_at_end = r->end_offset >= 0 && r->next_offset >= r->end_offset;
        int64_t left_ms = r->query->timeout_ms + (is_at_end ? 0 : BACKLOG_TIMEOUT_MS) -
                          (int64_t)(exchange_now_ms(x) - r->started_ms);
        if (left_ms <= 0 || r->call.is_canceled)
            return is_at_end || (r->end_offset >= 0 && r->next_offset > first_offset) ||
                   route_fail(x, ROUTE_UNAVAILABLE,
                              "The records could not be read in time. Try again.");
        bool should_wait = is_at_end || (r->end_offset >= 0 && r->next_offset == fetched_offset);
        r->wait_ms = should_wait ? (uint32_t)left_ms : 0;
        if (!exchange_run(x, fetch, r)) return false;
    }
}

static bool read_all(struct reading *r)
{
    struct exchange *x = r->exchange;
    if (!exchange_run(x, look_up, r)) return false;
    if (r->error != KAFKA_NONE) return route_fail_kafka(x, r->error);
    if (r->query->partition >= (int64_t)r->partitions_n)
        return route_fail_partition(x, r->query->partition, r->partitions_n);
    r->printer.partition = (int32_t)r->query->partition;
    return fetch_until_done(r);
}

static bool find_encoding(struct exchange *x, enum field_encoding *out)
{
    const char *accept = exchange_header(x, "Accept");
    *out =
        accept != NULL && strcasestr(accept, ROUTE_TYPE_BINARY) != NULL ? FIELD_BASE64 : FIELD_JSON;
    if (accept == NULL || *out == FIELD_BASE64 || strcasestr(accept, ROUTE_TYPE_JSON) != NULL ||
        strcasestr(accept, "application/json") != NULL || strcasestr(accept, "vnd.kafka.") == NULL)
        return true;
    return route_fail(x, ROUTE_NOT_ACCEPTABLE, "Accept must be %s or %s.", ROUTE_TYPE_JSON,
                      ROUTE_TYPE_BINARY);
}

static void add_offset_header(struct exchange *x, const char *name, int64_t offset)
{
    char text[24];
    snprintf(text, sizeof text, "%lld", (long long)offset);
    exchange_add_header(x, name, text);
}

void route_read_records(struct exchange *x, const struct route_read *query)
{
    struct reading r = { .exchange = x,
                         .query = query,
                         .next_offset = query->offset >= 0 ? query->offset : 0,
                         .end_offset = -1,
                         .printer = { .exchange = x, .topic = query->topic } };
    if (find_encoding(x, &r.printer.usual) && read_all(&r) && rest_printer_respond(&r.printer)) {
        add_offset_header(x, "Flotilla-Next-Offset", r.next_offset);
        add_offset_header(x, "Flotilla-End-Offset", r.end_offset);
    }
    rest_printer_close(&r.printer);
}
