#include "broker/sqs/sqs_leased.h"

#include "broker/sqs/sqs_record.h"
#include "common/compress/decompress.h"
#include "proto/queue_receipt.h"

/* A message is held in base64, as a JSON value, and as escaped text. */
enum { COPIES_OF_MESSAGE = 4 };
/* With this limit, a request has the memory for the largest batch and its response. */
enum { RESPONSE_BYTES_ENOUGH = 8 * SQS_MESSAGE_BYTES_MAX };

struct printing {
    struct sqs_request *request;
    const struct sqs_selection *wanted;
    const char *arn_prefix;
    int32_t partition;
    const struct queue_message *first;
    const struct queue_message *next, *end; /* the leases that are left */
    size_t decompression_bytes;             /* reserved; only one batch is open at a time */
    json_t *messages;
    struct queue_message printed[SQS_BATCH_MAX];
    struct slice printed_ids[SQS_BATCH_MAX];
    /* In a FIFO queue. `messages` is in the order of these ranks. */
    struct slice printed_groups[SQS_BATCH_MAX];
    uint32_t printed_ranks[SQS_BATCH_MAX];
    uint32_t printed_n;
    size_t printed_bytes;
};

static bool reserve(struct printing *p, size_t size_bytes)
{
    return exchange_reserve(p->request->exchange, size_bytes) || sqs_request_abandon(p->request);
}

static bool has_lease_below(const struct printing *p, int64_t offset)
{
    return p->request->error.code == SQS_OK && p->next < p->end && p->next->lease.offset < offset;
}

/* A send that release 0.7.0 executed twice has left two records with one id. Workers name the entries of a batch
 * by these ids, so their deletion would fail each time that they got both. */
static bool has_printed(const struct printing *p, struct slice id)
{
    for (uint32_t i = 0; i < p->printed_n; i++)
        if (slice_equal(p->printed_ids[i], id)) return true;
    return false;
}

/* The index in `messages` that keeps each group together. As at Amazon, retried groups come last. */
static size_t place_in_group(struct printing *p, struct slice group,
                             const struct queue_lease *lease)
{
    uint32_t rank = p->printed_n + (lease->delivery_count > 1 ? SQS_BATCH_MAX : 0);
    size_t index = 0;
    for (uint32_t i = 0; i < p->printed_n; i++)
        if (slice_equal(p->printed_groups[i], group)) rank = p->printed_ranks[i];
    for (uint32_t i = 0; i < p->printed_n; i++) index += p->printed_ranks[i] <= rank;
    p->printed_groups[p->printed_n] = arena_slice(&p->request->arena, group);
    p->printed_ranks[p->printed_n] = rank;
    return index;
}

/* `record` is NULL if it cannot be decoded. */
static void print_next(struct printing *p, const struct record *record)
{
    struct sqs_request *r = p->request;
    const struct queue_message *leased = p->next++;
    if (p->printed_n == SQS_BATCH_MAX || p->printed_bytes >= RESPONSE_BYTES_ENOUGH) return;
    /* A message must not overtake one that was left out. */
    if (sqs_request_is_fifo(r) && leased != p->first + p->printed_n) return;
    char handle[QUEUE_RECEIPT_TEXT_SIZE];
    queue_receipt_format(&(struct queue_receipt){ r->queue.topic_id, p->partition, leased->lease },
                         handle);
    struct sqs_delivery delivery = { .receipt_handle = slice_of_text(handle),
                                     .receives = leased->lease.delivery_count,
                                     .first_received_ms = leased->first_received_ms,
                                     .arn_prefix = p->arn_prefix };
    struct sqs_record_place place = { r->name, p->partition, leased->lease.offset,
                                      sqs_request_is_fifo(r) };
    struct sqs_message m = sqs_record_to_message(record, place, &r->arena);
    if (has_printed(p, m.id) || !reserve(p, COPIES_OF_MESSAGE * sqs_message_bytes(&m))) return;
    json_array_insert_new(p->messages,
                          m.is_fifo ? place_in_group(p, m.group_id, &leased->lease) : p->printed_n,
                          sqs_message_print_received(&m, &delivery, p->wanted, &r->arena));
    p->printed_ids[p->printed_n] = arena_slice(&r->arena, m.id);
    p->printed[p->printed_n++] = *leased;
    p->printed_bytes += sqs_message_bytes(&m);
}

/* A batch does not state its decompressed size, so the reservation grows until it fits. */
static enum status open_batch(struct printing *p, const struct record_batch *batch,
                              struct decompressed *out)
{
    unsigned codec = record_batch_codec(batch);
    if (codec == CODEC_NONE) return decompress(codec, batch->records, SIZE_MAX, out);
    enum status status = STATUS_TOO_BIG;
    for (size_t limit = MIB(1); status == STATUS_TOO_BIG && limit <= DECOMPRESS_BYTES_MAX;
         limit *= 8) {
        if (limit < p->decompression_bytes) continue;
        if (!reserve(p, limit - p->decompression_bytes)) return STATUS_NO_MEMORY;
        p->decompression_bytes = limit;
        status = decompress(codec, batch->records, limit, out);
    }
    return status;
}

static void print_batch(struct printing *p, const struct record_batch *batch)
{
    struct decompressed plain;
    struct record_iterator records;
    struct record record;
    enum status status = open_batch(p, batch, &plain);
    if (status == STATUS_NO_MEMORY) sqs_fail_memory(&p->request->error);
    if (status != STATUS_OK) return;
    int64_t end = record_batch_offset_end(batch);
    record_iterator_init(&records, batch, plain.bytes);
    while (has_lease_below(p, end) && record_next(&records, &record) && record.offset < end) {
        while (has_lease_below(p, record.offset)) print_next(p, NULL);
        if (has_lease_below(p, record.offset + 1)) print_next(p, &record);
    }
    decompressed_close(&plain);
}

bool sqs_leased_print(struct sqs_request *r, const struct sqs_call *call,
                      const struct sqs_selection *wanted)
{
    const struct queue_response *response = call->sent.response;
    struct printing p = { .request = r,
                          .wanted = wanted,
                          .arn_prefix = sqs_request_arn_prefix(r),
                          .partition = call->sent.partition,
                          .first = response->messages.at,
                          .next = response->messages.at,
                          .end = response->messages.at + response->messages.n,
                          .messages = json_array() };
    struct slice rest = records_piece(&response->batches).slice;
    for (struct record_batch batch; record_batch_view(rest, &batch) == STATUS_OK;) {
        rest = slice_of(rest.at + batch.bytes.n, rest.n - batch.bytes.n);
        int64_t end = record_batch_offset_end(&batch);
        if (has_lease_below(&p, end)) print_batch(&p, &batch);
        while (has_lease_below(&p, end)) print_next(&p, NULL);
    }
    while (has_lease_below(&p, INT64_MAX)) print_next(&p, NULL);
    exchange_release(r->exchange, p.decompression_bytes);
    json_object_set_new(r->out, "Messages", p.messages);
    if (r->error.code == SQS_OK && p.printed_n < response->messages.n)
        exchange_take_back_except(r->exchange,
                                  (struct queue_message_array){ p.printed, .n = p.printed_n });
    return r->error.code == SQS_OK;
}
