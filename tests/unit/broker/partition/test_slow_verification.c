/* The order of a producer's batches while its transaction coordinator is slow. */
#include "tests/lib/c/test.h"
#include "tests/unit/broker/partition/txn_trio.h"

enum { PRODUCER = 7, SLOW_MS = 2000 };

/* The leader rejects the batch with this sequence, and its successor is already on the way. */
static void expect_successor_to_be_retried(struct txn_trio *x, int32_t sequence, int64_t number)
{
    struct txn_batch first = { .producer = PRODUCER, .sequence = sequence };
    struct txn_batch second = { .producer = PRODUCER, .sequence = sequence + 1 };
    struct trio_append *rejected = txn_send(x, 0, first);
    txn_answer(x, TXN_UNAVAILABLE, 0);
    assert_int_equal(txn_result(x, rejected), STATUS_REFUSED);
    struct trio_append *successor = txn_send(x, 1, second);
    trio_run(x->t, SLOW_MS);
    if (x->asked_n > 0) txn_answer(x, TXN_VERIFIED, number);
    assert_int_equal(txn_result(x, successor), STATUS_NOT_LEADER);
    assert_int_equal(txn_write(x, first, number), STATUS_OK);
    assert_int_equal(txn_write(x, second, number), STATUS_OK);
}

TEST(a_new_producers_batch_does_not_overtake_a_rejected_one)
{
    struct txn_trio *x = txn_new(1, 0, false);
    expect_successor_to_be_retried(x, 0, 1);
    txn_free(x);
}

TEST(a_known_producers_batch_behind_a_rejected_one_is_not_out_of_order)
{
    struct txn_trio *x = txn_new(1, 0, false);
    assert_int_equal(txn_write(x, (struct txn_batch){ .producer = PRODUCER }, 1), STATUS_OK);
    assert_int_equal(txn_end(x, PRODUCER, 0, TXN_COMMIT, 1), STATUS_OK);
    expect_successor_to_be_retried(x, 1, 2);
    txn_free(x);
}
