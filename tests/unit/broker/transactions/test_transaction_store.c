#include "broker/transactions/transaction_store.h"
#include "proto/record.h"
#include "tests/lib/c/test.h"

static const struct extension_type *const content = &transaction_store_content;

static int setup(void **state)
{
    *state = content->create(NULL, NULL);
    return 0;
}

static int teardown(void **state)
{
    content->destroy(*state);
    return 0;
}

static enum status apply(struct transaction_store *store, const char *id, struct slice value)
{
    struct record_batch b;
    struct buf *key = transaction_store_encode_key(slice_of_text(id));
    struct record record = { .key = buf_slice(key), .value = value };
    struct buf *bytes = record_batch_new(NULL, &record, 1, RECORD_BATCH_PLAIN);
    assert_int_equal(record_batch_view(buf_slice(bytes), &b), STATUS_OK);
    enum status result = content->apply_batch(store, &b);
    buf_unref(bytes);
    buf_unref(key);
    return result;
}

static enum status put(struct transaction_store *store, const char *id, int state)
{
    struct transaction_topic topic = { .name = slice_of_text("orders"),
                                       .topic_id = { { 9 } },
                                       .partitions = { .at = (int32_t[]){ 1, 4 }, .n = 2 } };
    struct transaction_value v;
    transaction_value_init(&v);
    v.state = (int8_t)state;
    v.number = 7;
    v.topics = (struct transaction_topic_array){ .at = &topic, .n = 1 };
    struct buf *value = transaction_store_encode_value(&v);
    enum status result = apply(store, id, buf_slice(value));
    buf_unref(value);
    return result;
}

TEST(the_last_record_counts_and_a_tombstone_frees_the_id)
{
    struct transaction_store *store = *state;
    put(store, "a", TRANSACTION_ONGOING);
    put(store, "b", TRANSACTION_PREPARE_ABORT);
    put(store, "a", TRANSACTION_COMPLETE_COMMIT);
    assert_int_equal(transaction_store_ids(store), 2);
    assert_int_equal(transaction_store_active(store), 1);
    assert_true(slice_equal_text(transaction_store_next(store, NULL)->transactional_id, "b"));
    apply(store, "a", SLICE_NULL);
    apply(store, "b", SLICE_NULL);
    assert_null(transaction_store_find(store, slice_of_text("a")));
    assert_int_equal(transaction_store_active(store), 0);
    assert_int_equal(transaction_store_bytes(store), 0);
}

TEST(a_checkpoint_restores_the_store_as_it_was_frozen)
{
    struct transaction_store *store = *state, *restored = content->create(NULL, NULL);
    put(store, "a", TRANSACTION_ONGOING);
    put(store, "b", TRANSACTION_EMPTY);
    size_t bytes = transaction_store_bytes(store);
    void *frozen = content->freeze(store);
    apply(store, "a", SLICE_NULL);
    struct buf *saved = content->save_frozen(frozen);
    assert_true(saved->size_bytes < bytes);
    assert_int_equal(content->load(restored, buf_slice(saved)), STATUS_OK);
    assert_int_equal(content->load(store, slice_of(saved->bytes, saved->size_bytes - 1)),
                     STATUS_MALFORMED);
    buf_unref(saved);
    const struct transaction_value *v = &transaction_store_next(restored, NULL)->value;
    assert_int_equal(transaction_store_bytes(restored), bytes);
    assert_int_equal(v->number, 7);
    assert_true(slice_equal_text(v->topics.at[0].name, "orders"));
    assert_int_equal(v->topics.at[0].topic_id.bytes[0], 9);
    assert_int_equal(v->topics.at[0].partitions.at[1], 4);
    content->destroy(restored);
}

TEST(an_unknown_version_or_state_is_rejected)
{
    assert_int_equal(apply(*state, "a", slice_of("\0\2", 2)), STATUS_UNSUPPORTED_VERSION);
    assert_int_equal(put(*state, "a", TRANSACTION_STATES), STATUS_MALFORMED);
}

TEST_FIXTURE(setup, teardown)
