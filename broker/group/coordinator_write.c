/* Write                                              and when it fails
 * 1 coordinator_write_start  encoded into the desk's    larger than any batch, or no room in the
 *                            batch of this turn         ledger: MESSAGE_TOO_LARGE
 * 2 batch_send               the turn ends, or it is    -
 *                            full: one append for all
 * 3 on_appended              the ledger has them: all   led elsewhere, or unknown: NOT_COORDINATOR;
 *                            are called back            no room, no majority: _NOT_AVAILABLE
 * The desk closes: what was not sent is answered, what was sent is answered by its partition. */
#include <stdlib.h>

#include "broker/group/coordinator_impl.h"
#include "common/base/assert.h"
#include "proto/record.h"

enum {
    COMMIT_TIMEOUT_MS = 5000, /* Kafka's offsets.commit.timeout.ms */
    /* A replica keeps a ledger in one file, and one that is far behind gets it in one piece: of at most
     * 64 MiB (partition_state.c). Beyond this only what makes it no larger is taken: who has committed
     * before goes on. */
    LEDGER_BYTES_MAX = 48 << 20,
};

struct write_batch {
    struct coordinator *coordinator;
    struct desk *desk; /* NULL: it has gone */
    struct list node;  /* of those that it has sent */
    size_t bytes;      /* at most so much more in the ledger */
    struct writer records;
    uint32_t records_n;
    int64_t time_ms;    /* of all its records */
    struct list writes; /* struct coordinator_write */
    struct env_deferred turn_end;
    struct partition_append append;
};

static void on_turn_end(struct env_deferred *d);
static void on_appended(struct partition_append *a, enum status result);
static void on_answer(struct env_deferred *d);

static enum kafka_error error_of(enum status s)
{
    switch (s) {
    case STATUS_OK: return KAFKA_NONE;
    case STATUS_TIMED_OUT:
    case STATUS_BUSY:
    case STATUS_DISK_FULL: return KAFKA_COORDINATOR_NOT_AVAILABLE;
    case STATUS_TOO_BIG: return KAFKA_MESSAGE_TOO_LARGE;
    default: return KAFKA_NOT_COORDINATOR;
    }
}

/* ---- one write ---- */

static void answer_later(struct coordinator *c, struct coordinator_write *w,
                         enum kafka_error result)
{
    w->result = result;
    env_defer(c->opts.env, &w->answer, on_answer);
}

static void on_answer(struct env_deferred *d)
{
    struct coordinator_write *w = CONTAINER_OF(d, struct coordinator_write, answer);
    w->cb(w, w->result);
}

static struct write_batch *batch_begin(struct desk *d)
{
    struct coordinator *c = d->coordinator;
    struct write_batch *b = calloc(1, sizeof *b);
    ASSERT(b != NULL);
    b->coordinator = c;
    b->desk = d;
    b->time_ms = env_wall_ms(c->opts.env);
    list_init(&b->writes);
    list_init(&b->node);
    writer_init(&b->records, c->opts.account);
    env_defer(c->opts.env, &b->turn_end, on_turn_end);
    d->filling = b;
    c->batches++;
    return b;
}

static void batch_free(struct write_batch *b)
{
    ASSERT(list_is_empty(&b->writes));
    writer_close(&b->records);
    b->coordinator->batches--;
    free(b);
}

static void batch_send(struct write_batch *b)
{
    struct partition *p = b->desk->partition;
    env_defer_cancel(&b->turn_end);
    b->desk->filling = NULL;
    list_push_back(&b->desk->sent, &b->node);
    struct buf *encoded = writer_finish_buf(&b->records);
    ASSERT(encoded != NULL);
    struct buf *batch =
        record_batch_around(b->coordinator->opts.account, buf_slice(encoded), b->records_n,
                            b->time_ms, b->time_ms, RECORD_BATCH_PLAIN);
    buf_unref(encoded);
    b->append = (struct partition_append){ .batch = { batch, buf_slice(batch) },
                                           .timeout_ms = COMMIT_TIMEOUT_MS,
                                           .cb = on_appended };
    partition_append_start(p, &b->append);
}

static void on_turn_end(struct env_deferred *d)
{
    batch_send(CONTAINER_OF(d, struct write_batch, turn_end));
}

static void batch_arrived(struct write_batch *b, enum status result)
{
    struct desk *d = b->desk;
    struct partition_facts f;
    if (d == NULL) return;
    list_remove(&b->node);
    d->sent_bytes -= b->bytes;
    if (result == STATUS_OK || !b->append.was_appended) return;
    partition_facts(d->partition, &f);
    d->doubtful_bytes += b->bytes;
    d->doubtful_until = f.offset_end;
}

static void on_appended(struct partition_append *a, enum status result)
{
    struct write_batch *b = CONTAINER_OF(a, struct write_batch, append);
    batch_arrived(b, result);
    if (result == STATUS_OK) {
        b->coordinator->batches_written++;
        b->coordinator->records_written += b->records_n;
    }
    for (struct list *node; (node = list_pop_front(&b->writes)) != NULL;) {
        struct coordinator_write *w = LIST_ENTRY(node, struct coordinator_write, node);
        w->cb(w, error_of(result));
    }
    batch_free(b);
}

