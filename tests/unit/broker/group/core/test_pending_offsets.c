/* Transactional offsets in the ledger. All tests use one partition of one group. */
#include "proto/txn_marker.h"
#include "tests/lib/c/test.h"
#include "tests/unit/broker/group/core/records.h"

enum { NO_PRODUCER = -1, NO_OFFSET = -1 };

static int setup(void **state)
{
    *state = ledger_new();
    return 0;
}

static int teardown(void **state)
{
    ledger_free(*state);
    return 0;
}

/* NO_OFFSET writes a tombstone. */
static void commit(struct ledger *l, int64_t producer_id, int64_t offset)
{
    struct offset_commit_value v = { .offset = offset, .expire_timestamp_ms = -1 };
    struct stored s = { key_of_offset("g", "t", 0), offset != NO_OFFSET ? &v : NULL };
    struct buf *bytes = batch_of(NULL, &s, 1);
    struct record_batch b;
    assert_int_equal(record_batch_view(buf_slice(bytes), &b), STATUS_OK);
    b.producer_id = producer_id;
    if (producer_id != NO_PRODUCER) b.attributes |= BATCH_TRANSACTIONAL;
    assert_int_equal(ledger_apply(l, &b), STATUS_OK);
    buf_unref(bytes);
}

static void mark(struct ledger *l, int64_t producer_id, enum txn_outcome outcome)
{
    struct txn_marker marker = { .producer_id = producer_id, .outcome = outcome, .txn_number = 1 };
    struct buf *bytes = txn_marker_batch(NULL, &marker, 0);
    struct record_batch b;
    assert_int_equal(record_batch_view(buf_slice(bytes), &b), STATUS_OK);
    assert_int_equal(ledger_apply(l, &b), STATUS_OK);
    buf_unref(bytes);
}

static int64_t committed(const struct ledger *l)
{
    const struct ledger_offset *o =
        ledger_offset(ledger_group(l, slice_of_text("g")), slice_of_text("t"), 0);
    return o != NULL ? o->offset : NO_OFFSET;
}

static bool is_pending(const struct ledger *l)
{
    return ledger_is_pending(ledger_group(l, slice_of_text("g")), slice_of_text("t"), 0);
}

TEST(a_commit_marker_applies_the_producers_last_offset)
{
    commit(*state, 1, 10);
    commit(*state, 1, 11);
    mark(*state, 2, TXN_COMMIT);
    assert_true(is_pending(*state));
    assert_int_equal(committed(*state), NO_OFFSET);
    mark(*state, 1, TXN_COMMIT);
    assert_false(is_pending(*state));
    assert_int_equal(committed(*state), 11);
}

TEST(an_abort_marker_leaves_nothing_behind)
{
    commit(*state, 1, 10);
    mark(*state, 1, TXN_ABORT);
    assert_int_equal(ledger_groups(*state), 0);
    assert_int_equal(ledger_bytes(*state), 0);
}

TEST(the_later_record_wins_whatever_the_order_of_the_markers)
{
    commit(*state, 1, 10);
    commit(*state, 2, 20);
    mark(*state, 2, TXN_COMMIT);
    mark(*state, 1, TXN_COMMIT);
    assert_int_equal(committed(*state), 20);

    commit(*state, 1, 30);
    commit(*state, NO_PRODUCER, 40);
    mark(*state, 1, TXN_COMMIT);
    assert_int_equal(committed(*state), 40);

    commit(*state, 1, 50);
    commit(*state, NO_PRODUCER, NO_OFFSET);
    mark(*state, 1, TXN_COMMIT);
    assert_int_equal(ledger_groups(*state), 0);
}

TEST(an_aborted_later_record_does_not_hide_an_earlier_one)
{
    commit(*state, 1, 10);
    commit(*state, 2, 20);
    mark(*state, 2, TXN_ABORT);
    mark(*state, 1, TXN_COMMIT);
    assert_int_equal(committed(*state), 10);
}

TEST(a_checkpoint_keeps_pending_offsets_and_their_order)
{
    struct ledger *restored = ledger_new();
    commit(*state, NO_PRODUCER, 5);
    commit(*state, 2, 20);
    commit(*state, 1, 10);
    struct buf *saved = bytes_of_ledger(*state);
    assert_true(saved->size_bytes <= ledger_bytes(*state));
    assert_int_equal(ledger_content.load(restored, buf_slice(saved)), STATUS_OK);
    assert_int_equal(committed(restored), 5);
    mark(restored, 1, TXN_COMMIT);
    assert_false(is_pending(restored));
    assert_int_equal(committed(restored), 10);
    buf_unref(saved);
    ledger_free(restored);
}

TEST_FIXTURE(setup, teardown)
