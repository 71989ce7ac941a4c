#include "broker/transactions/transaction_store.h"

#include <stdlib.h>

#include "broker/transactions/transaction_topics.h"
#include "common/base/assert.h"
#include "common/base/limits.h"
#include "common/config/internal_topic.h"
#include "proto/gen/transaction_key.h"
#include "proto/record.h"
#include "proto/txn_marker.h"

enum { VALUE_VERSION = 1 };

struct transaction_store {
    struct stored_transaction *ids; /* in the order of their last records */
    size_t active, bytes, active_bytes;
};

static struct stored_transaction *find(const struct transaction_store *store, struct slice id)
{
    struct stored_transaction *t;
    HASH_FIND(hh, store->ids, id.at, id.n, t);
    return t;
}

const struct stored_transaction *transaction_store_find(const struct transaction_store *store,
                                                        struct slice transactional_id)
{
    return find(store, transactional_id);
}

const struct stored_transaction *transaction_store_next(const struct transaction_store *store,
                                                        const struct stored_transaction *after)
{
    return after == NULL ? store->ids : after->hh.next;
}

size_t transaction_store_ids(const struct transaction_store *store)
{
    return HASH_COUNT(store->ids);
}

size_t transaction_store_active(const struct transaction_store *store)
{
    return store->active;
}

size_t transaction_store_bytes(const struct transaction_store *store)
{
    return store->bytes;
}

size_t transaction_store_active_bytes(const struct transaction_store *store)
{
    return store->active_bytes;
}

/* ---- records ---- */

static struct buf *finish(struct writer *w)
{
    struct buf *bytes = writer_finish_buf(w);
    ASSERT(bytes != NULL);
    return bytes;
}

struct buf *transaction_store_encode_key(struct slice transactional_id)
{
    struct writer w;
    writer_init(&w, NULL);
    transaction_key_encode(&w, 0, &(struct transaction_key){ transactional_id });
    return finish(&w);
}

struct buf *transaction_store_encode_value(const struct transaction_value *value)
{
    struct writer w;
    writer_init(&w, NULL);
    write_int16(&w, VALUE_VERSION);
    transaction_value_encode(&w, VALUE_VERSION, value);
    return finish(&w);
}

static enum status decode_value(struct slice bytes, struct arena *a, struct transaction_value *out)
{
    struct reader r = reader_of(bytes);
    if (read_int16(&r) != VALUE_VERSION) return STATUS_UNSUPPORTED_VERSION;
    transaction_value_decode(&r, VALUE_VERSION, a, out);
    if (out->state < 0 || out->state >= TRANSACTION_STATES) reader_fail(&r, STATUS_MALFORMED);
    return reader_done(&r);
}

/* ---- one id ---- */

size_t transaction_store_id_bytes(struct slice transactional_id,
                                  const struct transaction_value *value, size_t encoded_bytes)
{
    return sizeof(struct stored_transaction) + value->topics.n * sizeof(struct transaction_topic) +
           transaction_topics_partitions(&value->topics) * sizeof(int32_t) + encoded_bytes +
           transactional_id.n;
}

/* One allocation holds the struct, its topics, their partitions, the encoded value and the id, in
 * that order of alignment. `value` was decoded from `encoded`. */
static struct stored_transaction *stored_new(struct slice id, struct slice encoded,
                                             const struct transaction_value *value)
{
    size_t partitions_n = transaction_topics_partitions(&value->topics);
    size_t size_bytes = transaction_store_id_bytes(id, value, encoded.n);
    struct stored_transaction *t = calloc(1, size_bytes);
    ASSERT(t != NULL);
    struct transaction_topic *topics = (struct transaction_topic *)(t + 1);
    int32_t *partitions = (int32_t *)(topics + value->topics.n);
    uint8_t *bytes = (uint8_t *)(partitions + partitions_n);
    t->size_bytes = size_bytes;
    t->encoded = slice_of(memcpy(bytes, encoded.at, encoded.n), encoded.n);
    t->transactional_id = slice_of(memcpy(bytes + encoded.n, id.at, id.n), id.n);
    t->value = *value;
    t->value.topics.at = topics;
    for (uint32_t i = 0; i < value->topics.n; i++) {
        const struct transaction_topic *from = &value->topics.at[i];
        topics[i] = *from;
        topics[i].name.at = bytes + (from->name.at - encoded.at);
        topics[i].partitions.at = partitions;
        for (uint32_t j = 0; j < from->partitions.n; j++) *partitions++ = from->partitions.at[j];
    }
    return t;
}