/* At most. */
static size_t encoded_bytes(const struct stored *records, uint32_t n)
{
    enum { AROUND_ONE = 32 }; /* of a record's own bytes */
    struct writer measure = writer_counting();
    for (uint32_t i = 0; i < n; i++) {
        coordinator_key_encode(&measure, 0, &records[i].key);
        if (records[i].value != NULL) stored_value_encode(&measure, &records[i]);
    }
    return measure.size_bytes + (size_t)n * AROUND_ONE;
}

static void batch_add(struct write_batch *b, const struct stored *s)
{
    struct writer w;
    writer_init(&w, NULL);
    coordinator_key_encode(&w, 0, &s->key);
    size_t key_bytes = w.size_bytes;
    if (s->value != NULL) stored_value_encode(&w, s);
    struct buf *both = writer_finish_buf(&w);
    ASSERT(both != NULL);
    struct record r = { .timestamp_ms = b->time_ms,
                        .key = slice_of(both->bytes, key_bytes),
                        .value = slice_of(both->bytes + key_bytes, both->size_bytes - key_bytes) };
    if (s->value == NULL) r.value = SLICE_NULL;
    record_encode(&b->records, &r, b->time_ms, b->records_n++);
    buf_unref(both);
}

/* Whether it is more than what it replaces. */
static bool is_larger(const struct ledger *l, const struct stored *s)
{
    const struct ledger_group *g = ledger_group(l, stored_group_id(&s->key));
    if (s->value == NULL) return false;
    if (s->key.kind == COORDINATOR_KEY_OFFSET_COMMIT) {
        const struct offset_commit_value *value = s->value;
        const struct ledger_offset *before =
            ledger_offset(g, s->key.offset_commit.topic, s->key.offset_commit.partition);
        return before == NULL || value->metadata.n > before->metadata.n;
    }
    if (s->key.kind ==
        COORDINATOR_KEY_CONSUMER_GROUP) /* it grows by a date when the last member leaves */
        return slice_is_null(ledger_value(g, &s->key));
    struct writer measure = writer_counting();
    stored_value_encode(&measure, s);
    return measure.size_bytes > ledger_value(g, &s->key).n;
}

bool writes_in_doubt(struct desk *d)
{
    struct partition_facts f;
    if (d->doubtful_bytes == 0) return false;
    partition_facts(d->partition, &f);
    if (f.high_watermark >= d->doubtful_until) d->doubtful_bytes = 0;
    return d->doubtful_bytes > 0;
}

static unsigned hash_of(struct slice group_id)
{
    unsigned hash = 0;
    if (group_id.n > 0) HASH_VALUE(group_id.at, group_id.n, hash);
    return hash;
}

static bool concerns(const struct write_batch *b, unsigned group_hash)
{
    LIST_FOR_EACH(node, &b->writes)
    if (LIST_ENTRY(node, struct coordinator_write, node)->group_hash == group_hash) return true;
    return false;
}

bool writes_concern(const struct desk *d, struct slice group_id)
{
    unsigned hash = hash_of(group_id);
    if (d->filling != NULL && concerns(d->filling, hash)) return true;
    LIST_FOR_EACH(node, &d->sent)
    if (concerns(LIST_ENTRY(node, struct write_batch, node), hash)) return true;
    return false;
}

/* What is on its way counts as if it were there. */
static bool has_room(struct desk *d, const struct stored *records, uint32_t n, size_t bytes)
{
    (void)writes_in_doubt(d);
    if (ledger_bytes(d->ledger) + d->sent_bytes + d->doubtful_bytes + bytes <= LEDGER_BYTES_MAX)
        return true;
    for (uint32_t i = 0; i < n; i++)
        if (is_larger(d->ledger, &records[i])) return false;
    return true;
}

void coordinator_write_start(struct desk *d, struct coordinator_write *w,
                             const struct stored *records, uint32_t n)
{
    ASSERT(n > 0);
    size_t bytes_max = (size_t)partition_spec(d->partition)->config.max_message_bytes;
    size_t bytes = encoded_bytes(records, n) + BATCH_HEADER_BYTES;
    w->answer = (struct env_deferred){ 0 };
    w->group_hash = hash_of(stored_group_id(&records[0].key));
    list_init(&w->node);
    if (bytes > bytes_max || !has_room(d, records, n, bytes)) {
        answer_later(d->coordinator, w, KAFKA_MESSAGE_TOO_LARGE);
        return;
    }
    struct write_batch *b = d->filling;
    if (b != NULL && b->records.size_bytes + bytes > bytes_max) batch_send(b);
    b = d->filling != NULL ? d->filling : batch_begin(d);
    for (uint32_t i = 0; i < n; i++) batch_add(b, &records[i]);
    b->bytes += bytes;
    d->sent_bytes += bytes;
    list_push_back(&b->writes, &w->node);
}

void writes_end(struct desk *d)
{
    struct write_batch *b = d->filling;
    for (struct list *node; (node = list_pop_front(&d->sent)) != NULL;)
        LIST_ENTRY(node, struct write_batch, node)->desk = NULL;
    if (b == NULL) return;
    d->filling = NULL;
    env_defer_cancel(&b->turn_end);
    for (struct list *node; (node = list_pop_front(&b->writes)) != NULL;)
        answer_later(b->coordinator, LIST_ENTRY(node, struct coordinator_write, node),
                     KAFKA_NOT_COORDINATOR);
    batch_free(b);
}
