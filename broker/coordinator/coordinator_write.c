/* 1. coordinator_write_begin and _add encode the records into the shard's current batch.
 * 2. The batch is appended at the end of the loop iteration, or when it is full. The records of a
 *    transaction get a batch of their own, which is appended at once, behind all earlier writes.
 * 3. When the partition has applied the batch, or the append has failed, all its writes are called
 *    back.
 *
 * If the shard closes, the batch that is being filled fails here. The partition fails the others. */
#include "broker/coordinator/coordinator_write.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "proto/record.h"

struct write_batch {
    struct coordinator_topic *topic;
    struct coordinator_shard *shard; /* NULL once it has closed */
    struct list node;                /* in shard->sent */
    size_t bytes;                    /* its part of shard->sent_bytes */
    struct writer records;
    uint32_t records_n;
    struct record_batch_options options;
    int64_t txn_number;
    int64_t time_ms;    /* of all its records */
    struct list writes; /* struct coordinator_write */
    struct env_deferred turn_end;
    struct partition_append append;
};

static void on_turn_end(struct env_deferred *d);
static void on_appended(struct partition_append *a, enum status result);

static enum kafka_error error_of(const struct partition_append *a, enum status s)
{
    switch (s) {
    case STATUS_OK: return KAFKA_NONE;
    case STATUS_TIMED_OUT:
    case STATUS_BUSY:
    case STATUS_DISK_FULL: return KAFKA_COORDINATOR_NOT_AVAILABLE;
    case STATUS_TOO_BIG: return KAFKA_MESSAGE_TOO_LARGE;
    case STATUS_PRODUCER_FENCED: return KAFKA_INVALID_PRODUCER_EPOCH;
    case STATUS_REFUSED:
        return a->txn.verdict == TXN_NOT_ENROLLED ? KAFKA_INVALID_TXN_STATE
                                                  : KAFKA_COORDINATOR_NOT_AVAILABLE;
    default: return KAFKA_NOT_COORDINATOR;
    }
}

static void on_answer(struct env_deferred *d)
{
    struct coordinator_write *w = CONTAINER_OF(d, struct coordinator_write, answer);
    w->cb(w, w->result);
}

void coordinator_write_reject(struct coordinator_shard *s, struct coordinator_write *w,
                              enum kafka_error error)
{
    w->result = error;
    w->answer = (struct env_deferred){ 0 };
    env_defer(s->topic->env, &w->answer, on_answer);
}

/* ---- batches ---- */

static void batch_begin(struct coordinator_shard *s, const struct coordinator_write_txn *txn)
{
    struct coordinator_topic *t = s->topic;
    struct write_batch *b = calloc(1, sizeof *b);
    ASSERT(b != NULL);
    b->topic = t;
    b->shard = s;
    b->time_ms = env_wall_ms(t->env);
    b->options = RECORD_BATCH_PLAIN;
    if (txn != NULL) {
        b->options.producer_id = txn->producer_id;
        b->options.producer_epoch = txn->producer_epoch;
        b->options.attributes = BATCH_TRANSACTIONAL;
        b->txn_number = txn->number;
    }
    list_init(&b->writes);
    list_init(&b->node);
    writer_init(&b->records, t->account);
    env_defer(t->env, &b->turn_end, on_turn_end);
    s->filling = b;
    t->batches++;
}

static void batch_free(struct write_batch *b)
{
    ASSERT(list_is_empty(&b->writes));
    writer_close(&b->records);
    b->topic->batches--;
    free(b);
}

static void batch_send(struct write_batch *b)
{
    struct coordinator_shard *s = b->shard;
    env_defer_cancel(&b->turn_end);
    s->filling = NULL;
    list_push_back(&s->sent, &b->node);
    struct buf *encoded = writer_finish_buf(&b->records);
    ASSERT(encoded != NULL);
    struct buf *batch = record_batch_around(b->topic->account, buf_slice(encoded), b->records_n,
                                            b->time_ms, b->time_ms, b->options);
    buf_unref(encoded);
    b->append = (struct partition_append){ .batch = { batch, buf_slice(batch) },
                                           .timeout_ms = b->topic->write_timeout_ms,
                                           .txn = { .number = b->txn_number },
                                           .cb = on_appended };
    partition_append_start(s->partition, &b->append);
}

static void on_turn_end(struct env_deferred *d)
{
    batch_send(CONTAINER_OF(d, struct write_batch, turn_end));
}

