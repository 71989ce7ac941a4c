/* A flush repeats these steps until every record is acknowledged:
 *
 * 1. Build the next batch of each partition that has none.
 * 2. Send one Produce to each leader, with the batches of its partitions, and wait for all responses.
 * 3. Drop the acknowledged batches, and those that are too large, which are built again smaller.
 *
 * After a retriable error or a lost response, the leaders are looked up, and the batch is sent again
 * with the same sequence numbers until its time is over. After a record is rejected, the lines before
 * it are still written. After any other error, only the batches that are being repeated go on, so that
 * as few records as possible stay in doubt. */
#include "controller/cli/commands/records/producer.h"

#include <inttypes.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/text.h"
#include "common/compress/recompress.h"
#include "controller/cli/client/leader_requests.h"
#include "proto/gen/api.h"
#include "proto/gen/init_producer_id.h"
#include "proto/gen/produce.h"
#include "proto/kafka_error.h"

enum { REQUEST_MS = 10000, SLACK_MS = 2000, PAUSE_MS = 100, ACKS_ALL = -1 };
enum { RECORD_BYTES = 16 /* around key and value */ };
enum { REQUEST_BYTES = MIB(2) /* unless it has one batch */ };
/* A tunnel or proxy buffers megabytes, which hides a slow link's progress from the request's timeout.
 * A round therefore carries what the measured rate transfers in this time. */
enum { ROUND_MS = 3000 };
/* Records up to the first size are taken to fit any topic. Ever larger records would each cost a
 * round trip, so after so many probes only those above the default limit are probed. */
enum { SMALL_RECORD_BYTES = 1024, PROBES_MAX = 32 };
enum { LONE_RECORD_OVERHEAD_BYTES = BATCH_HEADER_BYTES + 2 * RECORD_BYTES };

static const struct exchange produce = EXCHANGE(API_PRODUCE, 13);
static const struct exchange init_producer = EXCHANGE(API_INIT_PRODUCER_ID, 5);

struct flush {
    struct producer *producer;
    bool needs_lookup;
    uint64_t lookup_until_ms;           /* the earliest deadline of the batches that wait for it */
    bool has_given_up;                  /* also on the batches in doubt */
    bool is_halted;                     /* no new batch is sent */
    uint64_t rejected_line;             /* the lowest; UINT64_MAX if there is none */
    size_t sent_bytes, responded_bytes; /* in this round */
    /* The rejection of that line, or else the first failure. */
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
    p->batch_bytes = p->round_bytes = PRODUCER_BATCH_BYTES;
    p->accepted_record_bytes = SMALL_RECORD_BYTES;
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
        ARRAY_FREE(&p->partitions[i].lines);
    }
    free(p->partitions);
    arena_close(&p->arena);
}

/* ---- batches ---- */

static size_t payload_bytes(const struct record *r)
{
    return r->key.n + r->value.n + r->headers.n;
}