static void erase(struct transaction_store *store, struct stored_transaction *t)
{
    store->active -= transaction_is_active(&t->value);
    store->bytes -= t->size_bytes;
    if (transaction_is_active(&t->value)) store->active_bytes -= t->size_bytes;
    HASH_DEL(store->ids, t);
    free(t);
}

/* A null value erases the id. */
static enum status put(struct transaction_store *store, struct slice id, struct slice encoded)
{
    struct stored_transaction *t = find(store, id);
    if (t != NULL) erase(store, t);
    if (slice_is_null(encoded)) return STATUS_OK;
    struct transaction_value value;
    struct arena arena;
    arena_init(&arena, LIMIT_REQUEST_ARENA_BYTES);
    enum status s = decode_value(encoded, &arena, &value);
    if (s == STATUS_OK) {
        t = stored_new(id, encoded, &value);
        store->active += transaction_is_active(&t->value);
        store->bytes += t->size_bytes;
        if (transaction_is_active(&t->value)) store->active_bytes += t->size_bytes;
        HASH_ADD_KEYPTR(hh, store->ids, t->transactional_id.at, t->transactional_id.n, t);
    }
    arena_close(&arena);
    return s;
}

/* ---- content ---- */

static void *begin(void *owner, struct partition *p)
{
    struct transaction_store *store = calloc(1, sizeof *store);
    ASSERT(store != NULL);
    return store;
}

static void end(void *content)
{
    struct transaction_store *store = content;
    while (store->ids != NULL) erase(store, store->ids);
    free(store);
}

static enum status apply(void *content, const struct record_batch *b)
{
    struct record_iterator it;
    struct record record;
    if (record_batch_is_marker(b)) return STATUS_OK; /* no transaction has records here */
    if (record_batch_codec(b) != CODEC_NONE) return STATUS_MALFORMED;
    record_iterator_init(&it, b, b->records);
    while (record_next(&it, &record)) {
        struct transaction_key key;
        struct reader r = reader_of(record.key);
        transaction_key_decode(&r, 0, NULL, &key);
        enum status s = reader_done(&r);
        if (s == STATUS_OK) s = put(content, key.transactional_id, record.value);
        if (s != STATUS_OK) return s;
    }
    return it.status;
}

/* A checkpoint is each id and its encoded value, both preceded by their lengths. */
static void *freeze(const void *content)
{
    const struct transaction_store *store = content;
    struct writer *w = malloc(sizeof *w);
    ASSERT(w != NULL);
    writer_init(w, NULL);
    for (const struct stored_transaction *t = store->ids; t != NULL; t = t->hh.next) {
        write_string(w, WIRE_CLASSIC, t->transactional_id);
        write_bytes(w, WIRE_CLASSIC, t->encoded);
    }
    return w;
}

static struct buf *save(void *take_frozen)
{
    struct buf *bytes = finish(take_frozen);
    free(take_frozen);
    return bytes;
}

static enum status load(void *content, struct slice bytes)
{
    struct reader r = reader_of(bytes);
    while (reader_left(&r) > 0 && reader_ok(&r)) {
        struct slice id = read_string(&r, WIRE_CLASSIC);
        struct slice encoded = read_bytes(&r, WIRE_CLASSIC);
        enum status s = reader_ok(&r) ? put(content, id, encoded) : r.status;
        if (s != STATUS_OK) return s;
    }
    return reader_done(&r);
}

static bool is_own_topic(struct uuid topic_id)
{
    return internal_topic_of(topic_id) == INTERNAL_TOPIC_TRANSACTION_STATE;
}

const struct extension_type transaction_store_content = {
    .section = SECTION_TRAILER,
    .is_always_attached = is_own_topic,
    .create = begin,
    .destroy = end,
    .apply_batch = apply,
    .freeze = freeze,
    .save_frozen = save,
    .load = load,
};
