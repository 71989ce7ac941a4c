/* Encodes the group coordinator's records for coordinator_write.h, and keeps the ledger within its
 * size limit. */
#include "broker/group/coordinator_impl.h"
#include "broker/partition/catalog.h"
#include "common/base/assert.h"

/* A pending offset takes room even if it will only replace a committed one. */
enum { PENDING_HEADROOM_BYTES = 8 << 20 };

/* An upper bound. */
static size_t encoded_bytes(const struct stored *records, uint32_t n)
{
    struct writer measure = writer_counting();
    for (uint32_t i = 0; i < n; i++) {
        coordinator_key_encode(&measure, 0, &records[i].key);
        if (records[i].value != NULL) stored_value_encode(&measure, &records[i]);
    }
    return measure.size_bytes + (size_t)n * COORDINATOR_RECORD_OVERHEAD_BYTES;
}

static void add_record(struct desk *d, const struct stored *s)
{
    struct writer w;
    writer_init(&w, NULL);
    coordinator_key_encode(&w, 0, &s->key);
    size_t key_bytes = w.size_bytes;
    if (s->value != NULL) stored_value_encode(&w, s);
    struct buf *both = writer_finish_buf(&w);
    ASSERT(both != NULL);
    struct slice value = slice_of(both->bytes + key_bytes, both->size_bytes - key_bytes);
    coordinator_write_add(&d->shard, slice_of(both->bytes, key_bytes),
                          s->value != NULL ? value : SLICE_NULL);
    buf_unref(both);
}

/* Whether it is more than what it replaces. */
static bool is_larger(const struct ledger *l, const struct stored *s)
{
    const struct ledger_group *g = ledger_group(l, stored_group_id(&s->key));
    if (s->value == NULL) return false;
    if (s->key.kind == COORDINATOR_KEY_MIRROR_MARK)
        return mirror_marks_get(ledger_marks(l), s->key.mirror_mark.mirror,
                                s->key.mirror_mark.group_id) == MIRROR_MARK_NONE;
    if (s->key.kind == COORDINATOR_KEY_OFFSET_COMMIT) {
        const struct offset_commit_value *value = s->value;
        const struct ledger_offset *before =
            ledger_offset(g, s->key.offset_commit.topic, s->key.offset_commit.partition);
        return before == NULL || value->metadata.n > before->metadata.n;
    }
    /* This one is part of a deletion, which must succeed when the ledger is full. */
    if (s->key.kind == COORDINATOR_KEY_PARTITION_START &&
        ((const struct partition_start_value *)s->value)->offset < 0)
        return false;
    /* These grow by a few bytes when the last member leaves, or when state is deleted. */
    if (s->key.kind == COORDINATOR_KEY_CONSUMER_GROUP ||
        s->key.kind == COORDINATOR_KEY_SHARE_GROUP ||
        s->key.kind == COORDINATOR_KEY_STREAMS_GROUP ||
        (s->key.kind == COORDINATOR_KEY_SHARE_TOPICS &&
         ((const struct share_topics_value *)s->value)->initializing.n == 0))
        return slice_is_null(ledger_value(g, &s->key));
    struct writer measure = writer_counting();
    stored_value_encode(&measure, s);
    return measure.size_bytes > ledger_value(g, &s->key).n;
}

/* Writes in flight count as if they were applied. */
static bool has_room(struct desk *d, const struct coordinator_write_opts *opts,
                     const struct stored *records, uint32_t n)
{
    size_t bytes = ledger_bytes(d->ledger) + coordinator_writes_bytes(&d->shard) + opts->bytes +
                   BATCH_HEADER_BYTES;
    if (bytes <= LEDGER_BYTES_MAX) return true;
    if (opts->txn != NULL && bytes > LEDGER_BYTES_MAX + PENDING_HEADROOM_BYTES) return false;
    for (uint32_t i = 0; i < n; i++)
        if (is_larger(d->ledger, &records[i])) return false;
    return true;
}

/* A queue that has filled the disk shrinks only if workers can join, or their group can be removed. */
static bool may_free_disk(const struct stored *records, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++)
        if (records[i].key.kind == COORDINATOR_KEY_SHARE_GROUP) return true;
    return false;
}

void coordinator_write_pending(struct desk *d, struct coordinator_write *w,
                               const struct coordinator_write_txn *txn,
                               const struct stored *records, uint32_t n)
{
    ASSERT(n > 0);
    struct coordinator_write_opts opts = { .key = stored_group_id(&records[0].key),
                                           .bytes = encoded_bytes(records, n),
                                           .txn = txn };
    if (!has_room(d, &opts, records, n)) {
        coordinator_write_reject(&d->shard, w, KAFKA_MESSAGE_TOO_LARGE);
        return;
    }
    if (catalog_disk_is_low(d->coordinator->opts.catalog) && !may_free_disk(records, n)) {
        coordinator_write_reject(&d->shard, w, KAFKA_COORDINATOR_NOT_AVAILABLE);
        return;
    }
    if (!coordinator_write_begin(&d->shard, w, &opts)) return;
    for (uint32_t i = 0; i < n; i++) add_record(d, &records[i]);
    coordinator_write_finish(&d->shard);
}

void coordinator_write_start(struct desk *d, struct coordinator_write *w,
                             const struct stored *records, uint32_t n)
{
    coordinator_write_pending(d, w, NULL, records, n);
}