/* Of `records`, as many as one batch may hold, and at least one. */
static uint32_t batch_records(const struct producer *p, const struct record *records, uint32_t n)
{
    size_t size_bytes = 0;
    for (uint32_t i = 0; i < n; i++) {
        size_bytes += RECORD_BYTES + payload_bytes(&records[i]);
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

static void build_batch(struct producer *p, struct producer_partition *part, uint64_t end_line)
{
    struct record_batch_options options = { .producer_id = p->id,
                                            .producer_epoch = p->epoch,
                                            .base_sequence = part->sequence };
    const struct record *records = part->records.at + part->next;
    uint32_t n = batch_records(p, records, (uint32_t)(part->records.n - part->next));
    while (part->lines.at[part->next + n - 1] >= end_line) n--;
    struct buf *batch = record_batch_new(NULL, records, n, options);
    if (p->codec != DECOMPRESS_NONE) batch = compress_batch(batch, p->codec);
    part->batch =
        (struct producer_batch){ { batch, buf_slice(batch) }, n, .limit_bytes = p->batch_bytes };
}

/* ---- responses ---- */

static void fail(struct flush *f, int32_t partition, enum cli_exit exit, const char *why)
{
    f->is_halted = true;
    if (f->exit != CLI_DONE) return;
    f->exit = exit;
    f->partition = partition;
    err_set(&f->why, "%s", why);
}

static void reject_line(struct flush *f, int32_t partition, uint64_t line, enum cli_exit exit,
                        const char *why)
{
    if (line >= f->rejected_line) return;
    f->rejected_line = line;
    f->exit = exit;
    f->partition = partition;
    err_set(&f->why, "%s", why);
}

static void note_accepted_size(struct producer *p, const struct producer_partition *part)
{
    size_t size_bytes = part->batch.bytes.slice.n;
    if (part->batch.records_n == 1 && p->codec == DECOMPRESS_NONE)
        size_bytes = payload_bytes(&part->records.at[part->next]) + LONE_RECORD_OVERHEAD_BYTES;
    if (size_bytes > p->accepted_record_bytes + LONE_RECORD_OVERHEAD_BYTES)
        p->accepted_record_bytes = size_bytes - LONE_RECORD_OVERHEAD_BYTES;
}

static void acknowledge(struct producer *p, struct producer_partition *part, int64_t base_offset)
{
    uint32_t n = part->batch.records_n;
    note_accepted_size(p, part);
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
    batch->is_repeated = true;
    batch->is_in_doubt |= exit == CLI_TIMED_OUT; /* NOT_ENOUGH_REPLICAS precedes the append */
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
        err_set(err, "%.*s", (int)first->message.n, (const char *)first->message.at);
    else if (r->error_message.n > 0)
        err_set(err, "%.*s", (int)r->error_message.n, (const char *)r->error_message.at);
    else
        err_set(err, "%s", failure_of_kafka(r->error_code).text);
}

/* The index of the record that caused a final error, or -1 if no single record did. */
static int64_t rejected_index(const struct produce_partition_result *r, uint32_t records_n)
{
    if (r->error_code == KAFKA_MESSAGE_TOO_LARGE) return 0;
    if (r->record_errors.n == 0 || (uint32_t)r->record_errors.at->batch_index >= records_n)
        return -1;
    return r->record_errors.at->batch_index;
}

static void take_final_error(struct flush *f, const struct produce_partition_result *r)
{
    struct producer_partition *part = &f->producer->partitions[r->index];
    enum cli_exit exit = failure_of_kafka(r->error_code).exit;
    int64_t index = rejected_index(r, part->batch.records_n);
    struct err err;
    describe_error(r, &err);
    if (index >= 0) {
        reject_line(f, r->index, part->lines.at[part->next + (size_t)index], exit, err.text);
        drop_batch(part);
    } else {
        fail(f, r->index, exit, err.text);
        part->batch.is_repeated = false; /* an earlier attempt stays in doubt */
    }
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
        take_final_error(f, r);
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
            f->responded_bytes += f->producer->partitions[partition].batch.bytes.slice.n;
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
    if (part->batch.is_repeated) return !f->has_given_up;
    return !f->is_halted && part->next < part->records.n &&
           part->lines.at[part->next] < f->rejected_line;
}

static int32_t leader_of(const struct producer *p, uint32_t partition)
{
    /* A broker with older metadata may have given the place. Any broker then rejects the batch. */
    return partition < p->place.partitions_n ? p->place.partitions[partition].leader : BROKERS_ANY;
}

static struct producer_batch *next_batch(const struct flush *f, uint32_t partition)
{
    struct producer_partition *part = &f->producer->partitions[partition];
    /* A batch that did not fit into an earlier round may reach beyond the rejected line. */
    if (f->exit != CLI_DONE && !part->batch.is_repeated) drop_batch(part);
    if (part->batch.records_n == 0) build_batch(f->producer, part, f->rejected_line);
    return &part->batch;
}

static bool fits_round(const struct flush *f, const struct producer_batch *batch)
{
    return f->sent_bytes == 0 || f->sent_bytes + batch->bytes.slice.n <= f->producer->round_bytes;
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
        struct producer_batch *batch = next_batch(f, i);
        size_bytes += batch->bytes.slice.n;
        if (sent->n > 0 && (size_bytes > REQUEST_BYTES || !fits_round(f, batch))) break;
        f->sent_bytes += batch->bytes.slice.n;
        if (!batch->is_repeated) batch->until_ms = deadline(p);
        sent->at[sent->n].index = (int32_t)i;
        sent->at[sent->n++].records = records_of(&batch->bytes);
    }
    leader_requests_send(set, r, &produce, q, REQUEST_MS + SLACK_MS);
}

/* A small round that ends in time mostly measures latency, so it never lowers the limit. */
static void adapt_round(struct producer *p, size_t responded_bytes, uint64_t took_ms)
{
    size_t size_bytes = responded_bytes * ROUND_MS / (took_ms + 1);
    if (size_bytes < PRODUCER_BATCH_BYTES) size_bytes = PRODUCER_BATCH_BYTES;
    if (took_ms > ROUND_MS || size_bytes > p->round_bytes) p->round_bytes = size_bytes;
}

/* Returns false if nothing was left to send. */
static bool run_round(struct flush *f)
{
    struct producer *p = f->producer;
    struct leader_requests set = { .brokers = p->brokers };
    f->sent_bytes = f->responded_bytes = 0;
    for (uint32_t i = 0; i < p->partitions_n; i++) {
        if (!is_due(f, i) || leader_requests_has(&set, leader_of(p, i))) continue;
        if (!fits_round(f, next_batch(f, i))) break;
        send_batches(f, &set, i);
    }
    if (set.oldest == NULL) return false;
    uint64_t began_ms = loop_now_ms(&p->cli->loop);
    brokers_wait(p->brokers);
    uint64_t took_ms = loop_now_ms(&p->cli->loop) - began_ms;
    for (struct leader_request *r; (r = leader_requests_next(&set)) != NULL; leader_request_free(r))
        take_response(f, &r->call);
    adapt_round(p, f->responded_bytes, took_ms);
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
    while (!p->partitions[partition].batch.is_repeated) partition++;
    fail(f, partition, CLI_NOT_FOUND, "the topic was deleted and created again");
    f->has_given_up = true;
    return CLI_DONE;
}

/* ---- the report of a failure ---- */

static uint64_t first_unacknowledged_line(const struct producer *p)
{
    uint64_t line = UINT64_MAX;
    for (const struct producer_partition *part = p->partitions;
         part < p->partitions + p->partitions_n; part++)
        if (part->next < part->lines.n && part->lines.at[part->next] < line)
            line = part->lines.at[part->next];
    return line;
}

static void describe_outcome(const struct producer *p, struct text *text)
{
    uint64_t first_line = first_unacknowledged_line(p), last_line = 0, later_n = 0, in_doubt_n = 0;
    for (const struct producer_partition *part = p->partitions;
         part < p->partitions + p->partitions_n; part++) {
        size_t end = part->next + (part->batch.is_in_doubt ? part->batch.records_n : 0);
        for (size_t i = 0; i < part->next; i++) later_n += part->lines.at[i] > first_line;
        in_doubt_n += end - part->next;
        if (end > 0 && part->lines.at[end - 1] > last_line) last_line = part->lines.at[end - 1];
    }
    text_add(text, "%" PRIu64 " records were written: all before line %" PRIu64, p->written,
             first_line);
    if (later_n > 0)
        text_add(text, ", and %" PRIu64 " of lines %" PRIu64 " to %" PRIu64, later_n, first_line,
                 last_line);
    if (in_doubt_n > 0)
        text_add(text,
                 "; %" PRIu64 " more of lines %" PRIu64 " to %" PRIu64 " may have been written",
                 in_doubt_n, first_line, last_line);
    if (later_n + in_doubt_n == 0)
        text_add(text, ", and no others");
    else
        text_add(text, "; resuming at line %" PRIu64 " loses nothing, but can repeat those",
                 first_line);
}

/* If the flush has no failure of its own, a lookup has reported `lookup_exit`. */
static int report_failure(const struct flush *f, int lookup_exit)
{
    const struct producer *p = f->producer;
    struct text text = { 0 };
    size_t n = strlen(f->why.text);
    if (f->rejected_line != UINT64_MAX) text_add(&text, "line %" PRIu64 ": ", f->rejected_line);
    /* A broker's message can be a complete sentence. */
    if (f->exit != CLI_DONE)
        text_add(&text, "%s-%d: %s%s ", p->topic, f->partition, f->why.text,
                 n > 0 && f->why.text[n - 1] == '.' ? "" : ";");
    describe_outcome(p, &text);
    char *message = text_take(&text);
    int failed =
        cli_fail(p->cli, f->exit != CLI_DONE ? f->exit : (enum cli_exit)lookup_exit, "%s", message);
    free(message);
    return failed;
}

/* ---- records ---- */

int producer_flush(struct producer *p)
{
    struct flush f = { .producer = p, .rejected_line = UINT64_MAX };
    int failed = CLI_DONE;
    while (failed == CLI_DONE && run_round(&f))
        if (f.needs_lookup && !f.has_given_up) failed = look_up_leaders(&f);
    if (failed != CLI_DONE || f.exit != CLI_DONE) failed = report_failure(&f, failed);
    for (uint32_t i = 0; i < p->partitions_n; i++) {
        ARRAY_FREE(&p->partitions[i].records);
        ARRAY_FREE(&p->partitions[i].lines);
        p->partitions[i].next = 0;
    }
    p->added_n = p->spread_n = 0;
    return failed;
}

/* Whether the record is the first of its kind, which the topic may reject. Trying it alone keeps other
 * partitions from running ahead of it, and unlike reading the topic's settings needs no permission. */
static bool needs_probe(const struct producer *p, const struct record *record)
{
    if (!p->may_spread || p->partitions_n == 1) return false;
    if (slice_is_null(record->key) && !p->accepts_null_key) return true;
    size_t size_bytes = payload_bytes(record);
    return size_bytes > p->accepted_record_bytes &&
           (p->probes_n < PROBES_MAX ||
            size_bytes + LONE_RECORD_OVERHEAD_BYTES > LIMIT_BATCH_BYTES_DEFAULT);
}

int producer_add(struct producer *p, int32_t partition, const struct record *record, uint64_t line)
{
    struct producer_partition *part = &p->partitions[partition];
    int failed = needs_probe(p, record) ? producer_flush(p) : CLI_DONE;
    if (failed != CLI_DONE) return failed;
    p->spread_n += part->records.n == 0;
    ARRAY_APPEND(&part->records, *record);
    ARRAY_APPEND(&part->lines, line);
    p->added_n++;
    /* The earlier records may have proved meanwhile that this one fits. */
    if (!needs_probe(p, record)) return CLI_DONE;
    p->probes_n++;
    p->accepts_null_key |= slice_is_null(record->key);
    return producer_flush(p);
}
