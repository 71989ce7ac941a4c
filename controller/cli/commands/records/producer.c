/* A flush repeats these steps until every record is acknowledged:
 *
 * 1. Build the next batch of each partition that has none.
 * 2. Send one Produce to each leader, with the batches of its partitions, and wait for all responses.
 * 3. Drop the acknowledged batches, and those that are too large, which are built again smaller.
 *
 * After a retriable error or a lost response, the leaders are looked up, and the batch is sent again
 * with the same sequence numbers until its time is over. After any other error, only the batches in
 * doubt are sent again, so that the reported number of written records is exact. */
#include "controller/cli/commands/records/producer.h"

#include <inttypes.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/compress/recompress.h"
#include "controller/cli/client/leader_requests.h"
#include "proto/gen/api.h"
#include "proto/gen/init_producer_id.h"
#include "proto/gen/produce.h"
#include "proto/kafka_error.h"

enum { REQUEST_MS = 10000, SLACK_MS = 2000, PAUSE_MS = 100, ACKS_ALL = -1 };
enum { RECORD_BYTES = 16 /* around key and value */ };
enum { REQUEST_BYTES = MIB(2) /* unless it has one batch */ };

static const struct exchange produce = EXCHANGE(API_PRODUCE, 13);
static const struct exchange init_producer = EXCHANGE(API_INIT_PRODUCER_ID, 5);

struct flush {
    struct producer *producer;
    bool needs_lookup;
    uint64_t lookup_until_ms; /* the earliest deadline of the batches that wait for it */
    bool has_given_up;        /* also on the batches in doubt */
    /* The first failure. */
    enum cli_exit exit;
    int32_t partition;
    struct err why;
};

/* ---- the beginning and the end ---- */

static uint64_t deadline(struct producer *p)
{
    return loop_now_ms(&p->cli->loop) + p->cli->timeout_ms;
}

static int find_topic(struct producer *p, uint64_t until_ms)
{
    arena_close(&p->arena);
    arena_init(&p->arena, LIMIT_REQUEST_ARENA_BYTES);
    return brokers_topic(p->brokers, p->topic, p->only, until_ms, &p->arena, &p->place);
}

int producer_find_topic(struct producer *p)
{
    return find_topic(p, deadline(p));
}

static int16_t ask_producer_id(struct producer *p, struct err *err)
{
    struct init_producer_id_request q;
    struct init_producer_id_response r;
    struct arena a;
    int16_t code = KAFKA_REQUEST_TIMED_OUT;
    arena_init(&a, LIMIT_REQUEST_ARENA_BYTES);
    init_producer_id_request_init(&q);
    q.transaction_timeout_ms = REQUEST_MS;
    if (brokers_ask(p->brokers, BROKERS_ANY, &init_producer, &q, REQUEST_MS, &a, &r, err) ==
        STATUS_OK) {
        code = r.error_code;
        if (code != 0) err_set(err, "%s", failure_of_kafka(code).text);
        p->id = r.producer_id;
        p->epoch = r.producer_epoch;
    }
    arena_close(&a);
    return code;
}

int producer_begin(struct producer *p)
{
    struct err err;
    uint64_t until_ms = deadline(p);
    p->batch_bytes = PRODUCER_BATCH_BYTES;
    p->partitions_n = p->place.partitions_n;
    p->partitions = calloc(p->partitions_n, sizeof *p->partitions);
    ASSERT(p->partitions != NULL);
    for (;;) {
        int16_t code = ask_producer_id(p, &err);
        if (code == 0) return CLI_DONE;
        if (code == KAFKA_CLUSTER_AUTHORIZATION_FAILED)
            return cli_fail(
                p->cli, CLI_FAILED,
                "%s: no ACL allows this user to write to any topic, or an ACL denies it "
                "(CLUSTER_AUTHORIZATION_FAILED)",
                p->topic);
        if (loop_now_ms(&p->cli->loop) > until_ms)
            return cli_fail(p->cli, CLI_TIMED_OUT,
                            "cannot get a producer id within %g s; last error: %s",
                            (double)p->cli->timeout_ms / 1000, err.text);
        loop_pause(&p->cli->loop, PAUSE_MS);
    }
}

static void drop_batch(struct producer_partition *part)
{
    buf_unref(part->batch.bytes.buf);
    part->batch = (struct producer_batch){ 0 };
}

void producer_close(struct producer *p)
{
    for (uint32_t i = 0; i < p->partitions_n; i++) {
        drop_batch(&p->partitions[i]);
        ARRAY_FREE(&p->partitions[i].records);
    }
    free(p->partitions);
    arena_close(&p->arena);
}

/* ---- batches ---- */

void producer_add(struct producer *p, int32_t partition, const struct record *record)
{
    p->spread_n += p->partitions[partition].records.n == 0;
    ARRAY_APPEND(&p->partitions[partition].records, *record);
    p->added_n++;
}

