/* POST /topics/T:
 *
 * 1. Parse the records.
 * 2. Look up the topic.
 * 3. Choose the partitions, and build one batch for each.
 * 4. Produce the batches in parallel, and respond with the offset or the error of each record.
 * 5. In a topic that deduplicates, produce the rest of each batch in which the leader found duplicates.
 *
 * A small request does steps 2 to 4 in one run. A large one builds its batches off the loop. */
#include "broker/rest/routes.h"

#include <inttypes.h>
#include <stdlib.h>
#include <strings.h>

#include "broker/gateway/dedup_batch.h"
#include "broker/partition/dedup_headers.h"
#include "broker/rest/record_json.h"
#include "common/base/assert.h"
#include "common/base/text.h"
#include "proto/gen/api.h"
#include "proto/gen/produce.h"
#include "proto/key_partition.h"

enum {
    PRODUCE_VERSION = 13,
    PRODUCE_TIMEOUT_MS = 10000,
    ROUNDS_MAX = 16, /* of step 5; it repeats only if other senders store the same ids meanwhile */
    SMALL_BODY_BYTES = KIB(16),
    RESULT_BYTES = 512,     /* of memory for the result of one record */
    OFFSET_TEXT_BYTES = 80, /* at most, in the response for one written record */
};

struct partition_write {
    const struct posted_record *records;
    uint32_t records_n;
    struct buf *batch;        /* NULL once it needs no further call */
    struct dedup_batch dedup; /* without items unless the topic deduplicates */
    struct exchange_call call;
    json_t *error; /* for the response, like the next; NULL if the batch was written */
    int64_t base_offset;
};

struct topic_write {
    struct slice name;
    struct posted_record *records; /* from step 3 on, by partition */
    uint32_t records_n;
    enum kafka_error error;
    struct uuid topic_id;
    uint32_t partitions_n;
    bool deduplicates;
    struct dedup_item *items; /* one for each record, if it does */
    int32_t keyless_partition;
    int32_t highest_partition; /* that a record names */
    struct partition_write *parts;
    uint32_t parts_n;
};

static bool is_type(const char *header, const char *type)
{
    return strcspn(header, "; ") == strlen(type) && strncasecmp(header, type, strlen(type)) == 0;
}

/* curl -d and fetch() label a body as a form and as plain text unless they are told otherwise. */
static bool find_encoding(struct exchange *x, enum field_encoding *out)
{
    const char *type = exchange_header(x, "Content-Type");
    *out = type != NULL && is_type(type, ROUTE_TYPE_BINARY) ? FIELD_BASE64 : FIELD_JSON;
    if (type == NULL || *out == FIELD_BASE64 || is_type(type, ROUTE_TYPE_JSON) ||
        is_type(type, "application/json") || is_type(type, "text/plain") ||
        is_type(type, "application/x-www-form-urlencoded"))
        return true;
    return route_fail(x, ROUTE_WRONG_TYPE, "The Content-Type must be %s or %s.", ROUTE_TYPE_JSON,
                      ROUTE_TYPE_BINARY);
}

static bool check_uncompressed(struct exchange *x)
{
    const char *coding = exchange_header(x, "Content-Encoding");
    return coding == NULL || strcasestr(coding, "gzip") == NULL ||
           route_fail(x, ROUTE_WRONG_TYPE, "Compressed bodies are not supported. Send plain JSON.");
}

static int compare_records(const void *left, const void *right)
{
    const struct posted_record *a = left, *b = right;
    if (a->partition != b->partition) return a->partition < b->partition ? -1 : 1;
    return (a->index > b->index) - (a->index < b->index);
}

static struct buf *batch_of(const struct partition_write *part, int64_t now_ms)
{
    struct writer w;
    writer_init(&w, NULL);
    for (uint32_t i = 0; i < part->records_n; i++)
        record_encode(&w, &part->records[i].record, now_ms, i);
    struct buf *encoded = writer_finish_buf(&w);
    struct buf *batch = record_batch_around(NULL, buf_slice(encoded), part->records_n, now_ms,
                                            now_ms, RECORD_BATCH_PLAIN);
    buf_unref(encoded);
    return batch;
}

static struct buf *first_batch_of(const struct topic_write *w, struct partition_write *part,
                                  int64_t now_ms)
{
    if (!w->deduplicates) return batch_of(part, now_ms);
    struct dedup_item *items = w->items + (part->records - w->records);
    for (uint32_t i = 0; i < part->records_n; i++) items[i].record = &part->records[i].record;
    dedup_batch_init(&part->dedup, items, part->records_n);
    return dedup_batch_encode(&part->dedup);
}