static void batch_leave_shard(struct write_batch *b, enum status result)
{
    struct coordinator_shard *s = b->shard;
    struct partition_facts f;
    if (s == NULL) return;
    list_remove(&b->node);
    s->sent_bytes -= b->bytes;
    if (result == STATUS_OK || !b->append.was_appended) return;
    partition_facts(s->partition, &f);
    s->doubtful_bytes += b->bytes;
    s->doubtful_until = f.offset_end;
}

static void on_appended(struct partition_append *a, enum status result)
{
    struct write_batch *b = CONTAINER_OF(a, struct write_batch, append);
    batch_leave_shard(b, result);
    if (result == STATUS_OK) {
        b->topic->batches_written++;
        b->topic->records_written += b->records_n;
    }
    for (struct list *node; (node = list_pop_front(&b->writes)) != NULL;) {
        struct coordinator_write *w = LIST_ENTRY(node, struct coordinator_write, node);
        w->cb(w, error_of(a, result));
    }
    batch_free(b);
}

/* ---- one write ---- */

static unsigned hash_of(struct slice key)
{
    unsigned hash = 0;
    if (key.n > 0) HASH_VALUE(key.at, key.n, hash);
    return hash;
}

bool coordinator_write_begin(struct coordinator_shard *s, struct coordinator_write *w,
                             const struct coordinator_write_opts *opts)
{
    size_t bytes_max = (size_t)partition_spec(s->partition)->config.max_message_bytes;
    size_t bytes = opts->bytes + BATCH_HEADER_BYTES;
    if (bytes > bytes_max) {
        coordinator_write_reject(s, w, KAFKA_MESSAGE_TOO_LARGE);
        return false;
    }
    if (s->filling != NULL &&
        (opts->txn != NULL || s->filling->records.size_bytes + bytes > bytes_max))
        batch_send(s->filling);
    if (s->filling == NULL) batch_begin(s, opts->txn);
    s->filling->bytes += bytes;
    s->sent_bytes += bytes;
    w->key_hash = hash_of(opts->key);
    list_init(&w->node);
    list_push_back(&s->filling->writes, &w->node);
    return true;
}

void coordinator_write_add(struct coordinator_shard *s, struct slice key, struct slice value)
{
    struct write_batch *b = s->filling;
    struct record r = { .timestamp_ms = b->time_ms, .key = key, .value = value };
    record_encode(&b->records, &r, b->time_ms, b->records_n++);
}

void coordinator_write_finish(struct coordinator_shard *s)
{
    ASSERT(s->filling->records_n > 0);
    if (s->filling->options.producer_id >= 0) batch_send(s->filling);
}

/* ---- all writes of a shard ---- */

bool coordinator_writes_in_doubt(struct coordinator_shard *s)
{
    struct partition_facts f;
    if (s->doubtful_bytes == 0) return false;
    partition_facts(s->partition, &f);
    if (f.high_watermark >= s->doubtful_until) s->doubtful_bytes = 0;
    return s->doubtful_bytes > 0;
}

size_t coordinator_writes_bytes(struct coordinator_shard *s)
{
    return s->sent_bytes + (coordinator_writes_in_doubt(s) ? s->doubtful_bytes : 0);
}

static bool batch_concerns(const struct write_batch *b, unsigned key_hash)
{
    LIST_FOR_EACH(node, &b->writes)
    if (LIST_ENTRY(node, struct coordinator_write, node)->key_hash == key_hash) return true;
    return false;
}

bool coordinator_writes_concern(const struct coordinator_shard *s, struct slice key)
{
    unsigned hash = hash_of(key);
    if (s->filling != NULL && batch_concerns(s->filling, hash)) return true;
    LIST_FOR_EACH(node, &s->sent)
    if (batch_concerns(LIST_ENTRY(node, struct write_batch, node), hash)) return true;
    return false;
}

void coordinator_writes_end(struct coordinator_shard *s)
{
    struct write_batch *b = s->filling;
    for (struct list *node; (node = list_pop_front(&s->sent)) != NULL;)
        LIST_ENTRY(node, struct write_batch, node)->shard = NULL;
    if (b == NULL) return;
    s->filling = NULL;
    env_defer_cancel(&b->turn_end);
    for (struct list *node; (node = list_pop_front(&b->writes)) != NULL;)
        coordinator_write_reject(s, LIST_ENTRY(node, struct coordinator_write, node),
                                 KAFKA_NOT_COORDINATOR);
    batch_free(b);
}