/* Of `records`, as many as one batch may hold, and at least one. */
static uint32_t batch_records(const struct producer *p, const struct record *records, uint32_t n)
{
    size_t size_bytes = 0;
    for (uint32_t i = 0; i < n; i++) {
        size_bytes += RECORD_BYTES + records[i].key.n + records[i].value.n + records[i].headers.n;
        if (i > 0 && size_bytes > p->batch_bytes) return i;
    }
    return n;
}

/* Records that the codec does not shrink stay uncompressed, so compression never makes a batch
 * exceed a limit. */
static struct buf *compress_batch(struct buf *take_batch, enum decompress_codec codec)
{
    struct record_batch plain;
    struct recompressed packed;
    enum status s = record_batch_view(buf_slice(take_batch), &plain);
    if (s == STATUS_OK) s = recompress(codec, plain.records, SLICE_NULL, &packed);
    if (s != STATUS_OK) return take_batch;
    struct buf *batch = take_batch;
    if (packed.bytes.n < plain.records.n) {
        struct record_batch_rest rest = { .encoded = packed.bytes,
                                          .n = (uint32_t)plain.count,
                                          .attributes = (uint16_t)(plain.attributes | codec),
                                          .base_timestamp_ms = plain.base_timestamp_ms,
                                          .max_timestamp_ms = plain.max_timestamp_ms };
        batch = record_batch_with_records(&plain, &rest);
        buf_unref(take_batch);
    }
    recompressed_close(&packed);
    return batch;
}

static void build_batch(struct producer *p, struct producer_partition *part)
{
    struct record_batch_options options = { .producer_id = p->id,
                                            .producer_epoch = p->epoch,
                                            .base_sequence = part->sequence };
    const struct record *records = part->records.at + part->next;
    uint32_t n = batch_records(p, records, (uint32_t)(part->records.n - part->next));
    struct buf *batch = record_batch_new(NULL, records, n, options);
    if (p->codec != DECOMPRESS_NONE) batch = compress_batch(batch, p->codec);
    part->batch =
        (struct producer_batch){ { batch, buf_slice(batch) }, n, .limit_bytes = p->batch_bytes };
}

/* ---- responses ---- */

static void fail(struct flush *f, int32_t partition, enum cli_exit exit, const char *why)
{
    if (f->exit != CLI_DONE) return;
    f->exit = exit;
    f->partition = partition;
    err_set(&f->why, "%s", why);
}

static void acknowledge(struct producer *p, struct producer_partition *part, int64_t base_offset)
{
    uint32_t n = part->batch.records_n;
    if (part->written == 0) part->offset_first = base_offset;
    part->offset_last = base_offset + n - 1;
    part->written += n;
    part->next += n;
    part->sequence = (int32_t)(((uint32_t)part->sequence + n) & INT32_MAX);
    p->written += n;
    drop_batch(part);
}

static void retry_batch(struct flush *f, int32_t partition, enum cli_exit exit, const char *why)
{
    struct producer_batch *batch = &f->producer->partitions[partition].batch;
    batch->is_in_doubt = true;
    if (!f->needs_lookup || batch->until_ms < f->lookup_until_ms)
        f->lookup_until_ms = batch->until_ms;
    f->needs_lookup = true;
    if (loop_now_ms(&f->producer->cli->loop) <= batch->until_ms) return;
    f->has_given_up = true;
    fail(f, partition, exit, why);
}

static void describe_error(const struct produce_partition_result *r, struct err *err)
{
    const struct produce_record_error *first = r->record_errors.at;
    if (r->record_errors.n > 0 && first->message.n > 0)
        err_set(err, "record %d of the batch: %.*s", first->batch_index, (int)first->message.n,
                (const char *)first->message.at);
    else if (r->error_message.n > 0)
        err_set(err, "%.*s", (int)r->error_message.n, (const char *)r->error_message.at);
    else
        err_set(err, "%s", failure_of_kafka(r->error_code).text);
}

static void take_result(struct flush *f, const struct produce_partition_result *r)
{
    struct producer *p = f->producer;
    struct producer_partition *part = &p->partitions[r->index];
    const struct producer_batch *batch = &part->batch;
    struct err err;
    if (r->error_code == 0) {
        acknowledge(p, part, r->base_offset);
    } else if (r->error_code == KAFKA_MESSAGE_TOO_LARGE && batch->records_n > 1) {
        size_t size_bytes = batch->bytes.slice.n;
        size_t half_bytes = (size_bytes < batch->limit_bytes ? size_bytes : batch->limit_bytes) / 2;
        if (half_bytes < p->batch_bytes) p->batch_bytes = half_bytes;
        drop_batch(part);
    } else if (failure_is_passing(r->error_code)) {
        describe_error(r, &err);
        retry_batch(f, r->index,
                    r->error_code == KAFKA_NOT_ENOUGH_REPLICAS ? CLI_FAILED : CLI_TIMED_OUT,
                    err.text);
    } else {
        describe_error(r, &err);
        fail(f, r->index, failure_of_kafka(r->error_code).exit, err.text);
        drop_batch(part);
    }
}