/* Records without a key share a partition, so they keep their order and are written together. A
 * deduplication id stands in for a missing key, because a retry must reach the same partition. */
static void build_batches(struct topic_write *w, int64_t now_ms)
{
    for (struct posted_record *r = w->records; r < w->records + w->records_n; r++) {
        r->record.timestamp_ms = now_ms;
        if (r->partition >= 0) continue;
        struct slice key = r->record.key;
        if (w->deduplicates && slice_is_null(key)) key = dedup_headers_of(&r->record).id;
        r->partition =
            slice_is_null(key) ? w->keyless_partition : partition_of_key(key, w->partitions_n);
    }
    qsort(w->records, w->records_n, sizeof *w->records, compare_records);
    for (uint32_t i = 0; i < w->records_n; i++) {
        if (i == 0 || w->records[i].partition != w->records[i - 1].partition)
            w->parts[w->parts_n++].records = &w->records[i];
        w->parts[w->parts_n - 1].records_n++;
    }
    for (uint32_t i = 0; i < w->parts_n; i++)
        w->parts[i].batch = first_batch_of(w, &w->parts[i], now_ms);
}

static void produce(struct exchange *x, void *arg)
{
    struct topic_write *w = arg;
    for (struct partition_write *part = w->parts; part < w->parts + w->parts_n; part++) {
        if (part->batch == NULL) continue;
        struct piece batch = { part->batch, buf_slice(part->batch) };
        struct produce_partition partition = { part->records->partition, records_of(&batch) };
        struct produce_topic topic = { .topic_id = w->topic_id,
                                       .partitions = { .at = &partition, .n = 1 } };
        struct produce_request request = { .acks = -1,
                                           .timeout_ms = PRODUCE_TIMEOUT_MS,
                                           .topics = { .at = &topic, .n = 1 },
                                           .deduplicates = w->deduplicates };
        part->call = (struct exchange_call){ .target = EXCHANGE_LEADER,
                                             .topic_id = w->topic_id,
                                             .partition = partition.index,
                                             .api_key = API_PRODUCE,
                                             .api_version = PRODUCE_VERSION,
                                             .request = &request };
        exchange_start(x, &part->call);
    }
}

static bool has_all_partitions(const struct topic_write *w)
{
    return w->highest_partition < (int32_t)w->partitions_n;
}

static void look_up(struct exchange *x, void *arg)
{
    struct topic_write *w = arg;
    const struct cluster_topic *topic;
    w->error = exchange_find_topic(x, w->name, &topic);
    if (w->error != KAFKA_NONE) return;
    w->topic_id = topic->topic_id;
    w->partitions_n = (uint32_t)topic->partitions_n;
    w->deduplicates = topic->config.role.deduplicates;
    if (w->deduplicates) w->items = arena_array(&x->arena, w->records_n, sizeof *w->items);
    ASSERT(w->items != NULL || !w->deduplicates);
    w->keyless_partition = exchange_pick_partition(x, topic);
    if (!has_all_partitions(w) && cluster_is_incomplete(exchange_cluster(x)))
        w->error = KAFKA_LEADER_NOT_AVAILABLE;
    if (!has_all_partitions(w) || x->request.body.n > SMALL_BODY_BYTES) return;
    build_batches(w, exchange_wall_ms(x));
    produce(x, w);
}

/* Returns NULL and sets the offset if the batch was written. */
static json_t *error_of(const struct partition_write *part, int64_t *base_offset)
{
    const struct produce_response *response = part->call.response;
    if (response == NULL) return route_kafka_error(part->call.error, SLICE_NULL);
    if (response->topics.n != 1 || response->topics.at->partitions.n != 1)
        return route_kafka_error(KAFKA_REQUEST_TIMED_OUT, SLICE_NULL);
    const struct produce_partition_result *result = response->topics.at->partitions.at;
    *base_offset = result->base_offset;
    if (result->error_code == KAFKA_NONE) return NULL;
    return route_kafka_error((enum kafka_error)result->error_code, result->error_message);
}

/* Returns whether any part needs another call. */
static bool read_duplicates(struct topic_write *w)
{
    bool has_rest = false;
    for (struct partition_write *part = w->parts; part < w->parts + w->parts_n; part++) {
        if (part->batch == NULL) continue;
        buf_unref(part->batch);
        part->batch = NULL;
        int64_t base_offset;
        json_t *error = error_of(part, &base_offset);
        if (error != NULL) {
            json_decref(error);
            continue;
        }
        const struct produce_response *response = part->call.response;
        dedup_batch_read(&part->dedup, response->topics.at->partitions.at);
        if (part->dedup.pending_n == 0) continue;
        part->batch = dedup_batch_encode(&part->dedup);
        part->call.response = NULL; /* in case no round is left */
        part->call.error = KAFKA_REQUEST_TIMED_OUT;
        has_rest = true;
    }
    return has_rest;
}

static bool write_rest(struct exchange *x, struct topic_write *w)
{
    for (int round = 0; w->deduplicates && read_duplicates(w) && round < ROUNDS_MAX; round++)
        if (!exchange_run(x, produce, w)) return false;
    return true;
}

static void print_error(struct text *out, const json_t *error, const char *message_name)
{
    char *message = json_dumps(json_object_get(error, "message"), JSON_ENCODE_ANY);
    ASSERT(message != NULL);
    text_add(out, "\"error_code\":%d,\"%s\":%s",
             (int)json_integer_value(json_object_get(error, "error_code")), message_name, message);
    free(message);
}

/* A record that was settled as a duplicate has no part in a later error. */
static void print_result(struct text *out, const struct partition_write *part, uint32_t i)
{
    const struct dedup_item *item = part->dedup.n > 0 ? &part->dedup.items[i] : NULL;
    bool is_settled = item != NULL && item->state != DEDUP_PENDING;
    if (is_settled || part->error == NULL) {
        text_add(out, "{\"partition\":%d,\"offset\":%" PRId64 "%s}", part->call.partition,
                 is_settled ? item->offset : part->base_offset + i,
                 is_settled && item->state == DEDUP_DUPLICATE ? ",\"duplicate\":true" : "");
        return;
    }
    text_add(out, "{\"partition\":%d,\"offset\":null,", part->call.partition);
    print_error(out, part->error, "error");
    text_put(out, "}");
}

/* The status is an error if any record failed, so that a client that checks only it loses nothing.
 * The body is printed directly, because a tree of it would cost more than the write. */
static void respond(struct exchange *x, struct topic_write *w)
{
    struct place {
        uint32_t part, record;
    } *places = arena_array(&x->arena, w->records_n, sizeof *places); /* in the request's order */
    ASSERT(places != NULL);
    const json_t *first_error = NULL;
    for (uint32_t p = 0; p < w->parts_n; p++) {
        struct partition_write *part = &w->parts[p];
        part->error = error_of(part, &part->base_offset);
        if (first_error == NULL) first_error = part->error;
        for (uint32_t i = 0; i < part->records_n; i++)
            places[part->records[i].index] = (struct place){ p, i };
    }
    struct text body = { 0 };
    text_put(&body, "{");
    if (first_error != NULL) print_error(&body, first_error, "message");
    text_put(&body, first_error != NULL ? ",\"offsets\":[" : "\"offsets\":[");
    for (uint32_t i = 0; i < w->records_n; i++) {
        print_result(&body, &w->parts[places[i].part], places[i].record);
        text_put(&body, i + 1 < w->records_n ? "," : "]}\n");
    }
    int status = first_error != NULL ? route_note_error(x, first_error) : 200;
    exchange_respond(x, status, ROUTE_TYPE, body.at, body.n);
    for (uint32_t p = 0; p < w->parts_n; p++) json_decref(w->parts[p].error);
}

static bool write_all(struct exchange *x, struct topic_write *w)
{
    if (!exchange_reserve_response(x, (size_t)w->records_n * OFFSET_TEXT_BYTES))
        return route_fail(x, ROUTE_UNAVAILABLE,
                          "Too many large responses are in transit on this broker. Try again.");
    if (!exchange_run(x, look_up, w)) return false;
    if (w->error != KAFKA_NONE) return route_fail_kafka(x, w->error);
    if (!has_all_partitions(w))
        return route_fail_partition(x, w->highest_partition, w->partitions_n);
    if (w->parts_n > 0) return true;
    build_batches(w, exchange_wall_ms(x));
    return exchange_run(x, produce, w);
}

void route_write_records(struct exchange *x, struct slice topic)
{
    struct topic_write w = { .name = topic };
    enum field_encoding encoding;
    x->is_write = true;
    if (!check_uncompressed(x) || !find_encoding(x, &encoding)) return;
    w.records_n = record_json_parse(x, encoding, &w.records);
    if (w.records_n == 0 || !exchange_reserve(x, (size_t)w.records_n * RESULT_BYTES)) return;
    w.parts = arena_array(&x->arena, w.records_n, sizeof *w.parts);
    ASSERT(w.parts != NULL);
    for (uint32_t i = 0; i < w.records_n; i++)
        if (w.records[i].partition > w.highest_partition)
            w.highest_partition = w.records[i].partition;
    if (write_all(x, &w) && write_rest(x, &w)) respond(x, &w);
    for (uint32_t i = 0; i < w.parts_n; i++) buf_unref(w.parts[i].batch);
}