/* A response usually has the order of its request, so the search starts at the same index. */
static const struct produce_partition_result *result_of(const struct produce_response *response,
                                                        int32_t partition, uint32_t index)
{
    if (response == NULL || response->topics.n != 1) return NULL;
    const struct produce_partition_result_array *results = &response->topics.at->partitions;
    for (uint32_t i = 0; i < results->n; i++)
        if (results->at[(index + i) % results->n].index == partition)
            return &results->at[(index + i) % results->n];
    return NULL;
}

static void take_response(struct flush *f, const struct broker_request *call)
{
    const struct produce_request *q = call->request;
    for (uint32_t i = 0; i < q->topics.at->partitions.n; i++) {
        int32_t partition = q->topics.at->partitions.at[i].index;
        const struct produce_partition_result *result = result_of(call->response, partition, i);
        if (result != NULL)
            take_result(f, result);
        else
            retry_batch(f, partition, CLI_TIMED_OUT,
                        call->response == NULL
                            ? call->err.text
                            : "the server's response does not match the request");
    }
}

/* ---- rounds ---- */

static bool is_due(const struct flush *f, uint32_t partition)
{
    const struct producer_partition *part = &f->producer->partitions[partition];
    if (f->exit != CLI_DONE) return part->batch.is_in_doubt && !f->has_given_up;
    return part->next < part->records.n;
}

static int32_t leader_of(const struct producer *p, uint32_t partition)
{
    /* A broker with older metadata may have given the place. Any broker then rejects the batch. */
    return partition < p->place.partitions_n ? p->place.partitions[partition].leader : BROKERS_ANY;
}

/* Sends to the leader of `first`, beginning with that partition. */
static void send_batches(struct flush *f, struct leader_requests *set, uint32_t first)
{
    struct producer *p = f->producer;
    struct leader_request *r = leader_request_new(leader_of(p, first));
    struct produce_request *q = arena_alloc(&r->arena, sizeof *q);
    produce_request_init(q);
    q->acks = ACKS_ALL;
    q->timeout_ms = REQUEST_MS;
    ASSERT(produce_topic_array_init(&q->topics, &r->arena, 1));
    q->topics.at->topic_id = p->place.id;
    struct produce_partition_array *sent = &q->topics.at->partitions;
    ASSERT(produce_partition_array_init(sent, &r->arena, p->partitions_n - first));
    sent->n = 0;
    size_t size_bytes = 0;
    for (uint32_t i = first; i < p->partitions_n; i++) {
        if (!is_due(f, i) || leader_of(p, i) != r->call.node_id) continue;
        struct producer_batch *batch = &p->partitions[i].batch;
        if (batch->records_n == 0) build_batch(p, &p->partitions[i]);
        size_bytes += batch->bytes.slice.n;
        if (sent->n > 0 && size_bytes > REQUEST_BYTES) break;
        if (!batch->is_in_doubt) batch->until_ms = deadline(p);
        sent->at[sent->n].index = (int32_t)i;
        sent->at[sent->n++].records = records_of(&batch->bytes);
    }
    leader_requests_send(set, r, &produce, q, REQUEST_MS + SLACK_MS);
}

/* Returns false if nothing was left to send. */
static bool run_round(struct flush *f)
{
    struct producer *p = f->producer;
    struct leader_requests set = { .brokers = p->brokers };
    for (uint32_t i = 0; i < p->partitions_n; i++)
        if (is_due(f, i) && !leader_requests_has(&set, leader_of(p, i))) send_batches(f, &set, i);
    if (set.oldest == NULL) return false;
    brokers_wait(p->brokers);
    for (struct leader_request *r; (r = leader_requests_next(&set)) != NULL; leader_request_free(r))
        take_response(f, &r->call);
    return true;
}

static int look_up_leaders(struct flush *f)
{
    struct producer *p = f->producer;
    struct uuid before = p->place.id;
    int32_t partition = 0;
    f->needs_lookup = false;
    loop_pause(&p->cli->loop, PAUSE_MS);
    int failed = find_topic(p, f->lookup_until_ms);
    if (failed != CLI_DONE || uuid_equal(before, p->place.id)) return failed;
    while (!p->partitions[partition].batch.is_in_doubt) partition++;
    fail(f, partition, CLI_NOT_FOUND, "the topic was deleted and created again");
    f->has_given_up = true;
    return CLI_DONE;
}

int producer_flush(struct producer *p)
{
    struct flush f = { .producer = p };
    int failed = CLI_DONE;
    while (failed == CLI_DONE && run_round(&f))
        if (f.needs_lookup && !f.has_given_up) failed = look_up_leaders(&f);
    for (uint32_t i = 0; i < p->partitions_n; i++) {
        ARRAY_FREE(&p->partitions[i].records);
        p->partitions[i].next = 0;
    }
    p->added_n = p->spread_n = 0;
    if (f.exit == CLI_DONE) return failed;
    /* A broker's message can be a complete sentence. */
    size_t n = strlen(f.why.text);
    return cli_fail(p->cli, f.exit, "%s-%d: %s%s %" PRIu64 " records were written", p->topic,
                    f.partition, f.why.text, n > 0 && f.why.text[n - 1] == '.' ? "" : ";",
                    p->written);
}
